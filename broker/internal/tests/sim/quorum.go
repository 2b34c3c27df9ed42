package sim

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/protocol"
)

// quorum is the controller on top of a model of Raft. Batches are committed in order, some time
// after the controller has decided them. The leader may fail at any time. Then only some of the
// pending batches are committed, the senders do not know which, and a new controller starts from
// the committed metadata.
type quorum struct {
	w           *World
	term        int32
	controller  *controller.Controller
	hasNoLeader bool // there is no leader
	failsNext   bool // the leader fails after its next batch
	committed   *controller.Image
	decided     *controller.Image
	log         []committedBatch
	pending     []*proposal
}

type committedBatch struct {
	records []controller.Record
	offset  int64
	term    int32
}

// proposal is a batch that is not committed yet, with the response to the request that caused it.
type proposal struct {
	records []controller.Record
	offset  int64
	resp    kmsg.Response
	reply   func(kmsg.Response)
}

const clusterID = "AAAAAAAAAAAAAAAAAAAAAQ"

func newQuorum(w *World) *quorum {
	q := &quorum{w: w, committed: controller.NewImage()}
	q.decided = q.committed
	q.startTerm()
	records := controller.BootstrapRecords(clusterID, nil)
	if !w.ELR {
		records = append(records, &controller.FeatureLevelRecord{
			Name:  controller.ELRVersion,
			Level: 0,
		})
	}
	q.propose(records, nil, nil)
	q.runTimers()
	return q
}

// startTerm begins the term of a new controller, which knows only the committed metadata.
func (q *quorum) startTerm() {
	q.term++
	q.controller = controller.New(controller.Config{
		NodeID:                   99,
		NumPartitions:            1,
		DefaultReplicationFactor: 3,
		SessionTimeoutMs:         500,
		DeleteTopics:             true,
		Static:                   q.w.balancing.static,
	})
	q.decided = q.committed
	q.pending = nil
	q.hasNoLeader = false
	q.failsNext = false
}

// loseLeader ends the term of the leader. Some of the pending batches are committed, but not all of
// their senders get a response.
func (q *quorum) loseLeader() {
	if q.hasNoLeader {
		return
	}
	n := 0
	for len(q.pending) > 0 && q.w.chance(600) {
		if q.w.chance(500) {
			q.pending[0].reply = nil
		}
		q.commit()
		n++
	}
	q.w.note("the quorum elects a leader: %d pending batches were committed, %d are lost", n,
		len(q.pending))
	q.hasNoLeader = true
	q.pending = nil
	q.w.schedule(q.w.randomBetween(20, 400), q.startTerm)
}

// runTimers runs the controller's timers.
func (q *quorum) runTimers() {
	q.w.schedule(20, q.runTimers)
	if !q.hasNoLeader && q.controller.NextDeadlineMs(q.decided) <= q.w.now {
		in := q.newInput(nil)
		if recs := q.controller.Tick(in); len(recs) > 0 {
			q.propose(recs, nil, nil)
			q.checkMoves(in, recs)
		}
	}
}

func (q *quorum) newInput(req kmsg.Request) controller.Input {
	return controller.Input{
		NowMs:    q.w.now,
		SteadyMs: q.w.now,
		Rand:     q.w.rng,
		Image:    q.decided,
		Request:  req,
	}
}

// submit lets the controller handle a request. It calls reply once the result is committed. reply
// may never be called if there is no leader, or if the leader fails first.
func (q *quorum) submit(req kmsg.Request, reply func(kmsg.Response)) {
	if q.hasNoLeader {
		return
	}
	resp, recs := q.controller.Handle(q.newInput(req))
	q.propose(recs, resp, reply)
}

// propose applies records to the decided metadata, and commits them a few milliseconds later.
func (q *quorum) propose(recs []controller.Record, resp kmsg.Response, reply func(kmsg.Response)) {
	p := &proposal{records: recs, resp: resp, reply: reply, offset: q.decided.Offset}
	if len(recs) > 0 {
		p.offset++
		next, _, err := controller.Merge(q.decided, recs, p.offset, q.term)
		if err == nil {
			err = controller.CheckInvariants(q.decided, next)
		}
		if err != nil {
			q.w.fail("the controller's records are invalid: %w", err)
			return
		}
		q.decided = next
		if q.failsNext {
			q.w.schedule(q.w.randomBetween(0, 5), q.loseLeader)
		}
	}
	q.pending = append(q.pending, p)
	term := q.term
	q.w.schedule(q.w.randomBetween(1, 8), func() {
		if q.term == term && !q.hasNoLeader && len(q.pending) > 0 {
			q.commit()
		}
	})
}

