package controller

import (
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// producerIDBlock is the number of producer ids that a broker gets at once (KIP-730).
const producerIDBlock = 1000

// A running producer keeps its id when its cluster is replaced, or another broker takes over the data.
// If that broker gives the id to a second producer, it drops the records of one as duplicates of the
// other. So no two clusters may share a counter:
//
//   - Ids come in ranges of branchProducerIDs. Kafka and earlier versions of Weir never leave the first.
//   - A new cluster begins in a random one of the next firstProducerRanges. That leaves as many again
//     below 2^53, where ids are exact in JavaScript.
//   - Whoever takes over data continues in the next range, because the old directory can be started again.
//   - Weir on Kafka's data uses the upper half of that range, and Kafka on an export the lower half.
//   - The first id within the half varies, because the same data can be taken over twice.
const (
	branchProducerIDs   = 1 << 32
	firstProducerRanges = 1 << 20
	producerIDHalf      = branchProducerIDs / 2
	producerIDStarts    = producerIDHalf / 2 / producerIDBlock // the last one leaves 2^30 ids
)

// firstProducerIDs returns the record with which a cluster leaves the first range for a random one.
func firstProducerIDs(in Input) *ProducerIDsRecord {
	ranges := int64(in.Rand.Uint64() % firstProducerRanges)
	return skipToNextRange(in.Image, ranges*branchProducerIDs+producerIDHalf, in.Rand.Uint64())
}

// separateProducerIDs returns a record after which no new producer id is one of the cluster whose
// records a branch or a follower gets. Outside the first range, the ids are already apart.
func separateProducerIDs(in Input) []Record {
	if in.Image.nextProducerID >= branchProducerIDs {
		return nil
	}
	return []Record{firstProducerIDs(in)}
}

// SkipProducerIDs returns a record after which no new producer id is one of a cluster that began at
// 0 and whose last id is not known.
func SkipProducerIDs() Record {
	return &ProducerIDsRecord{BrokerID: -1, BrokerEpoch: -1, NextProducerID: branchProducerIDs}
}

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
//
// Differs from Kafka:
//   - a new cluster's producer ids begin at a random number below 2^53. Kafka's begin at 0, so it can drop
//     records as duplicates if producers keep running while the cluster is replaced.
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
	} else if first == 0 && !c.cfg.Static.Bool("internal.producer.ids.from.zero") {
		first = firstProducerIDs(in).NextProducerID
	}
	if first > math.MaxInt64-producerIDBlock {
		r.ErrorCode = int16(protocol.UnknownServerError)
		return r, nil
	}
	r.ProducerIDStart, r.ProducerIDLen = first, producerIDBlock
	return r, []Record{&ProducerIDsRecord{q.BrokerID, q.BrokerEpoch, first + producerIDBlock}}
}
