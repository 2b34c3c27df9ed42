package probe

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"weir/internal/report/reach"
	"weir/internal/sys/steady"
	"weir/internal/sys/syserr"
)

const (
	lookInterval = time.Second
	// silence is how long a connection may wait for a byte without causing a probe. An idle follower
	// gets a response every 5 s.
	silence = 6500 * time.Millisecond
	// watchInterval is how old the proof for a watched node may get.
	watchInterval = 10 * time.Second
	// A node is unreachable after minFailures probes in a row that span minFailing. A process that has
	// ended is fenced sooner, and is then no target.
	minFailures   = 2
	minFailing    = 3 * time.Second
	maxRetryPause = 5 * time.Second
)

// ErrWrongNode is wrapped by a probe that got a response from something other than its target. Traffic
// from that address then proves nothing.
var ErrWrongNode = errors.New("something else is listening at that address")

// Target is a node that should be reachable. Another address or epoch voids all results.
type Target struct {
	ID      int32
	Address string
	Epoch   int64
}

// Config has the dependencies of a Prober.
type Config struct {
	NodeID int32
	// Targets returns the nodes, and those of them that are probed even without a doubt. It is never
	// called concurrently.
	Targets func() (all []Target, watched []int32)
	// Probe connects to a node. It has its own timeout.
	Probe func(context.Context, Target) error
	// Changed, if set, is called when Report has news, and makes the Prober probe each new target.
	// It must not block.
	Changed func()
	Warning string // is logged for a node that becomes unreachable
	Log     *slog.Logger
}

// Prober tracks whether one kind of address of the other nodes is reachable. It is safe for
// concurrent use.
type Prober struct {
	cfg     Config
	wake    chan struct{}
	traffic sync.Map // of *traffic, by node id. A connection outlasts a link if its node is fenced

	mu    sync.Mutex
	links map[Target]*link
	asked map[int32]time.Time // see Confirm
}

// link is what is known about a target.
type link struct {
	Target
	heard    time.Time // when it last proved to be reachable
	failures int       // of probes since then
	failing  time.Time // when the first of these began
	lastErr  error
	retry    time.Time // no probe begins earlier

	isProbing, isWatched, isDoubted, isVerified, isUnreachable bool
}

// New returns a Prober, which sends nothing until Run.
func New(c Config) *Prober {
	return &Prober{cfg: c, wake: make(chan struct{}, 1), links: map[Target]*link{}}
}

// Wake makes the Prober look at its targets immediately.
func (p *Prober) Wake() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// Run sends the probes until ctx is done.
func (p *Prober) Run(ctx context.Context) {
	var probes sync.WaitGroup
	defer probes.Wait()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
			timer.Reset(steady.Align(lookInterval))
		case <-p.wake:
		}
		for _, l := range p.takeDue() {
			probes.Go(func() {
				began := time.Now()
				if err := p.cfg.Probe(ctx, l.Target); ctx.Err() == nil {
					p.noteResult(l, began, err)
				}
			})
		}
	}
}

// update applies the current targets and the traffic. The caller holds p.mu.
func (p *Prober) update(now time.Time) {
	targets, watched := p.cfg.Targets()
	for _, t := range targets {
		l, seen := p.links[t], p.trafficOf(t.ID)
		if l == nil {
			l = &link{Target: t, isVerified: p.cfg.Changed == nil}
			p.links[t] = l
			seen.received.Store(false)
		}
		// Only a probe checks who is listening, so traffic does not replace the first one.
		if (l.isVerified || l.failures > 0) && seen.received.Swap(false) && !errors.Is(l.lastErr, ErrWrongNode) {
			p.noteHeard(l, now)
		}
		isSilent := seen.waiting.Load() > 0 && now.Sub(l.heard) > silence
		l.isDoubted = seen.failed.Swap(false) || l.isDoubted || isSilent
		l.isWatched = slices.Contains(watched, t.ID)
	}
	if len(p.links) > len(targets) {
		maps.DeleteFunc(p.links, func(t Target, _ *link) bool { return !slices.Contains(targets, t) })
	}
}

