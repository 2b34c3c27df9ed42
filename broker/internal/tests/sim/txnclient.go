package sim

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/broker/internal/coordinator/txn"
	"weir/protocol"
)

// transactional is a producer that writes transactions to several partitions, mostly with a
// committed offset. Sometimes a new producer with the same transactional id replaces it while it is
// still running.
type transactional struct {
	w      *World
	client int32
	id     string // transactional id
	group  string
	txns   int32 // number of transactions begun so far
}

// attempt is a transaction, with all that its client knows about it.
type attempt struct {
	value             // n is the number of acknowledged records
	offset     bool   // the transaction commits its number as the group's offset
	ending     bool   // the client has requested a commit
	outcome    string // "committed" or "aborted"; empty if the client does not know
	partitions []int32
}

// session is a producer between two calls of InitProducerId.
type session struct {
	*transactional
	producer int64
	epoch    int16
	seq      map[int32]int32
}

func (p *transactional) run(t *task) {
	for !p.w.ending {
		s := p.initProducer(t)
		for s != nil && !p.w.ending && s.runTransaction(t) {
			if p.w.chance(50) {
				p.w.note("%s is replaced but keeps running", p.id)
				p.w.startTask(func(t *task) {
					for !p.w.ending && s.runTransaction(t) {
					}
				})
				break
			}
		}
	}
}

// retryTxnOp repeats an operation of the transaction coordinator until it succeeds.
func (t *task) retryTxnOp(op coordinator.Operation[*txn.Machine]) any {
	for {
		a, ok := t.call(t.leaderOf(txnTopic, 0), func(b *broker, reply func(any)) {
			b.runTxnOp(op, reply)
		}).(outcome)
		if ok && a.code == protocol.None {
			return a.resp
		}
		t.wait(20)
	}
}

// initProducer gets a producer id and epoch. That fences the earlier producer with the same
// transactional id.
func (p *transactional) initProducer(t *task) *session {
	for {
		q := kmsg.NewPtrInitProducerIDRequest()
		q.Version = 5
		q.TransactionalID = &p.id
		q.TransactionTimeoutMillis = 1500
		a := t.retryTxnOp(func(machine *txn.Machine, now int64, t coordinator.Token) coordinator.Effects {
			return machine.InitProducerID(now, t, q)
		}).(*kmsg.InitProducerIDResponse)
		switch protocol.Code(a.ErrorCode) {
		case protocol.None:
			return &session{
				transactional: p,
				producer:      a.ProducerID,
				epoch:         a.ProducerEpoch,
				seq:           map[int32]int32{},
			}
		case protocol.ConcurrentTransactions, protocol.CoordinatorLoadInProgress:
			t.wait(20)
		default:
			p.w.fail("%s: InitProducerId failed with %v", p.id, protocol.Code(a.ErrorCode))
			return nil
		}
	}
}

// runTransaction runs one transaction. It reports whether the producer can begin another.
func (s *session) runTransaction(t *task) bool {
	w := s.w
	s.txns++
	x := &attempt{value: value{client: s.client, txn: s.txns}, offset: w.chance(700)}
	if s.client != updater { // compaction removes its records
		w.checker.attempts = append(w.checker.attempts, x)
	}
	code := protocol.None
	for range w.randomBetween(1, 4) {
		if code = s.writeRecord(t, x); code != protocol.None {
			break
		}
	}
	if x.offset && code == protocol.None {
		code = s.commitOffset(t, x)
	}
	switch {
	case code == protocol.ProducerFenced, code == protocol.InvalidProducerEpoch:
		w.note("%s, transaction %d, epoch %d: %v", s.id, x.txn, s.epoch, code)
		return false
	case w.chance(50): // the client crashes
		return false
	}
	if w.chance(30) { // the client is slow, and its transaction may time out
		t.wait(w.randomBetween(500, 3000))
	}
	// After an error in a transaction of version 1, only a new producer epoch keeps out its late
	// requests.
	return s.endTransaction(t, x, code == protocol.None && w.chance(800)) &&
		(code == protocol.None || w.Version >= 2)
}

