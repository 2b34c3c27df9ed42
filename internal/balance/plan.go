package balance

import (
	"maps"
	"slices"
)

// State says what the plan may do with a broker.
type State int

// The states of a broker.
const (
	Open    State = iota // in service, and takes replicas
	Closed               // in service, but takes no replicas: cordoned, or with a hung or full disk
	Down                 // expected back: its replicas stay
	Lost                 // down for too long: its replicas are replaced
	Leaving              // being removed, whether it is in service or not
)

// Broker is a registered broker. A replica on any other broker counts as Lost.
type Broker struct {
	ID    int32
	Rack  string
	State State
	// The size of its disks and the bytes in use, also by other programs. Without a Capacity, the
	// disks limit nothing.
	Capacity, Used int64
}

// Topic is a topic with its partitions in order.
type Topic struct {
	Name       string
	Partitions []Partition
	Replicas   int  // the wanted replication factor; 0 keeps that of each partition
	Shrinks    bool // a Leaving broker's replica is dropped if every other broker has one
	Frozen     bool // the topic counts as load, but is not changed
}

// Partition is the placement of a partition.
type Partition struct {
	Replicas []int32 // the preferred leader first; during a reassignment, the target
	Size     int64   // of one replica, in bytes
	Placed   bool    // a client chose the replicas, so only goal 1 changes them
	Moving   bool    // a reassignment runs, so the partition is not changed
	Offline  bool    // it has no leader from which a new replica could copy
	// Abandoned are replicas that a running move cannot complete. They are replaced like those of a Lost
	// broker, whatever the state of their brokers, and these brokers get no replica of the partition.
	Abandoned []int32
}

// Cluster is the input of Plan, which does not modify it.
type Cluster struct {
	Brokers []Broker
	Topics  []Topic
}

// Goals says for which goals a plan may move data. The others still decide where it goes.
type Goals int

// The sets of goals.
const (
	Drain  Goals = iota // goal 1
	Repair              // goals 1 to 3
	All
)

// Reason is the highest goal that a move serves. The values are in the order of the goals.
type Reason int

// The reasons for a move.
const (
	BrokerLeaves Reason = iota + 1
	TargetFailed
	BrokerLost
	ReplicationFactor
	Racks
	DiskSpace
	TopicReplicas
	AllReplicas
	Bytes
	Leaders
)

func (r Reason) String() string {
	return [...]string{
		"", "a broker is being removed", "the target of a move has failed", "a broker is lost",
		"the replication factor changes", "replicas share a rack", "a disk is over 80% full",
		"the topic's replicas are uneven",
		"the brokers have uneven numbers of replicas", "the brokers store uneven amounts of data",
		"the leaders are uneven",
	}[r]
}

// Move is a reassignment. If From and To have the same members, it only changes the preferred leader.
type Move struct {
	Topic     string
	Partition int32
	From, To  []int32
	Size      int64 // of one replica
	Reason    Reason
}

// Adding returns the brokers that have to copy the partition.
func (m Move) Adding() []int32 {
	return slices.DeleteFunc(slices.Clone(m.To), func(id int32) bool { return slices.Contains(m.From, id) })
}

// Cause is why a partition cannot reach goal 1.
type Cause string

// The causes of a Stuck partition.
const (
	NoBroker Cause = "no other broker is in service and accepts replicas"
	NoSpace  Cause = "no broker has enough disk space"
	NoLeader Cause = "no broker in service has a complete replica"
)

// Stuck is a partition that cannot reach goal 1.
type Stuck struct {
	Topic     string
	Partition int32
	Broker    int32 // the broker that keeps its replica, or -1 if a replica cannot be added
	Cause     Cause
}

// Result is a plan. Moves are sorted by their reasons, and each partition has at most one.
type Result struct {
	Moves []Move
	Stuck []Stuck
}

// Plan returns the moves that bring a cluster as close to the goals as possible. The same input
// gives the same result.
func Plan(c Cluster, goals Goals) Result {
	m := placeReplicas(c, goals, 0)
	// If the shares of small topics were just missed, other choices usually meet them.
	for attempt := uint64(1); attempt < 8 && m.overShare > 0 && m.overShare < 4 && len(m.partitions) < 10_000; attempt++ {
		if other := placeReplicas(c, goals, attempt); other.overShare < m.overShare {
			m = other
		}
	}
	m.evenLeaders()
	m.varySuccessors()
	return Result{m.moves(), m.stuck}
}

func placeReplicas(c Cluster, goals Goals, attempt uint64) *model {
	m := newModel(c, goals)
	m.attempt = attempt
	// A lower goal can free the disk space that a higher one has lacked.
	for before := -1; before != m.changes; {
		before = m.changes
		m.drain()
		m.spreadOverRacks()
		m.relieveDisks()
		m.evenTopics()
		m.evenReplicas()
		if m.changes == before {
			m.evenBytes()
		}
	}
	// Moves that have undone each other must not change the leader.
	for i := range m.partitions {
		if p := &m.partitions[i]; p.reason != 0 && len(p.now) == len(p.was) &&
			!slices.ContainsFunc(p.was, func(b int32) bool { return !p.has(b) }) {
			copy(p.now, p.was)
			p.reason = 0
		}
	}
	return m
}

// PlanLeaders returns the moves that spread the preferred leaders evenly. They copy no data.
func PlanLeaders(c Cluster) []Move {
	m := newModel(c, All)
	m.evenLeaders()
	m.varySuccessors()
	return m.moves()
}

// OnlyLeaving returns the brokers for a plan that only drains. Lost and unregistered brokers keep
// their replicas in it: nobody has asked to replace them. replicas counts the replicas by broker.
func OnlyLeaving(brokers []Broker, replicas map[int32]int) []Broker {
	brokers, unregistered := slices.Clone(brokers), maps.Clone(replicas)
	for i := range brokers {
		delete(unregistered, brokers[i].ID)
		if brokers[i].State == Lost {
			brokers[i].State = Down
		}
	}
	for _, id := range slices.Sorted(maps.Keys(unregistered)) {
		brokers = append(brokers, Broker{ID: id, State: Down})
	}
	return brokers
}
