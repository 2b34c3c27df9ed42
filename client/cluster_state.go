package client

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/permits"
	"weir/internal/report/status"
	"weir/protocol"
)

// ClusterState is the nodes of a cluster with their health, as weir cluster status shows them.
type ClusterState struct {
	status.Cluster               // without Troubled; CompleteView sets Partial
	Brokers        []KnownBroker // a broker that is unreachable is not up

	c     *Client
	from  status.Requester // the broker that has reported the nodes, or any
	moves func() map[TopicPartition]Reassignment
}

// ReadClusterState reads the state of the nodes, and removes unreachable brokers from metadata.
// If the cluster has no quorum, or the user may not describe it, the nodes' health is unknown, and
// the controller is the one in metadata.
func (c *Client) ReadClusterState(ctx context.Context, metadata *kadm.Metadata) *ClusterState {
	return c.newClusterState(ctx, c.readNodes(ctx), metadata)
}

// ReadCluster is like ReadClusterState, and reads the metadata of all topics from the broker that
// has reported the nodes. So Stale applies to both, and no request goes to a broker that is frozen.
func (c *Client) ReadCluster(ctx context.Context) (metadata kadm.Metadata, s *ClusterState, err error) {
	nodes := c.readNodes(ctx)
	if nodes.from != nil {
		metadata, err = readMetadata(ctx, nodes.from)
	} else if err = c.ExplainOutdated(ctx); err == nil {
		metadata, err = kadm.NewClient(c.Client).Metadata(ctx)
	}
	if err != nil {
		return metadata, nil, err
	}
	s = c.newClusterState(ctx, nodes, &metadata)
	return metadata, s, nil
}

func (c *Client) newClusterState(ctx context.Context, nodes nodeReport, metadata *kadm.Metadata) *ClusterState {
	s := &ClusterState{c: c, Cluster: nodes.Cluster, from: c.Client}
	if nodes.from != nil {
		s.from = nodes.from
	}
	if !nodes.hasQuorum {
		s.Leader = metadata.Controller
	}
	if nodes.from == nil { // all that old clusters tell
		for _, b := range metadata.Brokers {
			s.AddBroker(b.NodeID, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))), *cmp.Or(b.Rack, new("")), false)
		}
	}
	for _, m := range s.Members {
		if m.Broker != status.NoBroker {
			up := m.Broker != status.Fenced && m.Broker != status.Unreachable
			s.Brokers = append(s.Brokers, KnownBroker{ID: m.ID, Address: m.Address, Rack: m.Rack, Up: up})
		}
	}
	metadata.Brokers = slices.DeleteFunc(metadata.Brokers, func(b kadm.BrokerDetail) bool {
		return s.Member(b.NodeID).Broker == status.Unreachable
	})
	names := map[protocol.UUID]string{}
	for _, t := range metadata.Topics {
		names[protocol.UUID(t.ID)] = t.Topic
		for n, p := range t.Partitions {
			p.Leader, p.ISR = s.Correct(p.Leader, p.ISR)
			t.Partitions[n] = p
			status.CountVisible(&s.Cluster, p.Leader, p.Replicas)
		}
	}
	status.NameEmptied(&s.Cluster, names)
	s.moves = sync.OnceValue(func() map[TopicPartition]Reassignment {
		if s.Stale {
			return nil
		}
		moves, _ := c.ListReassignments(ctx)
		return moves
	})
	return s
}

// silentAfter is how long readNodes waits for a broker before it asks the next one.
const silentAfter = 3 * time.Second

// nodeReport is what a broker says about the nodes.
type nodeReport struct {
	status.Cluster
	from      *kgo.Broker // nil if no broker has responded
	hasQuorum bool        // it has also described the quorum
}

// readNodes asks one broker after the other, until one has current metadata. The bootstrap servers
// are not enough: a broker with outdated metadata closes connections, and may be the only one of
// them, as for its own console.
func (c *Client) readNodes(ctx context.Context) (nodes nodeReport) {
	for _, b := range append(c.Client.SeedBrokers(), c.Client.DiscoveredBrokers()...) {
		read := nodeReport{Cluster: status.Cluster{Leader: -1}, from: b}
		limited, cancel := c.WithTimeout(ctx, silentAfter)
		err := read.ReadBrokers(limited, b)
		if err != nil { // the connection may have ended since its last use
			err = read.ReadBrokers(limited, b)
		}
		if cancel(); err != nil {
			continue
		}
		read.hasQuorum = read.ReadQuorum(ctx, b) == nil
		if nodes = read; !read.Stale || read.Leader < 0 {
			break
		}
	}
	return nodes
}

