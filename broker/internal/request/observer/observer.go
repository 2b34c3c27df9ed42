package observer

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/config"
	"weir/controller"
	"weir/internal/net/handshake"
	"weir/internal/report/findings"
	"weir/protocol/record"
)

// Config has the settings and dependencies of an Observer.
type Config struct {
	NodeID   int32
	Settings *config.Static
	Image    func() *controller.Image
	Replicas Replicas
	// Groups returns the groups with members that this broker coordinates. complete is false if some
	// are missing.
	Groups func(ctx context.Context) (all []findings.Group, complete bool)
	// Connected returns a function that reports whether a member has an open connection now.
	Connected func() func(group, member string) bool
	// TransactionalIDs maps the producers that this broker coordinates to their transactional ids.
	TransactionalIDs func(ctx context.Context, producers []int64) map[int64]string
	// Call sends a request to another broker, which passes it to Respond.
	Call func(ctx context.Context, broker int32, q *Request, resp *Response) error
	Now  func() time.Time
	Log  *slog.Logger
	// PollTimedOut, if set, learns why a member has left. It must not call the Observer.
	PollTimedOut func(group, member string)
}

// Replicas are the partitions that this broker leads. No method counts as a request in the metrics.
type Replicas interface {
	// Bounds returns the log start offset, the last stable offset, and the offset below which retention
	// has deleted the records.
	Bounds(id partition.ID) (start, stable, expired int64, ok bool)
	// Peek calls fn with the batches of one read, until it returns false.
	Peek(id partition.ID, offset int64, maxBytes int32, i partition.Isolation, fn func(record.Batch) bool)
	// EachOpenTransaction calls fn with the oldest open transaction of each loaded partition.
	EachOpenTransaction(fn func(id partition.ID, producer, first int64))
}

// Observer has the findings of one broker. It is safe for concurrent use. Its locks are taken last:
// Conn.mu, then Observer.mu.
type Observer struct {
	cfg     Config
	times   findings.Times
	work    chan struct{}      // there are new facts
	queries chan chan struct{} // each is closed after a round that began later

	rounds atomic.Int64
	// watchUntil says by the hash of a client, in steady.Ms, until when its Fetch requests matter.
	watchUntil [256]atomic.Int64
	// mayHaveTxns is set by whatever can reveal an open transaction.
	mayHaveTxns atomic.Bool
	writers     writers

	mu      sync.Mutex
	rules   *findings.Rules
	gaps    []string // of the last round
	members map[memberKey]membership
	// committedReaders has the connections that read with read_committed.
	committedReaders map[*Conn]struct{}
	consumers        map[*Conn]struct{} // the connections that have got records
	batches          []sampledBatch
	uses             map[int64]findings.ProducerUse
	facts            []findings.Finding // of the last round that a query waited for
	hasMoreFacts     bool
	// Run takes its next step by deadline, unless that is zero. resumed is when it last was late.
	deadline, resumed time.Time
}

// New returns an Observer, which evaluates nothing until Run.
func New(c Config) *Observer {
	times := findings.Times{
		Window: c.Settings.Duration("findings.window.ms"),
		Stall:  c.Settings.Duration("findings.stall.ms"),
		Expiry: c.Settings.Duration("findings.expiry.ms"),
	}
	o := &Observer{
		cfg: c, times: times, rules: findings.New(times),
		work: make(chan struct{}, 1), queries: make(chan chan struct{}),
		members: map[memberKey]membership{}, committedReaders: map[*Conn]struct{}{},
		consumers: map[*Conn]struct{}{}, uses: map[int64]findings.ProducerUse{},
	}
	o.writers.reset(c.Now())
	return o
}

func (o *Observer) wake() {
	select {
	case o.work <- struct{}{}:
	default:
	}
}

// Run evaluates the rules until ctx is done.
func (o *Observer) Run(ctx context.Context) {
	var due <-chan time.Time // nil while there is nothing to do
	for {
		work := o.work
		if due != nil {
			work = nil
		}
		var waiting []chan struct{}
		select {
		case <-ctx.Done():
			return
		case <-work:
			due = o.schedule(true)
			continue
		case <-due:
		case done := <-o.queries:
			waiting = append(waiting, done)
		}
		for more := true; more; {
			select {
			case done := <-o.queries:
				waiting = append(waiting, done)
			case <-o.work:
			default:
				more = false
			}
		}
		o.expectStep(2 * callTimeout)
		due = o.schedule(o.round(ctx, len(waiting) > 0))
		for _, done := range waiting {
			close(done)
		}
	}
}

