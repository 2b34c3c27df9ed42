package coordinators

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
	"time"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/txn"
	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/replica"
	"weir/broker/internal/request/api"
	"weir/controller"
	"weir/protocol"
	"weir/protocol/record"
)

// A recovery can leave a transaction open in a partition whose coordinator is ahead of it, or behind it. The partition's
// leader asks all coordinators, because only the producer id is known, and keeps these invariants:
//
//  1. Only a transaction that began below the partition's recovered end is touched.
//  2. It gets the outcome that its coordinator has recorded. If the coordinator still tracks it, it is left to that.
//     If it cannot be told apart from a transaction with another fate, it has no outcome.
//  3. It is aborted without an outcome only if every partition of __transaction_state has been read to its end.
//  4. Until then, it gets neither markers from a coordinator nor records, because they may belong to a later transaction.
//  5. It is never aborted while its coordinator can commit it. If neither log has lost records, it is aborted exactly if
//     no coordinator tracks it. Otherwise a coordinator that knows of the loss rejects the commit (txn.Losses).
//
// An audit follows the loss of a coordinator's log. The partition itself has all its markers, so rules 1 and 4 do not
// apply. A transaction is aborted exactly if no coordinator tracks it, unless its coordinator has continued from a
// shorter replica: then rule 2 decides.

// Inquiry asks a broker about transactions, for the partitions of __transaction_state that it leads.
type Inquiry struct {
	Partitions []int32
	Open       []txn.Open
	Offset     int64 // of the caller's metadata, which the coordinators must have too
}

// Verdicts is the response to an Inquiry.
type Verdicts struct {
	Verdicts []txn.Verdict
	Failure  string // why a partition is missing from the verdicts; "" if none is
}

// AskCoordinator sends an Inquiry to another broker.
type AskCoordinator func(ctx context.Context, broker int32, q *Inquiry, resp *Verdicts) error

// txnKey identifies a transaction in a partition.
type txnKey struct {
	partition       partition.ID
	producer, first int64
	audit           int64 // a further loss voids what a coordinator has said
}

// recheckTracked is how long a coordinator is trusted to end a transaction. Each inquiry reads its whole log.
const recheckTracked = time.Minute

// oldTxns returns the producers whose open transaction predates the last recovery of a partition. In an audit, any may.
func (s *Settler) oldTxns(p controller.RecoveredPartition) ([]partition.ProducerState, protocol.Code) {
	id := partition.ID(p.ID)
	if s.isMirrored(id) {
		return nil, protocol.None
	}
	end, code := int64(math.MaxInt64), protocol.None
	if p.Unsettled {
		end, code = s.endOf(id, p.Last())
	}
	if code != protocol.None {
		return nil, code
	}
	producers, code := s.cfg.Replicas.Producers(id)
	return slices.DeleteFunc(producers, func(x partition.ProducerState) bool { return x.TxnFirst < 0 || x.TxnFirst >= end }), code
}

// Holds implements api.Server.HoldsTxn. The marker of an administrator's abort passes: it repeats the partition's
// coordinator epoch, which every coordinator since the recovery exceeds.
func (s *Settler) Holds(id partition.ID, producerID int64, coordinatorEpoch int32) bool {
	img := s.image.Load()
	if img.Feature(controller.RecoveryVersion) == 0 || producerID >= img.RecoveredProducerID() {
		return false
	}
	p := img.Recovered(controller.PartitionID(id))
	if !p.Unsettled {
		return false
	}
	open, code := s.oldTxns(p)
	return code != protocol.None || slices.ContainsFunc(open, func(x partition.ProducerState) bool {
		_, tracked := s.tracked.Load(txnKey{id, x.ID, x.TxnFirst, p.Audit})
		return x.ID == producerID && !tracked && coordinatorEpoch > max(x.CoordinatorEpoch, 0)
	})
}

// endTxns ends the transactions that predate the recovery, unless their coordinator will.
func (s *Settler) endTxns(ctx context.Context, img *controller.Image, led []controller.RecoveredPartition) (err error) {
	var keys []txnKey
	var states []partition.ProducerState
	var open []txn.Open
	for _, p := range led {
		producers, code := s.oldTxns(p)
		if code != protocol.None {
			err = fmt.Errorf("list the transactions of %s: %w", partitionName(img, p.ID), code)
		}
		for _, x := range producers {
			key := txnKey{partition.ID(p.ID), x.ID, x.TxnFirst, p.Audit}
			if since, ok := s.tracked.Load(key); ok && time.Since(since.(time.Time)) < recheckTracked {
				continue
			}
			o := txn.Open{Topic: img.TopicByID(p.ID.Topic).Name, Partition: p.ID.Partition, ProducerID: x.ID, Epoch: x.Epoch}
			o.Audit, o.AfterLoss, o.Kept = !p.Unsettled, p.Unsettled && p.Last().IsLoss(), p.Last().Kept
			if failure := s.locate(ctx, key.partition, x, &o); failure != nil {
				err = fmt.Errorf("read %s: %w", partitionName(img, p.ID), failure)
				continue
			}
			keys, states = append(keys, key), append(states, x)
			open = append(open, o)
		}
	}
	if len(open) == 0 {
		return err
	}
	all := s.askAll(ctx, img, open)
	for i, v := range all.Verdicts {
		switch {
		case v.Fate == txn.Tracked:
			s.tracked.Store(keys[i], time.Now())
		case v.Fate == txn.Untracked && all.Failure != "":
			err = fmt.Errorf("find the outcome of open transactions: %s", all.Failure)
		default:
			err = cmp.Or(s.endTxn(keys[i].partition, open[i].Topic, states[i], v), err)
		}
	}
	return err
}

