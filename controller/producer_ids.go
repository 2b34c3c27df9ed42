package controller

import (
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// producerIDBlock is the number of producer ids that a broker gets at once (KIP-730).
const producerIDBlock = 1000

// A running producer keeps its id when another broker takes over the data. If that broker gives the
// id to a second producer, it drops the records of one as duplicates of the other. Whenever data
// moves between Kafka and Weir, the old directory can be started again, and so the two must not
// share a counter:
//
//   - Ids come in ranges of branchProducerIDs. Whoever takes over continues in the next range.
//   - Weir on Kafka's data uses the upper half of that range, and Kafka on an export the lower half.
//   - The first id within the half varies, because the same data can be taken over twice.
const (
	producerIDHalf   = branchProducerIDs / 2
	producerIDStarts = producerIDHalf / 2 / producerIDBlock // the last one leaves 2^30 ids
)

// ProducerIDsAfterKafka returns the record with which Weir continues Kafka's metadata m.
func ProducerIDsAfterKafka(m *Image, random uint64) *ProducerIDsRecord {
	return skipToNextRange(m, producerIDHalf, random)
}

// ProducerIDsForKafka returns the record with which Kafka continues Weir's metadata m. It depends
// only on m, so that nodes with the same metadata export the same record.
func ProducerIDsForKafka(m *Image) *ProducerIDsRecord {
	const spread = 0x9e3779b97f4a7c15 // so that close offsets give distant ids
	return skipToNextRange(m, 0, uint64(m.Offset)*spread>>32)
}

// ProducerIDsForSingleKafka is like ProducerIDsForKafka, for a cluster of one node.
func ProducerIDsForSingleKafka(m *Image, random uint64) *ProducerIDsRecord {
	return skipToNextRange(m, 0, random)
}

func skipToNextRange(m *Image, half int64, random uint64) *ProducerIDsRecord {
	first := (m.nextProducerID/branchProducerIDs+1)*branchProducerIDs + half
	first += int64(random%producerIDStarts) * producerIDBlock
	return &ProducerIDsRecord{BrokerID: -1, BrokerEpoch: -1, NextProducerID: first}
}

// allocateProducerIDs handles AllocateProducerIds. It never returns the same id twice.
func (c *Controller) allocateProducerIDs(
	in Input, q *kmsg.AllocateProducerIDsRequest,
) (kmsg.Response, []Record) {
	r := q.ResponseKind().(*kmsg.AllocateProducerIDsResponse)
	if _, code := in.Image.checkBrokerEpoch(q.BrokerID, q.BrokerEpoch); code != protocol.None {
		r.ErrorCode = int16(code)
		return r, nil
	}
	first := in.Image.nextProducerID
	if c.cfg.ContinuesKafka && first%branchProducerIDs < producerIDHalf {
		// Earlier versions of Weir continued Kafka's counter.
		first = ProducerIDsAfterKafka(in.Image, in.Rand.Uint64()).NextProducerID
	}
	if first > math.MaxInt64-producerIDBlock {
		r.ErrorCode = int16(protocol.UnknownServerError)
		return r, nil
	}
	r.ProducerIDStart, r.ProducerIDLen = first, producerIDBlock
	return r, []Record{&ProducerIDsRecord{q.BrokerID, q.BrokerEpoch, first + producerIDBlock}}
}
