package rebalance

import (
	"context"
	"errors"
	"fmt"
	"time"

	"weir/client"
	"weir/internal/sys/steady"
)

// Progress is the state of a run.
type Progress struct {
	Done, Left int   // partitions
	BytesLeft  int64 // to copy
	// Rate is by how many bytes per second BytesLeft has recently fallen. It is 0 while that is unknown.
	Rate int64
	// Outrun means that BytesLeft has not fallen for a while although nothing is stuck: producers write
	// faster than the brokers copy.
	Outrun bool
	Stuck  []Stuck
}

// TimeLeft returns how long the rest takes at the current rate, or 0 if that is unknown.
func (p *Progress) TimeLeft() time.Duration {
	if p.Rate <= 0 {
		return 0
	}
	return time.Duration(p.BytesLeft/p.Rate+1) * time.Second
}

// ErrStuck ends a run in which only stuck partitions are left.
var ErrStuck = errors.New("some partitions are stuck")

// Watcher follows moves until they have ended.
type Watcher struct {
	Client *client.Client
	// Patience is how long the cluster may be unreadable, as during the election of a controller, and
	// how long all remaining partitions may be stuck, as during the restart of a broker.
	Patience time.Duration
	Report   func(Progress) // called after each look at the cluster

	meter      Meter
	done       int // at the last look
	stuckSince time.Time
	pause      time.Duration
}

// Meter derives the rate from the progress over time.
type Meter struct {
	samples []sample // of the last rateWindow, and the one before
}

// Measure remembers a progress, and sets its Rate and Outrun.
func (m *Meter) Measure(now time.Time, p *Progress) {
	m.samples = append(m.samples, sample{now, p.BytesLeft, p.Done})
	for len(m.samples) > 1 && now.Sub(m.samples[1].at) >= rateWindow {
		m.samples = m.samples[1:]
	}
	if first := m.samples[0]; now.Sub(first.at) >= longestPause {
		p.Rate = max(0, int64(float64(first.left-p.BytesLeft)/now.Sub(first.at).Seconds()))
		p.Outrun = now.Sub(first.at) >= rateWindow && p.Rate == 0 && p.BytesLeft > 0 && p.Done == first.done &&
			len(p.Stuck) == 0
	}
}

type sample struct {
	at   time.Time
	left int64
	done int
}

// The pauses between two looks. Small partitions move in milliseconds, large ones in hours.
const (
	shortestPause = 20 * time.Millisecond
	longestPause  = time.Second
	rateWindow    = 20 * time.Second
)

// retry calls try until it succeeds, is denied, or Patience has ended.
func (w *Watcher) retry(ctx context.Context, try func() error) error {
	for began := time.Now(); ; {
		err := try()
		if err == nil || ctx.Err() != nil || client.IsDenied(err) || errors.As(err, new(rejection)) ||
			time.Since(began) >= w.Patience {
			return err
		}
		if err := steady.Sleep(ctx, longestPause/4); err != nil {
			return err
		}
	}
}

// rejection is an error that another attempt would get too.
type rejection struct{ error }

func (r rejection) Unwrap() error { return r.error }

// look pauses, and reads the layout.
func (w *Watcher) look(ctx context.Context) (l *Layout, err error) {
	if err := steady.Sleep(ctx, w.pause); err != nil {
		return nil, err
	}
	began := time.Now()
	if err := w.retry(ctx, func() (err error) {
		if l, err = Read(ctx, w.Client); err != nil {
			return err
		}
		return l.Denied
	}); err != nil {
		return nil, fmt.Errorf("cannot read the state of the moves, which may continue: %w", err)
	}
	// Reading a large cluster must not keep it busy.
	w.pause = min(max(2*w.pause, shortestPause, time.Since(began)), longestPause)
	return l, nil
}

// report completes and reports a progress. isBlocked says that nothing but stuck partitions can
// change. It returns ErrStuck after that has lasted for Patience.
func (w *Watcher) report(p Progress, isBlocked bool) error {
	now := time.Now()
	if p.Done != w.done {
		w.pause, w.done = shortestPause, p.Done
	}
	w.meter.Measure(now, &p)
	w.Report(p)
	switch {
	case !isBlocked:
		w.stuckSince = time.Time{}
	case w.stuckSince.IsZero():
		w.stuckSince = now
	case now.Sub(w.stuckSince) >= w.Patience:
		return ErrStuck
	}
	return nil
}
