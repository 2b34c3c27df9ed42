package sim

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"weir/protocol"
	"weir/protocol/record"
)

// value is the content of a record: the client that wrote it, the number of the client's
// transaction (0: none) and the number of the record.
type value struct{ client, txn, n int32 }

func (v value) String() string {
	return fmt.Sprintf("%d/%d/%d", v.client, v.txn, v.n)
}

func (v value) bytes() []byte {
	b := binary.BigEndian.AppendUint32(make([]byte, 0, 12), uint32(v.client))
	b = binary.BigEndian.AppendUint32(b, uint32(v.txn))
	return binary.BigEndian.AppendUint32(b, uint32(v.n))
}

// valueOf returns the zero value for a tombstone.
func valueOf(b []byte) value {
	if b == nil {
		return value{}
	}
	at := func(i int) int32 { return int32(binary.BigEndian.Uint32(b[i:])) }
	return value{at(0), at(4), at(8)}
}

// startClients starts all clients.
func (w *World) startClients() {
	for i := range int32(2) {
		w.startTask((&idempotent{w: w, id: i, seq: map[int32]int32{}}).run)
	}
	for i := range int32(4) {
		p := &transactional{
			w:      w,
			client: 10 + i,
			id:     fmt.Sprint("txn", i),
			group:  fmt.Sprint("group of txn", i),
		}
		w.checker.groups[p.client] = &offset{group: p.group}
		w.startTask(p.run)
	}
	if w.Compaction {
		w.startTask((&idempotent{w: w, id: deleter, seq: map[int32]int32{}}).run)
		w.startTask((&transactional{w: w, client: updater, id: "updater", group: "updater"}).run)
	}
	for n := range int32(w.Partitions) {
		w.startTask((&reader{w: w, n: n}).run)
	}
	w.startTask((&committer{w: w, group: "g"}).run)
}

// leaderOf asks random brokers for the leader of a partition until a broker knows it. It ignores
// metadata with an older leader epoch than it has seen before (KIP-320).
func (t *task) leaderOf(topic string, n int32) int32 {
	for {
		b := t.w.anyBroker()
		at := topicPartition{topic, n}
		if p := b.img.Topic(topic).Partition(n); b.up && b.coordinators != nil && p != nil &&
			p.Leader > 0 && p.LeaderEpoch >= t.epochs[at] {
			t.epochs[at] = p.LeaderEpoch
			return p.Leader
		}
		t.wait(10)
	}
}

type topicPartition struct {
	topic string
	n     int32
}

// The clients whose records have keys.
const (
	deleter = 2  // writes new keys, and deletes them a few records later
	updater = 20 // overwrites a few keys in transactions
)

// newBatch returns a batch of one record.
func (w *World) newBatch(v value, producer int64, epoch int16, seq int32) record.Batch {
	b := record.Builder{
		LeaderEpoch:   -1,
		HasProducer:   true,
		ProducerID:    producer,
		ProducerEpoch: epoch,
		BaseSequence:  seq,
		Transactional: v.txn > 0,
	}
	switch {
	case v.client == updater:
		b.Add(w.now, fmt.Append(nil, "updated ", v.txn%2), v.bytes())
	case v.client == deleter && seq%2 == 0:
		b.Add(w.now, fmt.Append(nil, "deleted ", seq), v.bytes())
	case v.client == deleter:
		b.Add(w.now, fmt.Append(nil, "deleted ", seq-5), nil)
	default:
		b.Add(w.now, nil, v.bytes())
	}
	return b.Bytes()
}

// idempotent is a producer with acks=all and without transactions. It sends each record until the
// record is acknowledged.
type idempotent struct {
	w   *World
	id  int32
	seq map[int32]int32 // next sequence number by partition
	n   int32
}