// locate sets what the local log proves about the transaction's place among those of its epoch. It ignores the timestamps
// of records, which clients choose.
func (s *Settler) locate(ctx context.Context, id partition.ID, x partition.ProducerState, o *txn.Open) error {
	const earliestLocal = -4
	start := s.cfg.Replicas.ListOffset(id, earliestLocal, partition.ReadToEnd, -1, true)
	if start.Code != protocol.None {
		return start.Code
	}
	o.AfterMs, o.MaxEarlier = -1, x.TxnFirst // each earlier transaction has a marker
	if x.TxnFirst < start.Offset {
		return nil
	}
	sequence := int64(-1) // the number of the epoch's earlier records; transactional offsets are not numbered
	err := s.scan(ctx, id, x.TxnFirst, x.TxnFirst+1, func(b record.Batch) {
		if o.Topic != offsetsTopic && b.BaseOffset() == x.TxnFirst && b.ProducerID() == x.ID {
			sequence = int64(b.BaseSequence())
		}
	})
	if err != nil {
		return err
	}
	if sequence == 0 && x.CoordinatorEpoch < 0 { // the producer has neither an earlier record nor a marker
		o.MaxEarlier = 0
		return nil
	}
	if sequence > 0 && sequence <= x.TxnFirst {
		o.MaxEarlier -= sequence
	}
	// The search goes backwards. It ends at a gap, where compaction may have removed the previous marker but not older ones.
	for to, width := x.TxnFirst, int64(64); to > start.Offset; to, width = to-width, 2*width {
		next, done, found := max(to-width, start.Offset), false, *o
		err := s.scan(ctx, id, next, to, func(b record.Batch) {
			if b.BaseOffset() > next || b.Count() == 0 {
				done, found = true, *o
			}
			next = b.NextOffset()
			if !b.Control() || b.ProducerID() != x.ID {
				return
			}
			done, found = true, *o
			if b.ProducerEpoch() < x.Epoch {
				found.MaxEarlier = 0
			} else if control, _, ok := record.ReadMarker(b); ok {
				found.AfterMs, found.AfterCommit = b.MaxTimestamp(), control == record.ControlCommit
			}
		})
		if err != nil || next < to {
			return err
		}
		if done {
			*o = found
			return nil
		}
	}
	if start.Offset == 0 {
		o.MaxEarlier = 0
	}
	return nil
}

// scan visits the batches that have offsets in [from, to).
func (s *Settler) scan(ctx context.Context, id partition.ID, from, to int64, visit func(record.Batch)) error {
	var data partition.ReadResult
	var buf []byte
	defer func() { data.Records.Release() }()
	for at := from; at < to; {
		data.Records.Release()
		s.cfg.Replicas.Read(id, &partition.ReadRequest{
			Offset: at, MaxBytes: 256 << 10, AtLeastOne: true, Isolation: partition.ReadToEnd, OnlyLeader: true,
			LeaderEpoch: -1, LastFetchedEpoch: -1, ReplicaID: -1, ReplicaEpoch: -1,
		}, &data)
		if data.Code != protocol.None {
			return data.Code
		}
		run, err := replica.ReadAll(&data.Records, &buf)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		next := at
		for len(run) > 0 && next < to {
			var b record.Batch
			if b, run, err = record.Next(run); err != nil {
				return err
			}
			if b.NextOffset() > next && b.BaseOffset() < to {
				visit(b)
			}
			next = max(next, b.NextOffset())
		}
		at = max(at+1, next)
	}
	return nil
}

// askAll asks the leaders of all partitions of __transaction_state.
func (s *Settler) askAll(ctx context.Context, img *controller.Image, open []txn.Open) Verdicts {
	all := Verdicts{Verdicts: make([]txn.Verdict, len(open))}
	byLeader := map[int32][]int32{}
	if t := img.Topic(txnTopic); t != nil {
		for n, p := range t.Partitions {
			byLeader[p.Leader] = append(byLeader[p.Leader], int32(n))
		}
	}
	for _, leader := range slices.Sorted(maps.Keys(byLeader)) {
		q, resp := Inquiry{byLeader[leader], open, img.Offset}, Verdicts{}
		if leader < 0 {
			resp.Failure = fmt.Sprintf("partitions %v of %s are offline", q.Partitions, txnTopic)
		} else if leader == s.cfg.NodeID {
			resp = s.txns.Inquire(ctx, &q)
		} else if err := s.ask(ctx, leader, &q, &resp); err != nil {
			resp = Verdicts{Failure: fmt.Sprintf("broker %d: %v", leader, err)}
		} else if len(resp.Verdicts) != len(open) {
			resp = Verdicts{Failure: fmt.Sprintf("the response of broker %d is incomplete", leader)}
		}
		all.merge(resp)
	}
	return all
}