// schedule returns the timer of the next round, or nil if none is needed.
func (o *Observer) schedule(isNeeded bool) <-chan time.Time {
	if !isNeeded {
		o.expectStep(0)
		return nil
	}
	o.expectStep(o.times.Interval())
	return time.After(o.times.Interval())
}

// expectStep records a step of Run, and how soon the next one follows, or 0 if that is unknown.
func (o *Observer) expectStep(within time.Duration) {
	const tolerance = time.Second
	o.mu.Lock()
	defer o.mu.Unlock()
	now := time.Now()
	if o.isLate(now) {
		o.resumed = now
	}
	if o.deadline = (time.Time{}); within > 0 {
		o.deadline = now.Add(within + tolerance)
	}
}

func (o *Observer) isLate(now time.Time) bool { return !o.deadline.IsZero() && now.After(o.deadline) }

// wasPaused reports whether this process has just stood still, as in a debugger or a paused container.
// Sessions then expire before the heartbeats that wait in the sockets are read. The caller holds o.mu.
func (o *Observer) wasPaused() bool {
	const aftermath = 5 * time.Second
	now := time.Now()
	return o.isLate(now) || now.Sub(o.resumed) < aftermath
}

// refreshTimeout lets a round that waits for a silent broker end.
const refreshTimeout = 2*callTimeout + time.Second

// Refresh evaluates the rules now, and reports whether that has ended in time.
func (o *Observer) Refresh(ctx context.Context) bool {
	ctx, cancel := handshake.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	done := make(chan struct{})
	select {
	case o.queries <- done:
	case <-ctx.Done():
		return false
	}
	select {
	case <-done:
		return true
	case <-ctx.Done():
		return false
	}
}

// Findings returns the findings that are not muted.
func (o *Observer) Findings() ([]findings.Finding, findings.Status) {
	o.mu.Lock()
	all, overflowed := o.rules.List(o.cfg.Now())
	status := findings.Status{Gaps: slices.Clone(o.gaps)}
	o.mu.Unlock()
	if overflowed {
		status.Gaps = append(status.Gaps, "there are more findings or assigned partitions than it can track")
	}
	return o.unmuted(all), status
}

func (o *Observer) unmuted(all []findings.Finding) []findings.Finding {
	if len(all) == 0 {
		return nil
	}
	layers := o.cfg.Image().Layers(o.cfg.Settings, o.cfg.NodeID)
	muted := layers.List("findings.muted")
	return slices.DeleteFunc(all, func(f findings.Finding) bool { return slices.Contains(muted, string(f.Name)) })
}

func (o *Observer) logNew() {
	o.mu.Lock()
	fresh := o.rules.TakeNew()
	o.mu.Unlock()
	for _, f := range o.unmuted(fresh) {
		level, attrs := slog.LevelInfo, []any{"finding", string(f.Name)}
		if f.Severity == findings.Warning {
			level = slog.LevelWarn
		}
		o.cfg.Log.Log(context.Background(), level, "client finding", append(attrs, logAttrs(&f)...)...)
	}
}

func logAttrs(f *findings.Finding) (attrs []any) {
	for _, a := range [][2]string{{"group", f.Group}, {"topic", f.Topic}, {"transactional_id", f.TransactionalID}} {
		if a[1] != "" {
			attrs = append(attrs, a[0], a[1])
		}
	}
	return append(attrs, "evidence", f.Evidence, "fix", f.Fix)
}

// Apply handles a new metadata image. It is a raft.Subscriber.
func (o *Observer) Apply(_, _ *controller.Image, d *controller.Delta) {
	if len(d.Topics)+len(d.Deleted) == 0 {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.mayHaveTxns.Store(true) // a new leader inherits open transactions
	if len(o.committedReaders) > 0 {
		o.wake()
	}
	if len(d.Deleted) == 0 {
		return
	}
	deleted := map[string]bool{}
	for _, t := range d.Deleted {
		deleted[t.Name] = true
	}
	o.rules.ForgetTopics(deleted)
}

// ForgetGroup removes the findings about a deleted group.
func (o *Observer) ForgetGroup(group string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.rules.ForgetGroup(group)
}

// Reset removes all facts and findings, except what describes open connections.
func (o *Observer) Reset() {
	o.writers.reset(o.cfg.Now())
	o.mu.Lock()
	defer o.mu.Unlock()
	o.rules, o.batches, o.gaps = findings.New(o.times), nil, nil
	o.facts, o.hasMoreFacts = nil, false
	clear(o.uses)
}
