package main

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// cluster is three nodes, each a broker and a controller. Clusters of Kafka and of Weir have the
// same settings.
type cluster struct {
	name  string
	nodes []*broker // with the node ids 1, 2 and 3
}

const clusterSize = 3

// newCluster is like newBroker, for a cluster. Topics have three replicas and need two in sync.
func newCluster(name, parent string) (*cluster, error) {
	return newClusterOn(name, parent, func(*broker) error { return nil })
}

// newClusterOn is like newCluster, and calls prepare for each broker before it is formatted.
func newClusterOn(name, parent string, prepare func(*broker) error) (*cluster, error) {
	c := &cluster{name: name}
	var voters []string
	for id := 1; id <= clusterSize; id++ {
		b, err := placeBroker(name, parent)
		if err != nil {
			return nil, err
		}
		b.id = id
		c.nodes = append(c.nodes, b)
		voters = append(voters, fmt.Sprintf("%d@127.0.0.1:%d", id, b.control))
	}
	return c, c.forEachNode(func(b *broker) error {
		b.settings = append(b.settings, fmt.Sprintf("node.id=%d", b.id),
			"process.roles=broker,controller", "controller.listener.names=CONTROLLER",
			fmt.Sprintf("listeners=PLAINTEXT://127.0.0.1:%d,CONTROLLER://127.0.0.1:%d", b.port,
				b.control), "controller.quorum.voters="+strings.Join(voters, ","),
			"default.replication.factor=3", "min.insync.replicas=2",
			"offsets.topic.replication.factor=3",
			"transaction.state.log.replication.factor=3", "transaction.state.log.min.isr=2")
		if err := prepare(b); err != nil {
			return err
		}
		return b.format()
	})
}

// forEachNode calls do for all brokers at the same time.
func (c *cluster) forEachNode(do func(b *broker) error) error {
	var wg sync.WaitGroup
	failures := make([]error, len(c.nodes))
	for i, b := range c.nodes {
		wg.Go(func() { failures[i] = do(b) })
	}
	wg.Wait()
	return errors.Join(failures...)
}

func (c *cluster) options() []kgo.Opt {
	var seeds []string
	for _, b := range c.nodes {
		seeds = append(seeds, b.addr())
	}
	return []kgo.Opt{kgo.SeedBrokers(seeds...)}
}

func (c *cluster) numReplicas() int64 { return clusterSize }

// cpu returns the sum over all brokers. All of them must be running.
func (c *cluster) cpu() (sum float64, err error) {
	for _, b := range c.nodes {
		u, err := b.cpu()
		if err != nil {
			return 0, err
		}
		sum += u
	}
	return sum, nil
}

func (c *cluster) start() error  { return c.forEachNode((*broker).start) }
func (c *cluster) remove() error { return c.forEachNode((*broker).remove) }

// node returns the broker with the given node id.
func (c *cluster) node(id int32) (*broker, error) {
	if id < 1 || int(id) > len(c.nodes) {
		return nil, fmt.Errorf("%s: no broker has the id %d", c.name, id)
	}
	return c.nodes[id-1], nil
}

// otherThan returns a broker other than b.
func (c *cluster) otherThan(b *broker) *broker {
	if b == c.nodes[0] {
		return c.nodes[1]
	}
	return c.nodes[0]
}

// awaitAll polls each broker until its metadata lists all brokers, and every partition has a leader
// and all replicas in sync.
func (c *cluster) awaitAll() error {
	metadata := kmsg.NewPtrMetadataRequest()
	return c.forEachNode(func(b *broker) error {
		return poll(b, func(w *wire) (bool, error) {
			response, err := w.call(metadata, 8)
			if err != nil {
				return false, nil // the broker is still starting
			}
			r := response.(*kmsg.MetadataResponse)
			for _, t := range r.Topics {
				for _, p := range t.Partitions {
					if p.ErrorCode != 0 || len(p.ISR) < clusterSize {
						return false, nil
					}
				}
			}
			return len(r.Brokers) == len(c.nodes), nil
		})
	})
}

// controller returns the node id of the active controller.
func (c *cluster) controller() (int32, error) {
	q := kmsg.NewPtrDescribeQuorumRequest()
	t := kmsg.NewDescribeQuorumRequestTopic()
	p := kmsg.NewDescribeQuorumRequestTopicPartition()
	t.Topic = "__cluster_metadata"
	t.Partitions = append(t.Partitions, p)
	q.Topics = append(q.Topics, t)
	var leader int32
	err := poll(c.nodes[0], func(w *wire) (bool, error) {
		response, err := w.call(q, 0)
		if err != nil {
			return false, nil
		}
		r := response.(*kmsg.DescribeQuorumResponse)
		if r.ErrorCode != 0 || len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
			return false, nil
		}
		leader = r.Topics[0].Partitions[0].LeaderID
		return r.Topics[0].Partitions[0].ErrorCode == 0 && leader > 0, nil
	})
	return leader, err
}

// createTopicLedBy creates a topic with one partition, led by the given broker.
func (c *cluster) createTopicLedBy(topic string, leader int32) error {
	w, err := dial(c.nodes[0])
	if err != nil {
		return err
	}
	defer w.close()
	q := kmsg.NewPtrCreateTopicsRequest()
	q.TimeoutMillis = int32(maxWait / time.Millisecond)
	t := kmsg.NewCreateTopicsRequestTopic()
	a := kmsg.NewCreateTopicsRequestTopicReplicaAssignment()
	for i := range int32(clusterSize) {
		a.Replicas = append(a.Replicas, (leader-1+i)%clusterSize+1)
	}
	t.Topic = topic
	t.NumPartitions = -1
	t.ReplicationFactor = -1
	t.ReplicaAssignment = append(t.ReplicaAssignment, a)
	q.Topics = append(q.Topics, t)
	response, err := w.call(q, 5)
	if err != nil {
		return err
	}
	created := response.(*kmsg.CreateTopicsResponse).Topics[0]
	if err := kerr.ErrorForCode(created.ErrorCode); err != nil {
		return fmt.Errorf("create %s: %w", topic, err)
	}
	return c.awaitLeaders(c.nodes[0], topic, 1)
}

// awaitLeaders polls until, in the metadata of b, all partitions of a topic have a leader, and each
// leader returns their end offsets.
func (c *cluster) awaitLeaders(b *broker, topic string, partitions int) error {
	metadata := kmsg.NewPtrMetadataRequest()
	t := kmsg.NewMetadataRequestTopic()
	t.Topic = kmsg.StringPtr(topic)
	metadata.Topics = append(metadata.Topics, t)
	return poll(b, func(w *wire) (bool, error) {
		response, err := w.call(metadata, 8)
		if err != nil {
			return false, nil
		}
		led := map[int32][]int32{}
		found := response.(*kmsg.MetadataResponse).Topics[0].Partitions
		for _, p := range found {
			led[p.Leader] = append(led[p.Leader], p.Partition)
		}
		ready := len(found) == partitions
		for leader, list := range led {
			ready = ready && c.returnsEnds(leader, topic, list)
		}
		if !ready && partitions > 1000 {
			time.Sleep(10 * time.Millisecond) // large requests would slow the broker down
		}
		return ready, nil
	})
}

// returnsEnds reports whether a broker, as the leader, returns the end offsets of partitions.
func (c *cluster) returnsEnds(leader int32, topic string, partitions []int32) bool {
	b, err := c.node(leader)
	if err != nil {
		return false // the partitions have no leader
	}
	w, err := dial(b)
	if err != nil {
		return false // the leader is not running
	}
	defer w.close()
	return w.returnsEnds(newListOffsets(topic, partitions))
}
