package balance

import (
	"cmp"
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
	// Dirs, if known, take the place of these totals.
	Dirs []Dir `json:"-"`
	// Unmeasured means that the controller does not know the space of its directories.
	Unmeasured bool `json:",omitempty"`
}

// Dir is a log directory, with the space of its file system. Capacity is 0 if that is unknown.
type Dir struct {
	Name           string
	Capacity, Used int64
	Closed         bool `json:",omitempty"` // it takes no replicas: cordoned, hung, full or failed
}

// Health is the state of a replica. Higher values are worse.
type Health int8

// The states of a replica.
const (
	InSync Health = iota
	Lagging
	Stopped // its broker is not in service
	BadDir  // its directory is full or has failed
)

// Copy is a replica as its broker has last reported it.
type Copy struct {
	Broker int32
	Dir    int16 // an index of Broker.Dirs, or -1 if unknown
	Health Health
	InISR  bool // also possible in a full directory
	Size   int64
}

// Topic is a topic with its partitions in order.
type Topic struct {
	Name       string
	Partitions []Partition
	Replicas   int  // the wanted replication factor; 0 keeps that of each partition
	MinISR     int  // min.insync.replicas, if known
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
	// Requested means that the running move removes a broker or adds replicas for an operator.
	Requested bool
	// Unsized means that no replica in sync has reported its size, so it is copied only on request.
	Unsized bool
	// Copies include those that a move is removing. A replica without one is complete and in sync.
	Copies []Copy
}

// Cluster is the input of Plan, which does not modify it.
type Cluster struct {
	Brokers []Broker
	Topics  []Topic
	// Automatic is set for the controller's plans, in which only removals are requested.
	Automatic bool
	// DiskPercent is cluster.balance.max.disk.percent, or 0 for DefaultDiskPercent.
	DiskPercent int
	// SeparateDisks assumes that no directories share a file system, to find what cannot fit in any case.
	SeparateDisks bool
}

// Goals says for which goals a plan may move data. The others still decide where it goes.
type Goals int

// The sets of goals.
const (
	Drain  Goals = iota // goal 1, without full and failed directories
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
	DirUnusable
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
		"a log directory is full or has failed",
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
	// Dirs has the directories of the new replicas on brokers with several disks.
	Dirs map[int32]string
}

// Adding returns the brokers that have to copy the partition.
func (m Move) Adding() []int32 {
	return slices.DeleteFunc(slices.Clone(m.To), func(id int32) bool { return slices.Contains(m.From, id) })
}

// Cause is why a partition is Stuck.
type Cause string

// The causes of a Stuck partition.
const (
	NoBroker    Cause = "no other broker is in service and accepts replicas"
	NoSpace     Cause = "no broker has enough disk space"
	OverLimit   Cause = "no other broker is known to have disk space for it within cluster.balance.max.disk.percent"
	NoRackSpace Cause = "no broker in another rack is known to have disk space for it within cluster.balance.max.disk.percent"
	NoSize      Cause = "no broker has reported its size"
	NoLeader    Cause = "no broker in service has a complete replica"
)

// Stuck is a partition that cannot reach goal 1, or lacks the disk space for goal 2.
type Stuck struct {
	Topic     string
	Partition int32
	Broker    int32 // the broker that keeps its replica, or -1 if a replica cannot be added
	Cause     Cause
}

// Result is a plan. Each partition has at most one move. Those of goal 1 come first, beginning with the
// fewest live replicas, and the others are sorted by their reasons.
type Result struct {
	Moves []Move
	Stuck []Stuck
	// Overfilled are the disks that the moves take beyond the limit.
	Overfilled []Fill
	// SpaceLimited means that some move for goal 4 did not fit. LackingSpace says whether that matters.
	SpaceLimited bool
}

// maxSearches limits the searches for a chain in one plan, because each looks at all replicas.
const maxSearches = 8

// Plan returns the moves that bring a cluster as close to the goals as possible. The same input
// gives the same result.
func Plan(c Cluster, goals Goals) Result {
	m := placeReplicas(c, goals, 0)
	// If the shares of small topics were just missed, chains of moves can meet them.
	if m.overShare > 0 && m.overShare < 4 && len(m.partitions) < 10_000 {
		if other := placeReplicas(c, goals, maxSearches); other.overShare < m.overShare {
			m = other
		}
	}
	m.evenLeaders()
	m.varySuccessors()
	slices.SortStableFunc(m.stuck, func(a, b Stuck) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return Result{m.moves(), m.stuck, m.overfilled(), m.misfits > 0}
}

func placeReplicas(c Cluster, goals Goals, searches int) *model {
	m := newModel(c, goals)
	m.searches = searches
	m.pursueGoals()
	return m
}

func (m *model) pursueGoals() {
	// A lower goal can free the disk space that a higher one has lacked.
	for before := -1; before != m.changes; {
		before = m.changes
		m.drain()
		m.spreadOverRacks()
		m.relieveDisks()
		if !m.mayRescan() {
			continue
		}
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