func (p *idempotent) run(t *task) {
	w := p.w
	for !w.ending {
		t.wait(w.randomBetween(0, 20))
		n := w.rng.Int32N(int32(w.Partitions))
		v := value{client: p.id, n: p.n}
		p.n++
		if code := t.produce(produceRequest{
			n:       n,
			records: w.newBatch(v, 1<<40+int64(p.id), 0, p.seq[n]),
		}, math.MaxInt); code != protocol.None {
			w.fail("record %s: Produce failed with %v", v, code)
			w.checker.suspect = w.partitions[n]
			return
		}
		if p.id != deleter {
			w.checker.acked = append(w.checker.acked, placed{n, v})
		}
		p.seq[n]++
	}
}

// produce sends a batch until the result is final. After the given number of tries it returns
// REQUEST_TIMED_OUT.
func (t *task) produce(q produceRequest, tries int) protocol.Code {
	for ; tries > 0; tries-- {
		to := t.leaderOf(dataTopic, q.n)
		t.isImpatient = tries == 1
		q.records = append(record.Batch(nil), q.records...) // the leader changes the batch
		epoch := int32(-1)                                  // the leader epoch that the broker knows
		switch code, ok := t.call(to, func(b *broker, reply func(any)) {
			if p := b.img.Topic(dataTopic).Partition(q.n); p != nil {
				epoch = p.LeaderEpoch
			}
			b.produce(q, reply)
		}).(protocol.Code); {
		case !ok:
			t.w.note("record %v to broker %d, partition %d: no answer", q.lastValue(), to, q.n)
			t.wait(10)
		case code == protocol.NotLeaderOrFollower, code == protocol.NotEnoughReplicas,
			code == protocol.NotEnoughReplicasAfterAppend, code == protocol.KafkaStorageError,
			code == protocol.ConcurrentTransactions:
			t.wait(10)
		case code == protocol.OutOfOrderSequenceNumber && epoch < t.ackedIn[q.n]:
			// Produce has no leader epoch, so old metadata can lead to a former leader that does not know
			// of its successor. It rightly rejects the batch, because it lacks the previous one.
			t.wait(10)
		default:
			if code == protocol.None {
				t.ackedIn[q.n] = epoch
			}
			t.w.note("record %v to broker %d, partition %d: %v", q.lastValue(), to, q.n, code)
			return code
		}
	}
	return protocol.RequestTimedOut
}

// lastValue returns the value in the last record of the batch.
func (q *produceRequest) lastValue() (v value) {
	_ = record.Records(q.records, func(x *record.Record) bool { v = valueOf(x.Value); return true })
	return v
}

// reader is a consumer that reads the committed records of a partition, from the leader or from
// another replica.
type reader struct {
	w          *World
	n          int32
	nextOffset int64
	got        visible
}

func (r *reader) run(t *task) {
	w := r.w
	w.checker.readers = append(w.checker.readers, r)
	for !w.ending {
		t.wait(w.randomBetween(20, 100))
		to := t.leaderOf(dataTopic, r.n)
		if w.chance(300) {
			to = w.anyBroker().id
		}
		a, ok := t.call(to, func(b *broker, reply func(any)) {
			b.consume(r.n, r.nextOffset, reply)
		}).(*fetched)
		if ok && a.code == protocol.None {
			r.addRecords(a)
		}
	}
}

// addRecords keeps the records of a response, except those of aborted transactions. Clients filter
// in the same way.
func (r *reader) addRecords(a *fetched) {
	slices.SortFunc(a.aborted, func(x, y record.AbortedTxn) int {
		return cmp.Compare(x.FirstOffset, y.FirstOffset)
	})
	aborted := map[int64]bool{} // producers whose current transaction was aborted
	for _, b := range a.batches {
		for len(a.aborted) > 0 && a.aborted[0].FirstOffset <= b.LastOffset() {
			aborted[a.aborted[0].ProducerID] = true
			a.aborted = a.aborted[1:]
		}
		r.nextOffset = b.NextOffset()
		switch {
		case b.Control():
			delete(aborted, b.ProducerID())
		case !b.Transactional() || !aborted[b.ProducerID()]:
			_ = r.got.add(b)
		}
	}
}