// writeRecord writes one record of a transaction to a random partition.
func (s *session) writeRecord(t *task, x *attempt) protocol.Code {
	w := s.w
	n := w.rng.Int32N(int32(w.Partitions))
	if w.Compaction {
		// Partition 0 stays without transactions if there are others. A follower that has missed a
		// marker fetches records again, which would hide that it has also missed tombstones.
		n = max(n, min(1, int32(w.Partitions)-1))
	}
	if w.Version < 2 {
		if code := s.addPartition(t, n); code != protocol.None {
			return code
		}
	}
	value := x.value
	value.n++
	tries := 100
	if w.chance(200) {
		tries = 1 // the client gives up early, and the batch may arrive while the transaction ends
	}
	code := t.produce(produceRequest{
		n:       n,
		records: w.newBatch(value, s.producer, s.epoch, s.seq[n]),
		txn:     s.id,
	}, tries)
	if code == protocol.None {
		s.seq[n]++
		x.n++
		x.partitions = append(x.partitions, n)
	}
	return code
}

// addPartition sends AddPartitionsToTxn, as clients of transaction version 1 do.
func (s *session) addPartition(t *task, n int32) protocol.Code {
	q := kmsg.NewPtrAddPartitionsToTxnRequest()
	q.Version = 3
	q.TransactionalID = s.id
	q.ProducerID = s.producer
	q.ProducerEpoch = s.epoch
	q.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: dataTopic, Partitions: []int32{n}}}
	for {
		a := t.retryTxnOp(func(machine *txn.Machine, now int64, t coordinator.Token) coordinator.Effects {
			return machine.AddPartitionsToTxn(now, t, q)
		})
		code := protocol.Code(a.(*kmsg.AddPartitionsToTxnResponse).Topics[0].Partitions[0].ErrorCode)
		if code != protocol.ConcurrentTransactions {
			return code
		}
		t.wait(20)
	}
}

// commitOffset commits the number of the transaction as the group's offset.
func (s *session) commitOffset(t *task, x *attempt) protocol.Code {
	if s.w.Version < 2 {
		request := kmsg.NewPtrAddOffsetsToTxnRequest()
		request.Version = 3
		request.TransactionalID = s.id
		request.ProducerID = s.producer
		request.ProducerEpoch = s.epoch
		request.Group = s.group
		a := t.retryTxnOp(func(machine *txn.Machine, now int64, t coordinator.Token) coordinator.Effects {
			return machine.AddOffsetsToTxn(now, t, request, 0)
		})
		if code := protocol.Code(a.(*kmsg.AddOffsetsToTxnResponse).ErrorCode); code != protocol.None {
			return code
		}
	}
	commitRequest := kmsg.NewPtrTxnOffsetCommitRequest()
	commitRequest.Version = 3
	commitRequest.TransactionalID = s.id
	commitRequest.Group = s.group
	commitRequest.ProducerID = s.producer
	commitRequest.ProducerEpoch = s.epoch
	commitRequest.Generation = -1
	if s.w.Version >= 2 {
		commitRequest.Version = 5
	}
	commitRequest.Topics = []kmsg.TxnOffsetCommitRequestTopic{{
		Topic: dataTopic,
		Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{
			Offset:      int64(x.txn),
			LeaderEpoch: -1,
		}},
	}}
	for {
		a, ok := t.call(t.leaderOf(offsetsTopic, 0), func(b *broker, reply func(any)) {
			b.commitInTxn(commitRequest, reply)
		}).(outcome)
		code := a.code
		if response, is := a.resp.(*kmsg.TxnOffsetCommitResponse); is {
			code = protocol.Code(response.Topics[0].Partitions[0].ErrorCode)
		} else if c, is := a.resp.(protocol.Code); is {
			code = c
		}
		switch {
		case !ok, code == protocol.CoordinatorNotAvailable, code == protocol.NotCoordinator,
			code == protocol.CoordinatorLoadInProgress,
			code == protocol.ConcurrentTransactions:
			t.wait(20)
		default:
			return code
		}
	}
}

