package branch

import (
	"context"
	"time"

	"weir/broker/internal/remote/source"
	"weir/protocol"
)

// goneCheck finds out whether the source has deleted a topic. A broker that has just started does
// not know all topics, so the topic must be unknown for some time. A broker without a controller
// can lag for much longer, so all brokers must then confirm it.
type goneCheck struct{ since time.Time }

const goneAfter = 2 * time.Second

// meansGone reports whether a broker returns this code for a topic that was deleted.
func meansGone(code protocol.Code) bool {
	return code == protocol.UnknownTopicOrPartition || code == protocol.UnknownTopicID ||
		code == protocol.InconsistentTopicID
}

// check looks at the newest metadata of the topic.
func (g *goneCheck) check(ctx context.Context, p *part) bool {
	if !p.isGone() {
		g.since = time.Time{}
		return false
	}
	if g.since.IsZero() {
		g.since = time.Now()
	}
	return time.Since(g.since) >= goneAfter &&
		p.branch.cfg.Source.ConfirmGone(ctx, p.topic.name, p.isMissingFrom)
}

// isGone reports whether the partition is missing from the newest metadata of the source.
func (p *part) isGone() bool { return p.isMissingFrom(p.branch.cfg.Source.Topic(p.topic.name)) }

// isMissingFrom reports whether a topic, which may be nil, has no such partition, or another one.
// Without ids, a topic that was created again has a lower leader epoch.
func (p *part) isMissingFrom(t *source.Topic) bool {
	if t == nil || int(p.number) >= len(t.Partitions) {
		return true
	}
	if p.topic.id != (protocol.UUID{}) {
		return t.ID != p.topic.id
	}
	l := t.Partitions[p.number]
	return l.Epoch >= 0 && l.Epoch < p.epoch
}

// loseTopic notes that the source no longer has a topic. What is in the cache stays readable.
func (b *Branch) loseTopic(t *topic) {
	if !t.isGone.CompareAndSwap(false, true) {
		return
	}
	b.log.Error("a topic was deleted in the source cluster; the branch keeps its cached records", "topic",
		t.name)
	for _, p := range t.parts {
		p.setSourceStart(p.end)
	}
}
