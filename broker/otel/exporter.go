package otel

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"time"

	"weir/internal/text/weburl"
)

// Exporter sends spans in the background. A nil Exporter creates no spans. It is safe for
// concurrent use.
type Exporter struct {
	settings
	log      *slog.Logger
	queue    chan *Span
	exported atomic.Int64
	dropped  atomic.Int64
	failing  bool // the collector did not accept the latest spans, and this was logged

	stopping context.Context // done when Close was called
	stop     context.CancelFunc
	abort    context.CancelFunc // cancels a message that is being sent
	ended    chan struct{}
}

// closeWait is how long Close waits for the collector.
const closeWait = 2 * time.Second

// New returns an Exporter, or nil if the environment does not enable spans. It logs invalid
// variables, but they never prevent a broker from starting. version is the version of the program.
func New(environ []string, version string, log *slog.Logger) *Exporter {
	s, warnings, err := readSettings(environ)
	for _, w := range warnings {
		log.Warn("ignoring an OpenTelemetry environment variable", "error", w.Error())
	}
	if err != nil {
		log.Warn("span export is disabled", "error", err.Error())
	}
	if s == nil || err != nil {
		return nil
	}
	s.addAttribute("service.version", version)
	s.addAttribute("service.instance.id", strconv.FormatUint(rand.Uint64(), 16))
	e := &Exporter{
		settings: *s,
		log:      log,
		queue:    make(chan *Span, s.queueSize),
		ended:    make(chan struct{}),
	}
	e.stopping, e.stop = context.WithCancel(context.Background())
	ctx, cancel := context.WithCancel(context.Background())
	e.abort = cancel
	log.Info("exporting request spans", "url", weburl.Redact(s.url.String()))
	go e.sendQueued(ctx)
	return e
}

// Counts returns the number of spans that the collector has accepted, and the number of lost spans.
func (e *Exporter) Counts() (exported, dropped int64) { return e.exported.Load(), e.dropped.Load() }

// Close sends the spans in the queue and stops the Exporter. Spans that the collector does not
// accept at once are lost.
func (e *Exporter) Close() {
	if e == nil {
		return
	}
	e.stop()
	select {
	case <-e.ended:
	case <-time.After(e.closeWait):
		e.abort()
		<-e.ended
	}
}

// sendQueued sends spans until the Exporter is closed and the queue is empty.
func (e *Exporter) sendQueued(ctx context.Context) {
	defer close(e.ended)
	client := e.newClient()
	defer client.CloseIdleConnections()
	var batch []*Span
	for {
		if batch = e.nextBatch(batch[:0]); len(batch) == 0 {
			return
		}
		e.sendWithRetries(ctx, client, batch)
		clear(batch)
	}
}

// nextBatch waits until there are enough spans for a message, or until the first span has waited
// for the maximum delay. If it returns no spans, the Exporter is closed.
func (e *Exporter) nextBatch(batch []*Span) []*Span {
	var late <-chan time.Time
	for len(batch) < e.batchSize {
		select {
		case s := <-e.queue:
			if batch = append(batch, s); len(batch) == 1 {
				late = time.After(e.maxDelay)
			}
		case <-late:
			return batch
		case <-e.stopping.Done():
			if len(e.queue) == 0 {
				return batch
			}
		}
	}
	return batch
}