// takeDue returns the links that the caller must probe.
func (p *Prober) takeDue() (due []*link) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	p.update(now)
	for _, l := range p.links {
		asked, isAsked := p.asked[l.ID]
		isStale := (l.isWatched || isAsked) && now.Sub(l.heard) > watchInterval || l.heard.Before(asked)
		if (l.isDoubted || !l.isVerified || isStale) && !l.isProbing && !now.Before(l.retry) {
			l.isProbing = true
			due = append(due, l)
		}
	}
	return due
}

func (p *Prober) noteResult(l *link, began time.Time, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	p.update(now)
	l.isProbing = false
	switch {
	case p.links[l.Target] != l:
	case err == nil:
		p.noteHeard(l, now)
	case syserr.IsExhausted(err): // says nothing about the other node
	case !l.heard.After(began) || errors.Is(err, ErrWrongNode):
		p.noteFailure(l, began, now, err)
	}
}

func (p *Prober) noteHeard(l *link, now time.Time) {
	if l.isUnreachable {
		p.cfg.Log.Info("a node is reachable again", "node", l.ID, "address", l.Address)
	}
	if l.isUnreachable || !l.isVerified || l.heard.Before(p.asked[l.ID]) {
		p.changed()
	}
	l.heard, l.failures, l.lastErr, l.retry = now, 0, nil, time.Time{}
	l.isVerified, l.isDoubted, l.isUnreachable = true, false, false
}

func (p *Prober) noteFailure(l *link, began, now time.Time, err error) {
	if l.failures == 0 {
		l.failing = began
	}
	l.failures++
	l.lastErr, l.isDoubted = err, true
	l.retry = began.Add(min(time.Duration(l.failures)*lookInterval/2, maxRetryPause))
	p.Wake() // after a timeout, the retry is already due
	mayRespond := p.trafficOf(l.ID).waiting.Load() > 0 && now.Sub(l.heard) <= silence
	if !l.isUnreachable && !mayRespond && l.failures >= minFailures && now.Sub(l.failing) >= minFailing {
		l.isUnreachable, l.isVerified = true, true
		p.cfg.Log.Warn(p.cfg.Warning, "node", l.ID, "address", l.Address, "error", err.Error())
		p.changed()
	}
}

func (p *Prober) changed() {
	if p.cfg.Changed != nil {
		p.cfg.Changed()
	}
}

// Confirm sets the nodes for which Report needs proof that is newer than the first such call.
func (p *Prober) Confirm(ids []int32) {
	p.mu.Lock()
	defer p.mu.Unlock()
	asked := map[int32]time.Time{}
	for _, id := range ids {
		if asked[id] = p.asked[id]; asked[id].IsZero() {
			asked[id] = time.Now()
			p.Wake()
		}
	}
	p.asked = asked
}

// Report returns the current state. Unverified has the given nodes that have no result or are no targets.
func (p *Prober) Report(nodes ...int32) reach.Report {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.update(time.Now())
	r := reach.Report{Unverified: slices.Clone(nodes)}
	for _, l := range p.links {
		if l.isVerified {
			r.Unverified = slices.DeleteFunc(r.Unverified, func(id int32) bool { return id == l.ID })
		}
		if asked, ok := p.asked[l.ID]; ok && !l.isDoubted && !l.heard.Before(asked) {
			r.Confirmed = append(r.Confirmed, l.ID)
		}
		if l.isUnreachable { // the error can quote what a foreign server has sent
			r.Failures = append(r.Failures,
				reach.Failure{From: p.cfg.NodeID, To: l.ID, Address: l.Address, Error: fmt.Sprintf("%.300s", l.lastErr)})
		}
	}
	return r
}
