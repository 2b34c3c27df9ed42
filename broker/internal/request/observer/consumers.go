package observer

import (
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/internal/report/findings"
	"weir/internal/sys/steady"
	"weir/protocol"
)

// OffsetsFetched records the response to an OffsetFetch that named its partitions.
func (o *Observer) OffsetsFetched(c *Conn, group string, topics []kmsg.OffsetFetchResponseGroupTopic) {
	if len(group) > findings.MaxName {
		return
	}
	group, who, now, img := strings.Clone(group), c.who.Load(), o.cfg.Now(), o.cfg.Image()
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, t := range topics {
		topic := img.Topic(t.Topic)
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 && topic.Partition(p.Partition) != nil {
				at := findings.Partition{Topic: topic.Name, Index: p.Partition}
				o.rules.NoteOffsetFetch(now, group, who.Client, who.serial, at, p.Offset)
			} else if code := protocol.Code(p.ErrorCode); code == protocol.UnstableOffsetCommit {
				o.rules.NoteRejection(now, findings.Rejection{Client: who.Client, Group: group, Code: code}, "")
			}
		}
	}
	o.wake()
}

// Committed records a stored offset.
func (o *Observer) Committed(group string, t *controller.Topic, index int32, offset int64) {
	_, end, _, ok := o.cfg.Replicas.Bounds(partition.ID{Topic: t.ID, Partition: index})
	if !ok {
		end = -1
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.rules.NoteCommit(o.cfg.Now(), group, findings.Partition{Topic: t.Name, Index: index}, offset, end)
}

// LookedUp records a partition of a ListOffsets request. latest is the result, or -1 if the client did
// not ask for the end. The observer keeps at.Topic.
func (o *Observer) LookedUp(c *Conn, at findings.Partition, latest int64) {
	who, now := c.who.Load(), o.cfg.Now()
	o.watchUntil[who.slot].Store(steady.Ms(now) + findings.WatchFor.Milliseconds())
	o.mu.Lock()
	defer o.mu.Unlock()
	o.rules.NoteLookup(now, findings.NewReader(who.Client, at), latest)
}

// topicKey is a topic as a Fetch names it.
type topicKey struct {
	name string
	id   protocol.UUID
}

// Fetched records the Fetch request of a consumer. mayRead checks its permission for a topic.
func (o *Observer) Fetched(c *Conn, now time.Time, q *kmsg.FetchRequest, mayRead func(topic string) bool) {
	if q.IsolationLevel == int8(partition.ReadCommitted) {
		o.noteCommittedReader(c, q, mayRead)
	}
	who := c.who.Load()
	if len(q.Topics) == 0 || steady.Ms(now) > o.watchUntil[who.slot].Load() {
		return
	}
	img := o.cfg.Image()
	o.mu.Lock()
	defer o.mu.Unlock()
	for i := range q.Topics {
		t := &q.Topics[i]
		name := nameOf(img, topicKey{t.Topic, t.TopicID})
		for j := range t.Partitions {
			p := &t.Partitions[j]
			o.rules.NoteFetch(now, findings.NewReader(who.Client, findings.Partition{Topic: name, Index: p.Partition}), p.FetchOffset)
		}
	}
}

func (o *Observer) noteCommittedReader(c *Conn, q *kmsg.FetchRequest, mayRead func(topic string) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range q.Topics {
		key := topicKey{q.Topics[i].Topic, q.Topics[i].TopicID}
		if _, ok := c.committed[key]; ok || len(c.committed) >= maxPerConn {
			continue
		}
		name := nameOf(o.cfg.Image(), key)
		if name == "" || !mayRead(name) {
			continue
		}
		if key.name != "" {
			key.name = name // not the request's memory
		}
		o.mu.Lock()
		if c.committed == nil {
			c.committed = map[topicKey]struct{}{}
		}
		c.committed[key], o.committedReaders[c] = struct{}{}, struct{}{}
		o.mu.Unlock()
		o.mayHaveTxns.Store(true)
		o.wake()
	}
}

// OutOfRange records that a consumer got OFFSET_OUT_OF_RANGE.
func (o *Observer) OutOfRange(c *Conn, id partition.ID, offset int64) {
	t := o.cfg.Image().TopicByID(id.Topic)
	_, _, expired, ok := o.cfg.Replicas.Bounds(id)
	if t == nil || !ok || !findings.IsLoss(offset, expired) {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	who := findings.NewReader(c.Client(), findings.Partition{Topic: t.Name, Index: id.Partition})
	o.rules.NoteLoss(o.cfg.Now(), who, offset, expired)
}

// Delivered records that a consumer gets records from an offset of a partition that ends at end. While
// the consumer advances, it neither allocates nor takes the observer's lock. The observer keeps topic.
func (o *Observer) Delivered(c *Conn, id partition.ID, topic string, offset, end int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	last, ok := c.delivered[id]
	if !ok && (c.delivered == nil || len(c.delivered) >= maxPerConn) {
		const keptRounds = 100 // a full map may have deleted topics
		if c.delivered != nil && o.rounds.Load()-c.deliveredSince < keptRounds {
			return
		}
		c.delivered, c.deliveredSince = map[partition.ID]delivery{}, o.rounds.Load()
	}
	if c.delivered[id] = (delivery{offset, end}); ok && offset > last.offset {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if !c.isClosed {
		o.consumers[c] = struct{}{}
	}
	who := findings.NewReader(c.Client(), findings.Partition{Topic: topic, Index: id.Partition})
	o.rules.NoteDelivery(o.cfg.Now(), who, offset, ok)
}
