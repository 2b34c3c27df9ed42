package rebalance

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/internal/report/balance"
	"weir/internal/report/permits"
	"weir/internal/report/reach"
	"weir/protocol"
)

// Layout is where the replicas of a cluster are, and how large they are.
type Layout struct {
	Metadata kadm.Metadata
	State    *client.ClusterState
	Running  map[client.TopicPartition]client.Reassignment
	Sizes    map[client.Replica]int64
	Brokers  []balance.Broker
	// Unsized are the brokers in service whose sizes and disk space are unknown.
	Unsized []int32
	// Status is nil unless the controller is Weir's. Without it, no partition is known to be placed by a
	// client, and no broker to be lost.
	Status *balance.Status
	// Denied is set if the user lacks Describe on the cluster. Only Metadata and Brokers are known then.
	Denied error

	up      map[int32]bool
	dirs    map[client.Replica]int16 // indexes of Broker.Dirs
	badDirs map[int32][]badDir
	minISR  map[string]int // of the topics for which it matters and is readable
}

// Read reads the layout of a cluster. It needs an active controller.
func Read(ctx context.Context, c *client.Client) (*Layout, error) {
	// The reassignments come first. In the other order, one that ends in between would look like a
	// partition with more replicas.
	q := kmsg.NewPtrListPartitionReassignmentsRequest()
	q.TimeoutMillis = 10_000
	balance.Attach(&q.UnknownTags, struct{}{})
	resp := &kmsg.ListPartitionReassignmentsResponse{ErrorCode: kerr.ClusterAuthorizationFailed.Code}
	if !permits.LacksOnCluster(ctx, kmsg.ACLOperationDescribe) {
		answer, err := c.Manage(ctx, "listPartitionReassignments", q)
		if err != nil {
			return nil, err
		}
		resp = answer.(*kmsg.ListPartitionReassignmentsResponse)
	}
	var err error
	l := &Layout{Running: client.ReassignmentsOf(resp), Sizes: map[client.Replica]int64{}, up: map[int32]bool{},
		dirs: map[client.Replica]int16{}, badDirs: map[int32][]badDir{}}
	if l.Denied = client.Failure(resp.ErrorCode, resp.ErrorMessage); l.Denied != nil && !client.IsDenied(l.Denied) {
		return nil, l.Denied
	}
	if l.Status, err = balance.Attached[balance.Status](&resp.UnknownTags); err != nil {
		return nil, fmt.Errorf("cannot decode the controller's balancing state: %w", err)
	}
	if l.Metadata, l.State, err = c.ReadCluster(ctx); err != nil {
		return nil, err
	}
	for _, t := range l.Metadata.Topics {
		if l.Status != nil && len(l.Status.Placed) > 0 && t.ID == (kadm.TopicID{}) && t.Err == nil {
			return nil, errors.New("the cluster reports no topic ids, so it is unknown which partitions were " +
				"assigned manually; connect without emulating a Kafka release before 2.8")
		}
	}
	for _, known := range l.State.Brokers {
		l.up[known.ID] = known.Up
		b := balance.Broker{ID: known.ID, Rack: known.Rack}
		if !known.Up {
			b.State = balance.Down
		}
		l.Brokers = append(l.Brokers, b)
	}
	if l.Status != nil {
		l.Brokers = slices.Clone(l.Status.Brokers)
	}
	if l.Denied != nil {
		return l, nil
	}
	// A reassignment that has started since the first list would look like more replicas too.
	started, err := c.ListReassignments(ctx)
	if err != nil {
		return nil, err
	}
	for p, r := range started {
		if _, ok := l.Running[p]; !ok {
			l.Running[p] = r
		}
	}
	dirs, _ := l.State.LogDirs(ctx, nil) // the brokers that are missing become Unsized
	for i := range l.Brokers {
		l.addDisks(&l.Brokers[i], dirs[l.Brokers[i].ID])
	}
	l.readMinISR(ctx, c)
	return l, ctx.Err()
}

func (l *Layout) hasState(id int32, state balance.State) bool {
	return slices.ContainsFunc(l.Brokers, func(b balance.Broker) bool { return b.ID == id && b.State == state })
}

func keyOf(topic string, partition int32) client.TopicPartition {
	return client.TopicPartition{Topic: topic, Partition: partition}
}

// detail returns the metadata of a partition. It has no replicas if the partition does not exist.
func (l *Layout) detail(p client.TopicPartition) kadm.PartitionDetail {
	return l.Metadata.Topics[p.Topic].Partitions[p.Partition]
}

// Target returns the replicas that a partition has when its reassignment, if any, has ended.
func (l *Layout) Target(p client.TopicPartition) []int32 {
	if r, running := l.Running[p]; running {
		return without(r.Replicas, r.Removing)
	}
	return l.detail(p).Replicas
}

func without(all, some []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(all), func(id int32) bool { return slices.Contains(some, id) })
}

