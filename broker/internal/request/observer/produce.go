package observer

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/internal/report/findings"
	"weir/protocol/record"
)

// The limits of the sampling of keys, for each round.
const (
	samplesPerConn  = 64
	maxSamples      = 2048
	sampledBytes    = 2 << 20 // of all batches, as they are stored
	sampledRecords  = 256     // of each batch
	maxDecompressed = 4 << 20 // of each batch
	sampledValues   = 8 << 20 // of all decompressed records that are visited
)

const maxUses = 4096

// sampledBatch is a batch whose keys the next round reads from the log.
type sampledBatch struct {
	who        *identity
	id         partition.ID
	partitions int32
	offset     int64
	producer   int64
	size       int
}

// Produced records a successful append. It reads only the header of the first batch.
func (o *Observer) Produced(c *Conn, t *controller.Topic, index int32, offset int64, records []byte, txnID *string) {
	s := sampledBatch{c.who.Load(), partition.ID{Topic: t.ID, Partition: index}, int32(len(t.Partitions)), offset, -1, len(records)}
	c.mu.Lock()
	defer c.mu.Unlock()
	if b := record.Batch(records); len(b) >= record.HeaderSize && b.Magic() == 2 {
		if b.ProducerID() >= 0 {
			s.producer = b.ProducerID()
			o.countRecords(c, t.Name, b, txnID)
		} else if c.plainRecords < findings.FewRecords {
			c.plainRecords, c.plainTopic = c.plainRecords+int(b.Count()), t.Name
		}
	}
	if round := o.rounds.Load(); c.round != round {
		c.round, c.samples = round, 0
	}
	if c.samples >= samplesPerConn || s.partitions == 1 || s.size > sampledBytes {
		return
	}
	c.samples++
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.batches) < maxSamples {
		o.batches = append(o.batches, s)
	}
	o.wake()
}

// ProducedExpired records an append whose newest timestamp was already past the topic's retention.
func (o *Observer) ProducedExpired(c *Conn, topic string, newestMs int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.rules.NoteExpired(o.cfg.Now(), topic, c.Client(), time.UnixMilli(newestMs))
	o.wake()
}

// countRecords counts until the producer is known to have more than a few records. The caller holds c.mu.
func (o *Observer) countRecords(c *Conn, topic string, b record.Batch, txnID *string) {
	if b.Transactional() {
		o.mayHaveTxns.Store(true)
		o.wake()
	}
	id := b.ProducerID()
	isNew := !c.hasProducer || c.producer != id
	if isNew {
		c.producer, c.hasProducer, c.records = id, true, 0
	}
	if c.records >= findings.FewRecords {
		return
	}
	c.records += int(b.Count())
	o.mu.Lock()
	defer o.mu.Unlock()
	if isNew && txnID != nil && !o.rules.KnowsProducer(id, c.Client()) {
		o.rules.NoteProducer(id, findings.Producer{TransactionalID: strings.Clone(*txnID), Client: c.Client()})
	}
	o.addUse(findings.ProducerUse{
		ID: id, Client: c.Client(), Topic: topic, Records: int(b.Count()), AtLeast: int(b.LastSequence()) + 1,
	})
	o.wake()
}

// addUse queues a use for the next round. The caller holds o.mu.
func (o *Observer) addUse(u findings.ProducerUse) {
	was, ok := o.uses[u.ID]
	if ok || len(o.uses) < maxUses {
		u.Topic, u.Records, u.AtLeast = cmp.Or(was.Topic, u.Topic), was.Records+u.Records, max(was.AtLeast, u.AtLeast)
		o.uses[u.ID] = u
	}
}

// isHandWritten reports whether a client is one of the everyday commands or the console. A record that a
// person writes there is no reason to change an application's partitioner, which would move all its keys.
func isHandWritten(c findings.Client) bool {
	return c.IsWeir() && (c.ID == "weir" || c.ID == findings.ConsoleClientID)
}

// sampleKeys reads the keys of batches. Small batches come first, so that a bulk producer cannot use
// up the budget of the others.
func (o *Observer) sampleKeys(img *controller.Image, batches []sampledBatch) (all []findings.KeySample) {
	type writer struct {
		client     findings.Client
		topic      string
		partitions int32
	}
	indexes := map[writer]int{}
	slices.SortStableFunc(batches, func(a, b sampledBatch) int { return cmp.Compare(a.size>>12, b.size>>12) })
	stored, decompressed := sampledBytes, sampledValues
	for _, s := range batches {
		t := img.TopicByID(s.id.Topic)
		if stored -= s.size; stored < 0 || decompressed < 0 {
			break
		}
		if t == nil || isHandWritten(s.who.Client) {
			continue
		}
		o.cfg.Replicas.Peek(s.id, s.offset, 1, partition.ReadToEnd, func(b record.Batch) bool {
			if b.BaseOffset() != s.offset || b.ProducerID() != s.producer { // truncated or compacted
				return false
			}
			w := writer{s.who.Client, t.Name, s.partitions}
			i, ok := indexes[w]
			if !ok {
				i, indexes[w] = len(all), len(all)
				all = append(all, findings.KeySample{Topic: t.Name, Partitions: s.partitions, Client: s.who.Client})
			}
			n := 0
			err := record.RecordsWithin(b, maxDecompressed, func(r *record.Record) bool {
				if n++; n <= sampledRecords {
					all[i].Add(r.Key, s.id.Partition, r.Offset)
				}
				decompressed -= len(r.Key) + len(r.Value) + len(r.Headers) + 8
				return true
			})
			if err != nil {
				decompressed -= maxDecompressed
			}
			return false
		})
	}
	return slices.DeleteFunc(all, func(s findings.KeySample) bool { return s.IsEmpty() })
}
