package coordinators

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/txn"
	"weir/broker/internal/request/api"
	"weir/protocol"
)

// verification is a request to a transaction coordinator that asks whether a partition is part of a
// transaction.
type verification struct {
	txns          *Txns
	request       *kmsg.AddPartitionsToTxnRequest
	partition     int32 // of __transaction_state
	add           bool
	numPartitions int
	answered      func(codes []protocol.Code)
	pause         time.Duration // before the next try
	pausesLeft    time.Duration // of the time for all pauses
}

// firstRetry is the pause before the first retry. In most cases, the markers of the previous
// transaction are written within this time. Kafka needs a request to write markers, so there every
// pause is add.partitions.to.txn.retry.backoff.ms.
const firstRetry = time.Millisecond

// VerifyPartitions implements api.TxnVerifier. A partition cannot be added while the previous
// transaction is being completed. A client starts its next transaction as soon as it knows the
// outcome of the previous one. So VerifyPartitions tries again for
// add.partitions.to.txn.retry.backoff.max.ms.
func (x *Txns) VerifyPartitions(q *api.TxnPartitions, answered func(codes []protocol.Code)) {
	t := kmsg.NewAddPartitionsToTxnRequestTransaction()
	t.TransactionalID = q.TransactionalID
	t.ProducerID = q.ProducerID
	t.ProducerEpoch = q.ProducerEpoch
	t.VerifyOnly = !q.Add
	for _, partition := range q.Partitions {
		if n := len(t.Topics); n == 0 || t.Topics[n-1].Topic != partition.Topic {
			t.Topics = append(t.Topics, kmsg.AddPartitionsToTxnRequestTransactionTopic{Topic: partition.Topic})
		}
		topic := &t.Topics[len(t.Topics)-1]
		topic.Partitions = append(topic.Partitions, partition.Partition)
	}
	v := &verification{
		txns:          x,
		partition:     x.api.TxnPartition(q.TransactionalID),
		add:           q.Add,
		numPartitions: len(q.Partitions),
		answered:      answered,
		request:       kmsg.NewPtrAddPartitionsToTxnRequest(),
		pause: min(firstRetry,
			x.retryPause),
		pausesLeft: x.retryTimeout,
	}
	v.request.Version = v.request.MaxVersion()
	v.request.Transactions = append(v.request.Transactions, t)
	v.send()
}

func (v *verification) send() {
	x := v.txns
	if node, _ := x.Leader(txnTopic, v.partition); node >= 0 && node != x.leadership.nodeID {
		go func() { // it ends when the pool is closed
			resp, err := x.verifications.Request(context.Background(), node, v.request)
			if err != nil {
				x.api.Log.Debug("a transaction coordinator did not respond", "broker", node,
					"error", err.Error())
				v.answerAll(protocol.NetworkException)
				return
			}
			v.handleResponse(resp, nil)
		}()
		return
	}
	op := func(m *txn.Machine, now int64, t coordinator.Token) coordinator.Effects {
		return m.AddPartitionsToTxn(now, t, v.request)
	}
	x.Do(v.partition, op, v.handleResponse)
}

// handleResponse handles the response of a coordinator, on this broker or another.
func (v *verification) handleResponse(response any, err error) {
	resp, ok := response.(*kmsg.AddPartitionsToTxnResponse)
	switch {
	case err != nil || !ok:
		v.answerAll(v.txns.api.CoordinatorCode(err))
		return
	case resp.ErrorCode != 0:
		v.answerAll(protocol.Code(resp.ErrorCode))
		return
	}
	codes := make([]protocol.Code, 0, v.numPartitions)
	for i := range resp.Transactions {
		for _, t := range resp.Transactions[i].Topics {
			for _, p := range t.Partitions {
				codes = append(codes, protocol.Code(p.ErrorCode))
			}
		}
	}
	if v.add && v.pausesLeft > 0 && slices.Contains(codes, protocol.ConcurrentTransactions) {
		pause := v.pause
		v.pausesLeft -= pause
		v.pause = min(2*pause, v.txns.retryPause)
		time.AfterFunc(pause, v.send) // v belongs to the timer now
		return
	}
	v.answered(codes)
}

// answerAll returns the same code for all partitions.
func (v *verification) answerAll(code protocol.Code) {
	v.answered(slices.Repeat([]protocol.Code{code}, v.numPartitions))
}
