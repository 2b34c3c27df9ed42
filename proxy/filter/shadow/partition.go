package shadow

import (
	"math"
	"time"

	"weir/internal/sys/buffer"
	"weir/protocol/messageset"
	"weir/protocol/record"
)

// place is a partition of the second cluster.
type place struct {
	topic     string
	partition int32
}

// partition has the records that wait for a partition of the second cluster, in the order in which
// the first cluster acknowledged them.
//
// The copier is an idempotent producer there. So the second cluster refuses records that are out of
// order, and ignores those that it already has.
type partition struct {
	place
	batches  []*batch
	bytes    int     // taken from the buffer
	inFlight int     // the first batches, which were sent
	leader   *broker // nil if it is unknown
	isListed bool    // in broker.ready or copier.lost

	producer     producer
	nextSequence int32
	// What the flight that lands has shown. Both are false otherwise.
	hasFailed, mustRenumber bool
}

// batch is a record batch that waits for the second cluster.
type batch struct {
	record.Batch
	memory *memory // of Batch
	since  time.Time
	isDone bool

	isNumbered bool // the batch has a producer and a sequence number
	producer   producer
	sequence   int32
}

// producer is the identity of an idempotent producer.
type producer struct {
	id    int64
	epoch int16
}

var noProducer = producer{-1, -1}

// memory has the copied records of a request. It takes room from the buffer as long as a batch is
// in use.
type memory struct {
	buffer *buffer.Buffer // nil until there is a copy
	size   int            // taken from the buffer
	users  int
}

// requestOverhead is what a request takes from the buffer in addition to its records.
const requestOverhead = 1 << 10

// maxSet limits the size of message sets, which clients before Kafka 0.11 send.
const maxSet = 64 << 20

// splitRecords finds the batches of a part. If there is memory, the records are in it and can be
// copied to the second cluster. What is malformed is left out, because the first cluster refuses
// it.
func (p *part) splitRecords(version int16, m *memory) {
	records := p.records
	p.records = nil
	if version < 3 && messageset.IsSet(records) {
		converted, refused := messageset.ToBatch(records, &record.Options{MaxMessageBytes: maxSet})
		if refused != nil {
			return
		}
		records = converted
	}
	for len(records) > 0 {
		b, rest, err := record.Next(records)
		if err != nil {
			return
		}
		records = rest
		p.count += int64(b.Count())
		p.isTransactional = b.Transactional()
		p.producerID = b.ProducerID()
		if m != nil {
			p.batches = append(p.batches, &batch{Batch: b, memory: m})
		}
	}
}

// number gives a batch the next sequence number of its partition. A batch that is sent again keeps
// its number.
func (q *partition) number(b *batch) {
	if b.isNumbered {
		return
	}
	b.isNumbered = true
	b.producer = q.producer
	b.sequence = q.nextSequence
	q.nextSequence = record.AddSequence(b.sequence, b.LastOffsetDelta()+1)
}

// renumber lets the partition begin again with sequence number 0. That needs a new epoch, or
// another producer.
func (q *partition) renumber(p producer) {
	q.producer = p
	q.nextSequence = 0
	for _, b := range q.batches {
		b.isNumbered = false
	}
}

// skip removes the first n batches, which are done.
func (q *partition) skip(n int) {
	clear(q.batches[:n])
	q.batches = q.batches[n:]
}

// nextEpoch returns the producer with its next epoch, or noProducer after the last one.
func (p producer) nextEpoch() producer {
	if p.epoch == math.MaxInt16 {
		return noProducer
	}
	return producer{p.id, p.epoch + 1}
}
