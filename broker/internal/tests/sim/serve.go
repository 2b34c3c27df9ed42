package sim

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/broker/internal/coordinator/txn"
	"weir/broker/internal/replication/partition"
	"weir/protocol"
	"weir/protocol/record"
)

// outcome is the answer of a coordinator.
type outcome struct {
	code protocol.Code
	resp any
}

// runGroupOp and runTxnOp run an operation of a coordinator. reply gets an outcome.
func (b *broker) runGroupOp(op coordinator.Operation[*group.Machine], reply func(any)) {
	b.coordinators.runUnlessStuck(func() {
		b.coordinators.groups.Do(0, op, func(r any, err error) { reply(outcome{codeOf(err), r}) })
	})
}

func (b *broker) runTxnOp(op coordinator.Operation[*txn.Machine], reply func(any)) {
	b.coordinators.runUnlessStuck(func() {
		b.coordinators.txns.Do(0, op, func(r any, err error) { reply(outcome{codeOf(err), r}) })
	})
}

// produceRequest is a Produce request with one batch for a partition of the data topic.
type produceRequest struct {
	n       int32
	records record.Batch
	txn     string // transactional id, or ""
}

// produce handles a Produce request. reply gets a protocol.Code.
func (b *broker) produce(q produceRequest, reply func(any)) {
	r := b.findReplica(dataTopic, q.n)
	if r == nil {
		reply(protocol.NotLeaderOrFollower)
		return
	}
	done := completer(func(c protocol.Code) { reply(c) })
	if q.txn == "" {
		r.appendAsLeader(&partition.Append{
			Records:       q.records,
			AppendRequest: &partition.AppendRequest{Acks: -1},
		}, done)
		return
	}
	r.verifyTxn(verification{
		txn:      q.txn,
		producer: q.records.ProducerID(),
		epoch:    q.records.ProducerEpoch(),
		seq:      q.records.BaseSequence(),
		topic:    dataTopic,
	},
		func(guard partition.Guard, code protocol.Code) {
			switch code {
			case protocol.None:
				r.appendAsLeader(&partition.Append{
					Records:       q.records,
					AppendRequest: &partition.AppendRequest{Acks: -1, Guard: guard},
				}, done)
			case protocol.NetworkException, protocol.CoordinatorLoadInProgress,
				protocol.CoordinatorNotAvailable, protocol.NotCoordinator:
				reply(protocol.NotEnoughReplicas)
			default:
				reply(code)
			}
		})
}

// verification asks whether a partition belongs to a transaction (KIP-890).
type verification struct {
	txn      string
	producer int64
	epoch    int16
	seq      int32
	topic    string
	left     int64 // milliseconds that are left for retries
}

// verifyTxn asks the transaction coordinator whether the partition belongs to the transaction, if
// the partition needs to know. With transaction version 2, the coordinator adds a missing
// partition.
func (r *replica) verifyTxn(v verification, done func(guard partition.Guard, code protocol.Code)) {
	add := r.b.w.Version >= 2
	if code, _ := r.partition.CheckAppend(1); code != protocol.None {
		done(partition.Guard{}, code)
		return
	}
	guard, code := r.partition.StartVerification(r.b.w.now, v.producer, v.epoch, v.seq, add)
	if code != protocol.None || !guard.Needed() {
		done(guard, code)
		return
	}
	q := kmsg.NewPtrAddPartitionsToTxnRequest()
	q.Version = 5
	q.Transactions = []kmsg.AddPartitionsToTxnRequestTransaction{{
		TransactionalID: v.txn,
		ProducerID:      v.producer,
		ProducerEpoch:   v.epoch,
		VerifyOnly:      !add,
		Topics: []kmsg.AddPartitionsToTxnRequestTransactionTopic{{
			Topic:      v.topic,
			Partitions: []int32{r.id.Partition},
		}},
	}}
	v.left = 100
	r.b.askCoordinator(q, &v, func(code protocol.Code) { done(guard, code) })
}

// askCoordinator sends a request to the transaction coordinator. While the previous transaction is
// still being completed, it tries again.
func (b *broker) askCoordinator(
	txnRequest *kmsg.AddPartitionsToTxnRequest, v *verification, done func(protocol.Code),
) {
	answered := func(a any) {
		o, ok := a.(outcome)
		code := protocol.NetworkException
		if ok {
			if code = o.code; code == protocol.None {
				added := o.resp.(*kmsg.AddPartitionsToTxnResponse).Transactions[0].Topics[0]
				code = protocol.Code(added.Partitions[0].ErrorCode)
			}
		}
		if code == protocol.ConcurrentTransactions && !txnRequest.Transactions[0].VerifyOnly && v.left > 0 {
			v.left -= 10
			b.schedule(10, func() { b.askCoordinator(txnRequest, v, done) })
			return
		}
		done(code)
	}
	ask := func(b *broker, reply func(any)) {
		b.runTxnOp(func(machine *txn.Machine, now int64, token coordinator.Token) coordinator.Effects {
			return machine.AddPartitionsToTxn(now, token, txnRequest)
		}, reply)
	}
	if partition := b.img.Topic(txnTopic).Partition(0); partition.Leader >= 0 && partition.Leader != b.id {
		b.callBroker(partition.Leader, request{
			mayArriveLate: func() bool { return b.w.Version >= 2 },
			handle:        ask,
		}, answered)
	} else {
		ask(b, answered)
	}
}