// endTransaction commits or aborts the transaction. It reports whether the producer can begin
// another.
func (s *session) endTransaction(t *task, x *attempt, commit bool) bool {
	q := kmsg.NewPtrEndTxnRequest()
	q.Version = 4
	q.TransactionalID = s.id
	q.ProducerID = s.producer
	q.ProducerEpoch = s.epoch
	q.Commit = commit
	if s.w.Version >= 2 {
		q.Version = 5
	}
	x.ending = commit
	s.w.note("%s ends transaction %d, epoch %d: commit %v", s.id, x.txn, s.epoch, commit)
	for {
		response := t.retryTxnOp(func(machine *txn.Machine, now int64, t coordinator.Token) coordinator.Effects {
			return machine.EndTxn(now, t, q)
		}).(*kmsg.EndTxnResponse)
		switch code := protocol.Code(response.ErrorCode); code {
		case protocol.None:
			x.outcome = "aborted"
			if commit {
				x.outcome = "committed"
			}
			s.w.note("%s, transaction %d: %s", s.id, x.txn, x.outcome)
			if s.w.Version >= 2 {
				s.producer = response.ProducerID
				s.epoch = response.ProducerEpoch
				s.seq = map[int32]int32{}
			}
			return true
		case protocol.ConcurrentTransactions, protocol.CoordinatorLoadInProgress:
			t.wait(20)
		default:
			s.w.note("%s, transaction %d, epoch %d: EndTxn failed with %v", s.id, x.txn, s.epoch, code)
			return false
		}
	}
}

// committer commits rising offsets outside of transactions, and checks the committed offset after
// each.
type committer struct {
	w     *World
	group string
	sent  int64
	acked int64
}

func (c *committer) run(t *task) {
	w := c.w
	c.acked = -1
	t.mayArriveLate = false
	for !w.ending {
		t.wait(w.randomBetween(10, 100))
		request := kmsg.NewPtrOffsetCommitRequest()
		request.Version = 8
		request.Group = c.group
		request.Generation = -1
		c.sent++
		request.Topics = []kmsg.OffsetCommitRequestTopic{{
			Topic:      dataTopic,
			Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: c.sent, LeaderEpoch: -1}},
		}}
		a, ok := t.call(t.leaderOf(offsetsTopic, 0), func(b *broker, reply func(any)) {
			b.runGroupOp(func(machine *group.Machine, now int64, t coordinator.Token) coordinator.Effects {
				return machine.OffsetCommit(now, t, request)
			}, reply)
		}).(outcome)
		if ok && a.code == protocol.None &&
			a.resp.(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode == 0 {
			c.acked = c.sent
		}
		if got := t.committedOffset(c.group); got < c.acked || got > c.sent {
			w.fail("group %s: offset %d was committed, but OffsetFetch returned %d", c.group,
				c.acked, got)
		}
	}
}

// committedOffset returns the stable committed offset of a group. It only accepts the answer of a
// coordinator that is still the leader in the quorum's metadata. A former leader that does not know
// of its successor would return an old offset.
func (t *task) committedOffset(name string) int64 {
	requestGroup := &kmsg.OffsetFetchRequestGroup{
		Group:       name,
		MemberEpoch: -1,
		Topics:      []kmsg.OffsetFetchRequestGroupTopic{{Topic: dataTopic, Partitions: []int32{0}}},
	}
	for {
		to := t.leaderOf(offsetsTopic, 0)
		leads := false
		a, ok := t.call(to, func(b *broker, reply func(any)) {
			b.runGroupOp(func(machine *group.Machine, now int64, t coordinator.Token) coordinator.Effects {
				return machine.OffsetFetch(now, t, 8, requestGroup, true)
			}, func(a any) {
				leads = b.w.quorum.committed.Topic(offsetsTopic).Partition(0).Leader == b.id
				reply(a)
			})
		}).(outcome)
		if ok && leads && a.code == protocol.None {
			r := a.resp.(*kmsg.OffsetFetchResponseGroup)
			if partition := r.Topics[0].Partitions[0]; r.ErrorCode == 0 && partition.ErrorCode == 0 {
				return partition.Offset
			}
		}
		t.wait(20)
	}
}