// commit commits the oldest pending batch.
func (q *quorum) commit() {
	p := q.pending[0]
	q.pending = q.pending[1:]
	if len(p.records) > 0 {
		next, d, err := controller.Merge(q.committed, p.records, p.offset, q.term)
		if err != nil {
			q.w.fail("a committed batch cannot be applied: %w", err)
			return
		}
		q.controller.Applied(p.records, p.offset)
		q.committed = next
		q.noteChanges(d)
		for _, id := range d.Brokers {
			q.w.checker.checkUnfenced(next, id)
		}
		q.log = append(q.log, committedBatch{p.records, p.offset, q.term})
		for _, b := range q.w.brokers {
			q.sendBatches(b, q.log[len(q.log)-1:], len(q.log)-1)
		}
	}
	if p.reply != nil {
		controller.Complete(p.resp, p.offset)
		p.reply(p.resp)
	}
}

// sendBatches sends a part of the log to a broker.
func (q *quorum) sendBatches(b *broker, batches []committedBatch, from int) {
	q.w.sendMessage(0, b.id, func() { b.applyBatches(batches, from) })
}

// brokerGone tells the controller that the process of a broker has ended.
func (q *quorum) brokerGone(id int32, epoch int64) {
	if !q.hasNoLeader {
		if recs := q.controller.BrokerGone(q.newInput(nil), id, epoch, true); len(recs) > 0 {
			q.propose(recs, nil, nil)
		}
	}
}

// canSpare reports whether a broker may lose all of its data. With min.insync.replicas=2,
// acknowledged records survive the loss of only one broker at a time.
func (q *quorum) canSpare(id int32) bool {
	if slices.ContainsFunc(q.w.brokers, func(b *broker) bool { return b.unclean }) ||
		slices.ContainsFunc(q.w.partitions, q.w.isShortened) {
		return false
	}
	for _, x := range q.w.partitions {
		partition := q.committed.Partition(x.Topic, x.Partition)
		// A cancellation removes added replicas, even if they are in sync.
		another := func(r int32) bool { return r != id && !slices.Contains(partition.Adding, r) }
		if slices.Contains(partition.Replicas, id) && !slices.ContainsFunc(partition.ISR, another) &&
			!slices.ContainsFunc(partition.ELR, another) {
			return false
		}
	}
	return true
}

func (q *quorum) missingBrokers() string {
	for _, b := range q.w.brokers {
		if b.coordinators == nil {
			return "some brokers were never unfenced"
		}
	}
	return ""
}

// The topics. Each partition has three replicas.
const (
	dataTopic    = "t"
	txnTopic     = "__transaction_state"
	offsetsTopic = "__consumer_offsets"
)

// noteChanges adds the changed partitions to the trace.
func (q *quorum) noteChanges(delta *controller.Delta) {
	if !q.w.Trace {
		return
	}
	for i := range delta.Topics {
		topic := delta.Topics[i].Topic
		for _, n := range delta.Topics[i].Partitions {
			p := topic.Partition(n)
			q.w.note("%s-%d: leader %d, epoch %d.%d, replicas %v, in sync %v, eligible %v", topic.Name,
				n, p.Leader, p.LeaderEpoch, p.PartitionEpoch, p.Replicas, p.ISR, p.ELR)
		}
	}
}

// createTopics creates the topic that clients write to and the topics of the coordinators.
func (q *quorum) createTopics() {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version = 7
	for _, name := range []string{dataTopic, txnTopic, offsetsTopic} {
		t := kmsg.NewCreateTopicsRequestTopic()
		t.Topic = name
		t.NumPartitions = 1
		t.ReplicationFactor = 3
		set := func(name, value string) {
			t.Configs = append(t.Configs,
				kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
		}
		if name == dataTopic {
			t.NumPartitions = int32(q.w.Partitions)
		}
		if name != dataTopic || q.w.Compaction {
			set("cleanup.policy", "compact")
		}
		set("min.insync.replicas", "2")
		if q.w.PowerLoss {
			set("flush.messages", "1")
		}
		req.Topics = append(req.Topics, t)
	}
	q.submit(req, func(response kmsg.Response) {
		for _, a := range response.(*kmsg.CreateTopicsResponse).Topics {
			if a.ErrorCode != 0 {
				q.w.fail("creating a topic failed: %v", protocol.Code(a.ErrorCode))
			}
			for n := range a.NumPartitions {
				q.w.partitions = append(q.w.partitions, partition.ID{Topic: a.TopicID, Partition: n})
			}
		}
	})
	q.w.runUntil(3000, func() string {
		if len(q.w.partitions) == 0 {
			return "the topics do not exist"
		}
		return ""
	})
}

// partitionName returns the name of a partition for messages.
func (w *World) partitionName(id partition.ID) string {
	return w.quorum.committed.TopicByID(id.Topic).Name + "-" + strconv.Itoa(int(id.Partition))
}
