package differential

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type producerState struct {
	name      any // the transactional id, or nil
	id        int64
	epoch     int16
	isV2      bool // uses the transactions of KIP-890
	sequences map[topicPartition]int32
	sent      []fields // earlier Produce requests, for retries
}

func (e *episode) setUpProducers() {
	for i := range e.transactional {
		e.transactional[i] = producerState{name: fmt.Sprint(e.prefix, "x", i), id: -1, epoch: -1}
		e.idempotent[i] = producerState{id: -1, epoch: -1}
	}
}

// nextBatch returns a producer's next batch for a partition. Occasionally it is out of sequence.
func (e *episode) nextBatch(p *producerState, at topicPartition) batch {
	const gzipCodec, transactional = 0x01, 0x10
	b := batch{producer: p.id, epoch: -1, sequence: -1, leaderEpoch: -1}
	if p.id >= 0 {
		b.epoch, b.sequence = e.epochOf(p), mostly(e, p.sequences[at], p.sequences[at]+2, 0)
		if at.ends[at.index] == 0 { // another first sequence number is a documented difference
			b.sequence = 0
		}
	}
	hasKeys, value := !e.oneIn(8), make([]byte, pick(e, 0, 5, 5, 100))
	for i := range pick(e, 1, 1, 2, 5) {
		timestamp := baseMs - mostly(e, e.Int64N(40), 40_000_000)
		if i == 0 {
			b.first = timestamp
		}
		r := record{value: value, time: timestamp - b.first}
		if hasKeys {
			r.key = []byte{byte('a' + e.IntN(5))}
		}
		b.records = append(b.records, r)
	}
	if e.oneIn(4) {
		b.attributes, b.rawRecords = gzipCodec, gzipped(b.encodeRecords())
	}
	if p.name != nil {
		b.attributes |= transactional
	}
	return b
}

func (e *episode) initProducer(p *producerState) {
	m := fields{"TransactionalID": p.name, "TransactionTimeoutMillis": mostly(e, longTimeoutMs, 0, longTimeoutMs+1)}
	if p.id >= 0 && e.oneIn(2) {
		m["ProducerID"], m["ProducerEpoch"] = p.id, e.epochOf(p)
	}
	for range 2 { // the first request may only abort an open transaction
		r := e.send(kmsg.InitProducerID, m).(*kmsg.InitProducerIDResponse)
		if e.awaitMarkers(p); r.ErrorCode == 0 {
			p.id, p.epoch, p.isV2, p.sequences = r.ProducerID, r.ProducerEpoch, e.oneIn(2), map[topicPartition]int32{}
			return
		}
	}
}

// epochOf returns a producer's epoch, or occasionally the previous one.
func (e *episode) epochOf(p *producerState) int16 {
	return mostly(e, p.epoch, max(p.epoch-1, 0), p.epoch)
}

func (e *episode) produce() {
	p := pick(e, &e.idempotent[0], &e.idempotent[1], &producerState{id: -1, epoch: -1, sequences: map[topicPartition]int32{}})
	if p.sequences == nil || p.id >= 0 && e.oneIn(40) {
		e.initProducer(p)
		return
	}
	if p.id >= 0 && e.oneIn(25) { // KIP-360
		p.epoch++
		clear(p.sequences)
	}
	e.write(p, e.version(kmsg.Produce, 3, newest))
}

func (e *episode) write(p *producerState, version int16) {
	batches := map[topicPartition]batch{}
	m := fields{"TransactionID": p.name, "Acks": pick(e, -1, -1, 1), "Topics": e.somePartitions(func(at topicPartition) fields {
		b := e.nextBatch(p, at)
		if p.name != nil && !p.isV2 && !e.oneIn(10) {
			e.sendAs(kmsg.AddPartitionsToTxn, e.version(kmsg.AddPartitionsToTxn, 0, 3),
				e.inTxn(p, fields{"Topics": mostly(e, []fields{at.with([]int32{at.index})}, e.somePartitions(nil))}))
		}
		batches[at] = b
		return fields{"Records": b}
	})}
	for _, t := range e.sendAs(kmsg.Produce, version, m).(*kmsg.ProduceResponse).Topics {
		for _, r := range t.Partitions {
			if at := (topicPartition{e.findTopic(t.Topic, t.TopicID), r.Partition}); r.ErrorCode == 0 {
				n := len(batches[at].records)
				p.sequences[at], at.ends[at.index] = batches[at].sequence+int32(n), max(at.ends[at.index], r.BaseOffset+int64(n))
			}
		}
	}
	if p.sent = append(p.sent, m); e.oneIn(8) { // a retry
		e.sendAs(kmsg.Produce, version, p.sent[max(0, len(p.sent)-pick(e, 1, 1, 2, 8))])
	}
}
