package storage_test

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
	"weir/config"
	"weir/controller"
	"weir/internal/testkit/testwait"
	"weir/protocol"
	"weir/protocol/record"
	"weir/wal/vfs"
)

// The nodes of the matrix. A single node is matrixLeader.
const (
	matrixLeader   int32 = 1 // leads all partitions
	matrixFollower int32 = 2 // has the second replica of all partitions
	matrixVoter    int32 = 3 // has only the metadata
)

// The topics of the matrix have one partition each.
const (
	mainTopic    = "t"
	lateTopic    = "late" // is created last, so older metadata does not know it
	offsetsTopic = "__consumer_offsets"
	txnTopic     = "__transaction_state"
	matrixGroup  = "g"
	matrixTxnID  = "writer"
)

var matrixTopics = []string{mainTopic, offsetsTopic, txnTopic, lateTopic}

// matrixCluster is one node or three, and a client that sends raw requests.
type matrixCluster struct {
	t       *testing.T
	root    string
	size    int32
	set     []string
	network *privateNetwork
	log     *testbed.Lines
	brokers [4]*broker.Broker // by node id; nil unless it runs
	conns   [4]net.Conn
}

func newMatrixCluster(t *testing.T, size int32, set ...string) *matrixCluster {
	c := &matrixCluster{t: t, root: t.TempDir(), size: size, set: set, network: newPrivateNetwork(), log: &testbed.Lines{}}
	t.Cleanup(func() {
		c.stop(c.nodes()...)
		if t.Failed() {
			t.Log(c.log.String())
		}
	})
	return c
}

func (c *matrixCluster) nodes() []int32 {
	return []int32{matrixLeader, matrixFollower, matrixVoter}[:c.size]
}

func (c *matrixCluster) replicas() []int32 { return c.nodes()[:min(c.size, 2)] }

func (c *matrixCluster) dir(id int32) string { return filepath.Join(c.root, strconv.Itoa(int(id))) }

func matrixAddress(id int32) string { return fmt.Sprint("127.0.0.1:", 9000+id) }

func (c *matrixCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *matrixCluster) settings(id int32) *config.Static {
	replicas := len(c.replicas())
	set := append([]string{
		fmt.Sprint("node.id=", id), "listeners=PLAINTEXT://" + matrixAddress(id), "log.dirs=" + c.dir(id),
		fmt.Sprint("offsets.topic.replication.factor=", replicas), "offsets.topic.num.partitions=1",
		fmt.Sprint("transaction.state.log.replication.factor=", replicas), "transaction.state.log.num.partitions=1",
		"transaction.state.log.min.isr=1", "log.cleaner.enable=false", "auto.leader.rebalance.enable=false",
		"replica.fetch.backoff.ms=20", "replica.fetch.wait.max.ms=50",
		// A busy machine must not move leaders.
		fmt.Sprint("broker.session.timeout.ms=", testbed.Patience.Milliseconds()),
		fmt.Sprint("replica.lag.time.max.ms=", testbed.Patience.Milliseconds()),
		fmt.Sprint("initial.broker.registration.timeout.ms=", testbed.Patience.Milliseconds()),
	}, c.set...)
	if c.size > 1 && id != matrixLeader {
		set = append(set, "cluster.join="+matrixAddress(matrixLeader))
	}
	source, err := config.FromSets(set)
	c.must(err)
	static, _, err := config.Resolve(source)
	c.must(err)
	return static
}

// start starts nodes concurrently, and returns their errors by node id. The metadata is synced,
// because it has no durable position otherwise. Syncing the partitions would only take time.
func (c *matrixCluster) start(ids ...int32) (errs [4]error) {
	ctx := testwait.Context(c.t)
	var all sync.WaitGroup
	for _, id := range ids {
		cfg := broker.Config{
			Settings: c.settings(id), FS: vfs.Unsynced,
			Logger: slog.New(slog.NewTextHandler(c.log, nil)).With("node.id", id),
			Dial:   c.network.dial, Listen: c.network.listen, ListenPacket: c.network.listenPacket,
		}
		all.Go(func() { c.brokers[id], errs[id] = broker.Start(ctx, cfg) })
	}
	all.Wait()
	return errs
}

func (c *matrixCluster) mustStart(ids ...int32) {
	c.t.Helper()
	errs := c.start(ids...)
	c.must(errors.Join(errs[:]...))
}

// stop closes nodes concurrently. Their logs are closed cleanly, but they hand over no partitions.
func (c *matrixCluster) stop(ids ...int32) {
	var all sync.WaitGroup
	for _, id := range ids {
		b := c.brokers[id]
		if b == nil {
			continue
		}
		if c.conns[id] != nil {
			c.conns[id].Close()
		}
		c.brokers[id], c.conns[id] = nil, nil
		testbed.NodeOf(b).Abandon()
		all.Go(func() {
			if err := b.Close(); err != nil {
				c.t.Errorf("stopping node %d: %v", id, err)
			}
		})
	}
	all.Wait()
}

