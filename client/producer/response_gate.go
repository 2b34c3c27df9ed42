package producer

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// responseGate is a hook that delays Produce responses until the last record of an attempt is in its
// partition's buffer. Manual flushing does not ensure that: the goroutine that kgo has started for the
// previous flush can outlive it, and then sends records as soon as they are buffered.
type responseGate struct{ last atomic.Pointer[awaitedRecord] }

type awaitedRecord struct {
	record *kgo.Record
	passed <-chan struct{}
	pass   func()
}

// closeUntil delays responses until a record is buffered or has failed, or the context ends.
func (g *responseGate) closeUntil(ctx context.Context, last *kgo.Record) {
	ctx, pass := context.WithCancel(ctx)
	g.last.Store(&awaitedRecord{record: last, passed: ctx.Done(), pass: pass})
}

func (g *responseGate) note(r *kgo.Record) {
	if last := g.last.Load(); last.record == r {
		last.pass()
	}
}

// OnProduceRecordPartitioned implements kgo.HookProduceRecordPartitioned.
func (g *responseGate) OnProduceRecordPartitioned(r *kgo.Record, _ int32) { g.note(r) }

// OnBrokerRead implements kgo.HookBrokerRead.
func (g *responseGate) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if last := g.last.Load(); last != nil && key == kmsg.Produce.Int16() {
		<-last.passed
	}
}