// readMetadata is like Metadata of kadm, which cannot ask a given broker.
func readMetadata(ctx context.Context, b *kgo.Broker) (kadm.Metadata, error) {
	r, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, b)
	if err != nil {
		return kadm.Metadata{}, err
	}
	m := kadm.Metadata{Cluster: *cmp.Or(r.ClusterID, new("")), Controller: r.ControllerID, Topics: kadm.TopicDetails{}}
	for _, b := range r.Brokers {
		m.Brokers = append(m.Brokers, kadm.BrokerDetail{NodeID: b.NodeID, Host: b.Host, Port: b.Port, Rack: b.Rack})
	}
	slices.SortFunc(m.Brokers, func(a, b kadm.BrokerDetail) int { return cmp.Compare(a.NodeID, b.NodeID) })
	for _, t := range r.Topics {
		topic := kadm.TopicDetail{Topic: *cmp.Or(t.Topic, new("")), ID: t.TopicID, IsInternal: t.IsInternal,
			Partitions: kadm.PartitionDetails{}, Err: kerr.ErrorForCode(t.ErrorCode)}
		for _, p := range t.Partitions {
			topic.Partitions[p.Partition] = kadm.PartitionDetail{Topic: topic.Topic, Partition: p.Partition,
				Leader: p.Leader, LeaderEpoch: p.LeaderEpoch, Replicas: p.Replicas, ISR: p.ISR,
				OfflineReplicas: p.OfflineReplicas, Err: kerr.ErrorForCode(p.ErrorCode)}
		}
		m.Topics[topic.Topic] = topic
	}
	return m, nil
}

// CompleteView applies status.CompleteView to a state that was read with the metadata of all
// topics, and returns Partial.
func (s *ClusterState) CompleteView(ctx context.Context) (partial bool) {
	if !s.Partial {
		status.CompleteView(ctx, s.from, &s.Cluster)
	}
	return s.Partial
}

// Moves returns the running reassignments, which it reads on first use. They are missing without an
// active controller, or without the permission to list them.
func (s *ClusterState) Moves() map[TopicPartition]Reassignment { return s.moves() }

// Settled returns a partition without the replicas that a reassignment is still copying. They are
// not in sync yet, but that is no problem.
func (s *ClusterState) Settled(p kadm.PartitionDetail) kadm.PartitionDetail {
	if len(p.ISR) >= len(p.Replicas) {
		return p
	}
	adding := s.Moves()[TopicPartition{p.Topic, p.Partition}].Adding
	p.Replicas = slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool {
		return slices.Contains(adding, id) && !slices.Contains(p.ISR, id)
	})
	return p
}

// LogDirs is like DescribeAllLogDirs of kadm, but does not wait for brokers that do not respond or
// whose disk is hung. They are missing in the result.
func (s *ClusterState) LogDirs(ctx context.Context, topics kadm.TopicsSet) (kadm.DescribedAllLogDirs, error) {
	if permits.LacksOnCluster(ctx, kmsg.ACLOperationDescribe) {
		return nil, kerr.ClusterAuthorizationFailed
	}
	admin := kadm.NewClient(s.c.Client)
	isStuck := func(m status.Member) bool {
		return m.Hung || m.Responds != nil && !*m.Responds && m.Broker != status.Fenced
	}
	if !slices.ContainsFunc(s.Members, isStuck) {
		return admin.DescribeAllLogDirs(ctx, topics)
	}
	all := kadm.DescribedAllLogDirs{}
	var failed error
	var mu sync.Mutex
	var asked sync.WaitGroup
	for _, b := range s.Brokers {
		if !b.Up || isStuck(s.Member(b.ID)) {
			continue
		}
		asked.Go(func() {
			dirs, err := admin.DescribeBrokerLogDirs(ctx, b.ID, topics)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failed = err
				return
			}
			all[b.ID] = dirs
		})
	}
	asked.Wait()
	return all, failed
}
