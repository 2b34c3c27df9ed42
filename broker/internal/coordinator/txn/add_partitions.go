package txn

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/protocol"
)

// AddPartitionsToTxn adds partitions to transactions, or verifies that they are in them. Up to
// version 3 the request comes from a client and has one transaction. Later versions come from
// brokers, and the caller must remove the transactional ids of other machines. The caller must also
// check that the partitions exist and that the client may write to them.
func (m *Machine) AddPartitionsToTxn(
	now int64, to coordinator.Token, r *kmsg.AddPartitionsToTxnRequest,
) coordinator.Effects {
	step := m.startStep(now)
	resp := r.ResponseKind().(*kmsg.AddPartitionsToTxnResponse)
	if r.Version < 4 {
		m.clearWanted()
		for i := range r.Topics {
			m.addWanted(r.Topics[i].Topic, r.Topics[i].Partitions...)
		}
		code := step.addPartitions(r.TransactionalID, producer{r.ProducerID, r.ProducerEpoch}, 0)
		if r.Version < 2 && code == protocol.ProducerFenced {
			code = protocol.InvalidProducerEpoch
		}
		resp.Topics = make([]kmsg.AddPartitionsToTxnResponseTopic, len(r.Topics))
		for i := range r.Topics {
			resp.Topics[i].Topic = r.Topics[i].Topic
			resp.Topics[i].Partitions = make([]kmsg.AddPartitionsToTxnResponseTopicPartition,
				len(r.Topics[i].Partitions))
			for j, p := range r.Topics[i].Partitions {
				resp.Topics[i].Partitions[j].Partition = p
				resp.Topics[i].Partitions[j].ErrorCode = int16(code)
			}
		}
		step.reply(to, resp)
		return step.effects
	}
	resp.Transactions = make([]kmsg.AddPartitionsToTxnResponseTransaction, len(r.Transactions))
	for i := range r.Transactions {
		step.addFromBroker(r.Transactions, i, &resp.Transactions[i])
	}
	step.reply(to, resp)
	return step.effects
}

// addFromBroker handles the i-th transaction of a request from a broker.
func (s *step) addFromBroker(
	all []kmsg.AddPartitionsToTxnRequestTransaction, i int,
	out *kmsg.AddPartitionsToTxnResponseTransaction,
) {
	x := &all[i]
	who := producer{x.ProducerID, x.ProducerEpoch}
	out.TransactionalID = x.TransactionalID
	wrote := func(transaction kmsg.AddPartitionsToTxnRequestTransaction) bool {
		return transaction.TransactionalID == x.TransactionalID && !transaction.VerifyOnly
	}
	var code protocol.Code
	verify := func(partition) protocol.Code { return code }
	switch {
	// An operation does not see its own writes, so a second change would undo the first.
	case slices.ContainsFunc(all[:i], wrote):
		code = protocol.InvalidRequest
	case x.VerifyOnly:
		var t *txn
		if t, code = s.verifyProducer(x.TransactionalID, who); code == protocol.None {
			verify = func(p partition) protocol.Code {
				if t.hasPartition(p) {
					return protocol.None
				}
				return protocol.TransactionAbortable
			}
		}
	default:
		s.machine.clearWanted()
		for i := range x.Topics {
			s.machine.addWanted(x.Topics[i].Topic, x.Topics[i].Partitions...)
		}
		code = s.addPartitions(x.TransactionalID, who, 2)
	}
	out.Topics = make([]kmsg.AddPartitionsToTxnResponseTransactionTopic, len(x.Topics))
	for i := range x.Topics {
		t := &out.Topics[i]
		t.Topic = x.Topics[i].Topic
		t.Partitions = make([]kmsg.AddPartitionsToTxnResponseTransactionTopicPartition,
			len(x.Topics[i].Partitions))
		for j, p := range x.Topics[i].Partitions {
			t.Partitions[j].Partition, t.Partitions[j].ErrorCode = p, int16(verify(partition{
				t.Topic, p,
			}))
		}
	}
}