// send returns the response of a node. It reconnects if the node has closed the connection.
func send[R kmsg.Response](c *matrixCluster, id int32, version int16, q kmsg.Request) R {
	c.t.Helper()
	q.SetVersion(version)
	var response kmsg.Response
	testwait.Condition(c.t, fmt.Sprintf("node %d responds to %T", id, q), func() bool {
		var err error
		if c.conns[id] == nil {
			c.conns[id], err = c.network.dial(c.t.Context(), "tcp", matrixAddress(id))
			c.must(err)
		}
		_ = c.conns[id].SetDeadline(time.Now().Add(testbed.Patience)) // exchange reports a closed connection
		if response, err = testbed.Exchange(c.conns[id], q, 1); err != nil {
			c.conns[id].Close()
			c.conns[id] = nil
		}
		return err == nil
	})
	return response.(R)
}

// isTransient reports whether an error ends by itself, for example after an election.
func isTransient(code protocol.Code) bool {
	return slices.Contains([]protocol.Code{
		protocol.NotLeaderOrFollower, protocol.LeaderNotAvailable, protocol.OffsetNotAvailable,
		protocol.NotCoordinator, protocol.CoordinatorLoadInProgress, protocol.ConcurrentTransactions,
		protocol.RequestTimedOut, protocol.NotController,
	}, code)
}

// until repeats a request until it succeeds.
func (c *matrixCluster) until(what string, request func() int16) {
	c.t.Helper()
	testwait.Condition(c.t, what, func() bool {
		code := protocol.Code(request())
		if code != protocol.None && !isTransient(code) && code != protocol.CoordinatorNotAvailable {
			c.t.Fatalf("%s: %v", what, code)
		}
		return code == protocol.None
	})
}

// partition returns the state of a topic's partition if all running nodes agree on it, or nil.
func (c *matrixCluster) partition(topic string) (agreed *controller.Partition) {
	offset := int64(-1)
	for _, b := range c.brokers {
		if b == nil {
			continue
		}
		img := testbed.NodeOf(b).Image()
		if offset >= 0 && img.Offset != offset || img.Topic(topic) == nil {
			return nil
		}
		offset, agreed = img.Offset, img.Topic(topic).Partitions[0]
	}
	return agreed
}

// awaitISR waits until a partition has a leader and these in-sync replicas, and returns the leader.
func (c *matrixCluster) awaitISR(topic string, isr ...int32) (leader int32) {
	c.t.Helper()
	testwait.Condition(c.t, fmt.Sprintf("%s has a leader and the ISR %v", topic, isr), func() bool {
		p := c.partition(topic)
		if p == nil {
			return false
		}
		leader = p.Leader
		return leader > 0 && testbed.SameSet(p.ISR, isr)
	})
	return leader
}

// elect makes an in-sync replica the leader of topics.
func (c *matrixCluster) elect(id int32, topics ...string) {
	c.t.Helper()
	order := []int32{id, matrixLeader + matrixFollower - id}
	testwait.Condition(c.t, fmt.Sprintf("node %d leads", id), func() bool {
		assign, elect := kmsg.NewPtrAlterPartitionAssignmentsRequest(), kmsg.NewPtrElectLeadersRequest()
		for _, topic := range topics {
			p := c.partition(topic)
			if p == nil {
				return false
			}
			if p.Leader != id {
				assign.Topics = append(assign.Topics, kmsg.AlterPartitionAssignmentsRequestTopic{
					Topic: topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: order}},
				})
				elect.Topics = append(elect.Topics, kmsg.ElectLeadersRequestTopic{Topic: topic, Partitions: []int32{0}})
			}
		}
		if len(elect.Topics) > 0 {
			send[kmsg.Response](c, id, 0, assign)
			send[kmsg.Response](c, id, 2, elect)
		}
		return len(elect.Topics) == 0
	})
}

func (c *matrixCluster) produce(id int32, topic string, b *record.Builder) (int64, protocol.Code) {
	q := testbed.ProduceRequest(12, topic, b.Bytes())
	q.Acks, q.TimeoutMillis = -1, int32(testbed.Patience.Milliseconds())
	if b.Transactional {
		q.TransactionID = kmsg.StringPtr(matrixTxnID)
	}
	p := send[*kmsg.ProduceResponse](c, id, 12, q).Topics[0].Partitions[0]
	return p.BaseOffset, protocol.Code(p.ErrorCode)
}

// fetch reads with read_committed, and does not wait for records.
func (c *matrixCluster) fetch(id int32, topic string, offset int64) kmsg.FetchResponseTopicPartition {
	q := kmsg.NewPtrFetchRequest()
	q.ReplicaID, q.MaxBytes, q.IsolationLevel = -1, 1<<20, 1
	p := kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes = offset, 64<<10
	q.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return send[*kmsg.FetchResponse](c, id, 11, q).Topics[0].Partitions[0]
}

// listOffset sends ListOffsets with read_committed.
func (c *matrixCluster) listOffset(id int32, topic string, timestamp int64) (int64, protocol.Code) {
	q := kmsg.NewPtrListOffsetsRequest()
	q.ReplicaID, q.IsolationLevel = -1, 1
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Timestamp = timestamp
	q.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	r := send[*kmsg.ListOffsetsResponse](c, id, 7, q).Topics[0].Partitions[0]
	return r.Offset, protocol.Code(r.ErrorCode)
}