func (all *Verdicts) merge(other Verdicts) {
	all.Failure = cmp.Or(all.Failure, other.Failure)
	for i, v := range other.Verdicts {
		if v.TransactionalID != "" && v.Fate >= all.Verdicts[i].Fate {
			all.Verdicts[i] = v
		}
	}
}

// Inquire reads the logs of partitions like a coordinator that loads them.
func (x *Txns) Inquire(ctx context.Context, q *Inquiry) Verdicts {
	all, log := Verdicts{Verdicts: make([]txn.Verdict, len(q.Open))}, x.leadership.log
	for _, n := range q.Partitions {
		img, id := x.image.Load(), controller.PartitionID(log.idOf(n))
		own := img.Recovered(id)
		last := own.Last()
		inquiry, err := txn.NewInquiry(q.Open, last.Epoch), coordinator.ErrNotCoordinator
		if p := img.Partition(id.Topic, n); p != nil && img.Offset >= q.Offset {
			inquiry.HasGap, inquiry.IsKept = img.LastLoss(id).Partly, last.Kept
			if last.Loss.Partly {
				inquiry.GapBefore = own.FirstProducerID
			}
			if _, err = log.Load(ctx, n, p.LeaderEpoch, inquiry); err == nil && log.Committed(n, p.LeaderEpoch) <= inquiry.Last {
				err = protocol.NotEnoughReplicas // another leader could decide differently
			}
		}
		if err = cmp.Or(err, inquiry.Err); err != nil {
			all.merge(Verdicts{Failure: fmt.Sprintf("%s-%d: %v", txnTopic, n, err)})
		} else {
			all.merge(Verdicts{Verdicts: inquiry.Verdicts()})
		}
	}
	return all
}

// lossesOf returns the losses for the machine of a partition. Those of its own log change the leader epoch, and so do not
// change while the machine exists.
func (x *Txns) lossesOf(n int32, log *slog.Logger) txn.Losses {
	own := x.image.Load().Recovered(controller.PartitionID(x.leadership.log.idOf(n)))
	return txn.Losses{
		FirstProducerID: own.FirstProducerID,
		HasGap:          own.Last().Loss.Partly,
		HasLost: func(epoch int32, topic string, partition int32) bool {
			img := x.image.Load()
			t := img.Topic(topic)
			return t != nil && img.HasLost(own, epoch, controller.PartitionID{Topic: t.ID, Partition: partition})
		},
		OnAbort: func(id string) {
			log.Warn("aborted an open transaction and fenced its producer, because one of its partitions or its coordinator may "+
				"have lost records; restart the producer", "transactional_id", id)
		},
	}
}

// endTxn writes a marker, unless the producer's state has changed since it was read.
func (s *Settler) endTxn(id partition.ID, topic string, x partition.ProducerState, v txn.Verdict) error {
	m := api.TxnMarker{ProducerID: x.ID, ProducerEpoch: x.Epoch, Commit: v.Fate == txn.Committed, CoordinatorEpoch: max(x.CoordinatorEpoch, 0)}
	done := make(chan protocol.Code, 2)
	if topic == offsetsTopic {
		unchanged := func() bool {
			producers, _ := s.cfg.Replicas.Producers(id) // there are none after an error
			same := slices.Contains(producers, x)
			if same { // the marker must be logged even if its replication times out
				done <- protocol.None
			}
			return same
		}
		s.groups.completeIf(unchanged, id.Partition, m, func(code protocol.Code) { done <- code })
	} else {
		control := record.ControlAbort
		if m.Commit {
			control = record.ControlCommit
		}
		var res partition.AppendResult
		s.cfg.Replicas.Append(id, &partition.AppendRequest{
			Version: 12, Acks: 1, Coordinator: true, Guard: partition.IfUnchanged(x),
			Records: record.Marker(control, m.ProducerID, m.ProducerEpoch, m.CoordinatorEpoch, s.cfg.Now().UnixMilli()),
		}, &res)
		done <- res.Code
	}
	if code := <-done; code != protocol.None {
		return fmt.Errorf("end the transaction of producer %d in %s-%d: %w", x.ID, topic, id.Partition, code)
	}
	log := s.cfg.Log.With("topic", topic, "partition", id.Partition, "first_offset", x.TxnFirst,
		"producer_id", x.ID, "transactional_id", v.TransactionalID)
	const readable = "; its records remain readable with read_uncommitted"
	switch {
	case v.Ambiguous:
		log.Warn("aborted a transaction from before the recovery, because its outcome is ambiguous: " +
			"the coordinator's log does not show which of the producer's transactions it is" + readable)
	case v.Fate == txn.Untracked:
		log.Warn("aborted a transaction from before the recovery, because no coordinator tracks it or knows its outcome" + readable)
	default:
		log.Info("completed a transaction from before the recovery as its coordinator had decided", "committed", m.Commit)
	}
	return nil
}