// AddOffsetsToTxn adds the partition of __consumer_offsets that stores the group to a transaction.
func (m *Machine) AddOffsetsToTxn(
	now int64, to coordinator.Token, r *kmsg.AddOffsetsToTxnRequest, offsets int32,
) coordinator.Effects {
	s := m.startStep(now)
	m.clearWanted()
	m.addWanted(offsetsTopic, offsets)
	code := s.addPartitions(r.TransactionalID, producer{r.ProducerID, r.ProducerEpoch}, 0)
	if r.Version < 2 && code == protocol.ProducerFenced {
		code = protocol.InvalidProducerEpoch
	}
	resp := r.ResponseKind().(*kmsg.AddOffsetsToTxnResponse)
	resp.ErrorCode = int16(code)
	s.reply(to, resp)
	return s.effects
}

// offsetsTopic stores the offsets of groups.
const offsetsTopic = "__consumer_offsets"

// producer is the producer id and epoch of a request.
type producer struct {
	id    int64
	epoch int16
}

// clearWanted clears the list of partitions that a request wants to add. The method want adds to
// it.
func (m *Machine) clearWanted() {
	if cap(m.wanted) > maxScratch {
		m.wanted = nil
	}
	m.wanted = m.wanted[:0]
}

func (m *Machine) addWanted(topic string, partitions ...int32) {
	for _, n := range partitions {
		m.wanted = append(m.wanted, partition{topic, n})
	}
}

// addPartitions adds the wanted partitions to the transaction of a producer, and begins the
// transaction if there is none. The argument client is the transaction.version that the producer
// uses.
func (s *step) addPartitions(id string, p producer, client int16) protocol.Code {
	t := s.machine.knownTxn(id)
	switch {
	case id == "":
		return protocol.InvalidRequest
	case t == nil:
		return protocol.InvalidProducerIDMapping
	// This holds for any producer: the transaction that ends is an earlier one.
	case t.state.isPreparing():
		return protocol.ConcurrentTransactions
	case t.producerID != p.id:
		return protocol.InvalidProducerIDMapping
	case t.epoch != p.epoch, s.machine.isIncomplete(t): // a new record would hide the loss
		return protocol.ProducerFenced
	}
	parts := s.machine.mergeWanted(t)
	if t.state == ongoing && len(parts) == len(t.partitions) {
		return protocol.None
	}
	c := t.startChange(s.now, ongoing)
	if t.state != ongoing {
		c.startedAt = s.now
	}
	c.partitions, c.clientVersion = parts, client
	if s.tooLarge(t, &c.value) {
		return protocol.UnknownServerError
	}
	s.writeChange(t, &c)
	return protocol.None
}

// mergeWanted returns the partitions of t together with the wanted ones, sorted. The result is
// valid until the next call of merge or Replay.
func (m *Machine) mergeWanted(t *txn) []partition {
	m.wanted = append(m.wanted, t.partitions...)
	slices.SortFunc(m.wanted, partition.compare)
	m.wanted = slices.Compact(m.wanted)
	return m.wanted
}

// tooLarge reports whether a transaction has too many partitions for a record. It leaves room for
// the record that ends the transaction, which is some bytes larger. Kafka returns the same code
// when a record exceeds max.message.bytes of the topic.
func (s *step) tooLarge(t *txn, v *value) bool {
	if s.machine.cfg.MaxRecordBytes <= 0 {
		return false
	}
	from := len(s.buf)
	s.buf = appendValue(s.buf, v, 1)
	size := len(s.buf) - from + len(t.id) + endBytes
	s.buf = s.buf[:from]
	return size > s.machine.cfg.MaxRecordBytes
}

// endBytes is an upper bound of the size of a key without its id, and of the fields that only the
// last record of a transaction has.
const endBytes = 64

// verifyProducer reports whether a producer may continue its transaction. It keeps out late records
// of earlier transactions.
func (s *step) verifyProducer(id string, p producer) (*txn, protocol.Code) {
	t := s.machine.knownTxn(id)
	switch {
	case id == "":
		return nil, protocol.InvalidRequest
	case t == nil || t.producerID != p.id:
		return nil, protocol.InvalidProducerIDMapping
	case t.epoch != p.epoch:
		return nil, protocol.ProducerFenced
	case t.state.isPreparing():
		return nil, protocol.ConcurrentTransactions
	}
	return t, protocol.None
}