// commitInTxn handles a TxnOffsetCommit request. reply gets an outcome.
func (b *broker) commitInTxn(q *kmsg.TxnOffsetCommitRequest, reply func(any)) {
	r := b.findReplica(offsetsTopic, 0)
	if r == nil {
		reply(outcome{code: protocol.NotCoordinator})
		return
	}
	r.verifyTxn(verification{
		txn:      q.TransactionalID,
		producer: q.ProducerID,
		epoch:    q.ProducerEpoch,
		topic:    offsetsTopic,
	},
		func(guard partition.Guard, code protocol.Code) {
			if code != protocol.None {
				reply(outcome{code: codeOf(code)})
				return
			}
			b.runGroupOp(func(m *group.Machine, now int64, t coordinator.Token) coordinator.Effects {
				fx := m.TxnOffsetCommit(now, t, q)
				if fx.Producer == nil {
					return fx
				}
				if code := r.checkAppend(func() protocol.Code {
					return r.partition.CheckVerified(q.ProducerID, q.ProducerEpoch, guard)
				}); code != protocol.None {
					return coordinator.Effects{
						Replies: []coordinator.Reply{{To: t, Response: codeOf(code)}},
					}
				}
				return fx
			}, reply)
		})
}

func (r *replica) checkAppend(check func() protocol.Code) protocol.Code {
	if code, _ := r.partition.CheckAppend(1); code != protocol.None {
		return code
	}
	return check()
}

// writeMarkers handles a WriteTxnMarkers request. Markers that are not replicated in time get
// REQUEST_TIMED_OUT.
func (b *broker) writeMarkers(request *kmsg.WriteTxnMarkersRequest, reply func(any)) {
	resp := request.ResponseKind().(*kmsg.WriteTxnMarkersResponse)
	left := 1
	over := false
	finish := func() {
		if !over {
			over = true
			reply(resp)
		}
	}
	settle := func() {
		left--
		if left == 0 {
			finish()
		}
	}
	for i := range request.Markers {
		m := &request.Markers[i]
		marker := kmsg.WriteTxnMarkersResponseMarker{ProducerID: m.ProducerID}
		for _, topic := range m.Topics {
			parts := make([]kmsg.WriteTxnMarkersResponseMarkerTopicPartition, len(topic.Partitions))
			marker.Topics = append(marker.Topics,
				kmsg.WriteTxnMarkersResponseMarkerTopic{Topic: topic.Topic, Partitions: parts})
			for j, n := range topic.Partitions {
				parts[j].Partition = n
				parts[j].ErrorCode = int16(protocol.RequestTimedOut)
				left++
				b.writeMarker(topic.Topic, n, m, func(code protocol.Code) {
					if !over {
						parts[j].ErrorCode = int16(code)
						settle()
					}
				})
			}
		}
		resp.Markers = append(resp.Markers, marker)
	}
	b.schedule(maxAnswerMs/2, finish)
	settle()
}

// writeMarker appends one request. In the offsets topic the group coordinator appends it.
func (b *broker) writeMarker(
	topic string, n int32, request *kmsg.WriteTxnMarkersRequestMarker, done completer,
) {
	replica := b.findReplica(topic, n)
	switch {
	case replica == nil:
		done(protocol.UnknownTopicOrPartition)
		return
	case topic != offsetsTopic:
		replica.appendAsLeader(&partition.Append{
			Records: marker(request.Committed, request.ProducerID, request.ProducerEpoch,
				request.CoordinatorEpoch, b.w.now),
			AppendRequest: &partition.AppendRequest{
				Acks:        -1,
				Coordinator: true,
				TxnVersion:  request.TransactionVersion,
			},
		}, done)
		return
	}
	b.runGroupOp(func(_ *group.Machine, _ int64, token coordinator.Token) coordinator.Effects {
		code := replica.checkAppend(func() protocol.Code {
			return replica.partition.CheckMarker(request.ProducerID, request.ProducerEpoch, request.CoordinatorEpoch,
				request.TransactionVersion)
		})
		fx := coordinator.Effects{Replies: []coordinator.Reply{{To: token, Response: code}}}
		if code == protocol.None {
			fx.Producer = &coordinator.Producer{ID: request.ProducerID, Epoch: request.ProducerEpoch}
			fx.Marker = &coordinator.Marker{
				Commit:           request.Committed,
				CoordinatorEpoch: request.CoordinatorEpoch,
				Version:          request.TransactionVersion,
			}
		}
		return fx
	}, func(a any) {
		o := a.(outcome)
		code := o.code
		if code == protocol.None {
			code = o.resp.(protocol.Code)
		}
		if slices.Contains([]protocol.Code{protocol.CoordinatorNotAvailable,
			protocol.CoordinatorLoadInProgress, protocol.NotCoordinator}, code) {
			code = protocol.NotLeaderOrFollower
		}
		done(code)
	})
}

// fetched is the response to a consumer's fetch.
type fetched struct {
	code    protocol.Code
	batches []record.Batch
	aborted []record.AbortedTxn
}

// consume handles a consumer's fetch of committed records. reply gets a *fetched.
func (b *broker) consume(n int32, from int64, reply func(any)) {
	r := b.findReplica(dataTopic, n)
	if r == nil {
		reply(&fetched{code: protocol.NotLeaderOrFollower})
		return
	}
	request := partition.ReadRequest{
		Offset:           from,
		Isolation:        partition.ReadCommitted,
		LeaderEpoch:      -1,
		LastFetchedEpoch: -1,
		ReplicaID:        -1,
		ReplicaEpoch:     -1,
	}
	var plan partition.ReadPlan
	var effects partition.Effects
	r.partition.PlanRead(b.w.now, &request, &plan, &effects)
	a := &fetched{code: plan.Code}
	if plan.Code == protocol.None && plan.From < plan.Limit {
		a.batches = r.readBatches(plan.From, plan.Limit, int(b.w.randomBetween(1, 2000)))
		size := 0
		for _, batch := range a.batches {
			size += len(batch)
		}
		a.aborted, _ = r.log.Aborted(nil, plan.From, plan.Limit, size)
	}
	reply(a)
}