// Size returns the size of a partition's largest replica.
func (l *Layout) Size(p client.TopicPartition) (size int64) {
	for _, id := range l.detail(p).Replicas {
		size = max(size, l.Sizes[client.Replica{TopicPartition: p, Broker: id}])
	}
	return size
}

// bytesLeft returns how much a running reassignment still has to copy.
func (l *Layout) bytesLeft(p client.TopicPartition) (left int64) {
	for _, id := range without(l.Running[p].Adding, l.detail(p).ISR) {
		left += max(0, l.Size(p)-l.Sizes[client.Replica{TopicPartition: p, Broker: id}])
	}
	return left
}

// Replicas counts the replicas by broker. Only with a Status does it include hidden topics.
func (l *Layout) Replicas() map[int32]int {
	if l.Status != nil {
		return l.Status.Replicas
	}
	counts := map[int32]int{}
	l.Metadata.Topics.EachPartition(func(p kadm.PartitionDetail) {
		for _, id := range p.Replicas {
			counts[id]++
		}
	})
	return counts
}

// FollowsCluster reports whether the controller sets the replication factor of an internal topic.
func (l *Layout) FollowsCluster(topic string) bool {
	return l.Status != nil && slices.Contains(l.Status.Shrinks, topic)
}

// grownReplicas is the replication factor to which such a topic grows: the default of its config.
const grownReplicas = 3

// WouldGrowAgain reports whether the controller would undo it if a topic were lowered to a factor.
func (l *Layout) WouldGrowAgain(topic string, replicas int) bool {
	return l.FollowsCluster(topic) && replicas < grownReplicas
}

// Down returns the brokers that have replicas and are down, but are expected back.
func (l *Layout) Down() []int32 {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(l.Replicas())), func(id int32) bool {
		return l.up[id] || l.Status != nil && !l.hasState(id, balance.Down)
	})
}

// cluster returns the planner's input, with the topics in the order of their names.
func (l *Layout) cluster() balance.Cluster {
	c := balance.Cluster{Brokers: slices.Clone(l.Brokers), DiskPercent: l.diskPercent()}
	if l.Status == nil { // Kafka before 4.0 lists no fenced brokers, and they may return
		c.Brokers = balance.OnlyLeaving(c.Brokers, l.Replicas())
	}
	for _, t := range l.Metadata.Topics.Sorted() {
		topic := balance.Topic{Name: t.Topic, Shrinks: l.FollowsCluster(t.Topic), MinISR: l.minISR[t.Topic],
			Partitions: make([]balance.Partition, len(t.Partitions))}
		for n := range topic.Partitions {
			p := keyOf(t.Topic, int32(n))
			_, running := l.Running[p]
			topic.Partitions[n] = balance.Partition{Replicas: l.Target(p), Size: l.Size(p), Moving: running,
				Offline: l.detail(p).Leader < 0}
			l.addCopies(&topic.Partitions[n], p)
			topic.Frozen = topic.Frozen || len(l.detail(p).Replicas) == 0 // it is being created
		}
		if l.Status != nil {
			for _, n := range l.Status.Placed[protocol.UUID(t.ID).String()] {
				if int(n) < len(topic.Partitions) {
					topic.Partitions[n].Placed = true
				}
			}
		}
		c.Topics = append(c.Topics, topic)
	}
	return c
}

// whyStuck returns why a running reassignment cannot end now, or "".
func (l *Layout) whyStuck(p client.TopicPartition) string {
	r, d := l.Running[p], l.detail(p)
	if d.Leader < 0 {
		return string(balance.NoLeader)
	}
	awaited := r.Adding
	if len(r.Removing) > len(r.Adding) { // the controller then waits for all that stay
		awaited = l.Target(p)
	}
	for _, id := range without(awaited, d.ISR) {
		if !l.up[id] {
			return fmt.Sprintf("broker %d is offline", id)
		}
		// The replicas of a broker that the same response does not list are offline too.
		if slices.Contains(d.OfflineReplicas, id) && slices.Contains(l.Metadata.Brokers.NodeIDs(), id) {
			return fmt.Sprintf("its log directory on broker %d is offline", id)
		}
		if l.healthOf(p, id) == balance.BadDir {
			return fmt.Sprintf("its log directory on broker %d is full or has failed", id)
		}
		if f := l.failureOf(id, d.Leader); f != nil {
			return f.String()
		}
		if l.hasState(id, balance.Closed) {
			return fmt.Sprintf("broker %d accepts no replicas", id)
		}
	}
	return ""
}

// failureOf returns the failed connection that keeps a new replica out of the ISR, or nil.
func (l *Layout) failureOf(replica, leader int32) *reach.Failure {
	if l.Status == nil {
		return nil
	}
	f := reach.Find(l.Status.Unreachable, replica, leader)
	if f == nil && l.hasState(replica, balance.Closed) {
		f = reach.Find(l.Status.Unreachable, leader, replica)
	}
	return f
}
