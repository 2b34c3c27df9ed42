package wal

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/sys/direntry"
	"weir/internal/sys/syserr"
)

const (
	defaultProbeInterval = time.Second
	probeBytes           = 64 << 10
)

// fsyncError marks an error of fsync. The kernel has discarded the data that it could not write,
// and the next fsync would report success.
type fsyncError struct{ err error }

func (e *fsyncError) Error() string { return e.err.Error() }
func (e *fsyncError) Unwrap() error { return e.err }

func syncError(err error) error { return &fsyncError{err} }

// lastingError marks an error after which the files differ from what the process believes. Only a
// restart mends that.
type lastingError struct{ err error }

func (e *lastingError) Error() string { return e.err.Error() }
func (e *lastingError) Unwrap() error { return e.err }

// markLasting marks an error. The directory may be offline already because it is full; then it must
// not come back when there is space.
func markLasting(err error) error {
	var off *offlineError
	if errors.As(err, &off) {
		err = off.cause
	}
	return &lastingError{err}
}

func isLasting(err error) bool {
	var e *lastingError
	return errors.As(err, &e)
}

// isSpace reports whether an error disappears when there is more free space.
func isSpace(err error) bool {
	var fsync *fsyncError
	return !errors.As(err, &fsync) && !isLasting(err) && syserr.IsOverSpaceLimit(err)
}

// isTransient reports whether an error concerns the process, not the disk.
func isTransient(err error) bool {
	return syserr.IsExhausted(err) || errors.Is(err, ErrClosed)
}

// health is the state of a directory: online or offline.
type health struct {
	err atomic.Pointer[offlineError] // nil if online

	mu        sync.Mutex
	timer     *time.Timer
	stopped   bool
	notices   []func()
	notifying bool
}

// offlineError is the reason why a directory is offline. curable is set if it comes back without a
// restart.
type offlineError struct {
	dir     string
	cause   error
	curable bool
}

func (e *offlineError) Error() string {
	return fmt.Sprintf("%s: %v: %v", e.dir, ErrOffline, e.cause)
}

func (e *offlineError) Unwrap() []error {
	if e.curable {
		return []error{ErrOffline, ErrNoSpace, e.cause}
	}
	return []error{ErrOffline, e.cause}
}

// Offline returns nil if the directory is online. Otherwise it returns an error that wraps
// ErrOffline and the cause.
func (d *Dir) Offline() error {
	if err := d.health.err.Load(); err != nil {
		return err
	}
	return nil
}

// offlineForGood returns an error if the directory will not come back before a restart.
func (d *Dir) offlineForGood() error {
	if err := d.health.err.Load(); err != nil && !err.curable {
		return err
	}
	return nil
}

// fail takes the directory offline after a disk error, and returns the error for the caller.
func (d *Dir) fail(op string, err error) error {
	if err == nil || errors.Is(err, ErrOffline) {
		return err
	}
	err = fmt.Errorf("%s: %w", op, syserr.ExplainDenied(err))
	if !isLasting(err) && (isTransient(err) || errors.Is(err, ErrCorrupt)) {
		return err
	}
	off := &offlineError{dir: d.path, cause: err, curable: isSpace(err)}
	h := &d.health
	h.mu.Lock()
	defer h.mu.Unlock()
	old := h.err.Load()
	if old != nil && !(old.curable && !off.curable) {
		return off
	}
	h.err.Store(off)
	if off.curable {
		d.opts.Disk.NoSpace(probeBytes)
	}
	d.log.Error("log directory is offline", "error", err, "temporary", off.curable)
	if d.opts.OnOffline != nil {
		h.notify(func() { d.opts.OnOffline(d.path, off) })
	}
	if off.curable && h.timer == nil && !h.stopped {
		h.timer = time.AfterFunc(d.probeInterval(), d.probeSpace)
	}
	return off
}

func (d *Dir) probeInterval() time.Duration {
	if d.opts.probeInterval > 0 {
		return d.opts.probeInterval
	}
	return defaultProbeInterval
}

// probeSpace brings a full directory back online when there is free space and a file can be
// written.
func (d *Dir) probeSpace() {
	full := d.space.query(d, probeBytes, false) != nil || d.tryWrite() != nil
	h := &d.health
	h.mu.Lock()
	defer h.mu.Unlock()
	h.timer = nil
	err := h.err.Load()
	if h.stopped || err == nil || !err.curable {
		return
	}
	if full {
		h.timer = time.AfterFunc(d.probeInterval(), d.probeSpace)
		return
	}
	h.err.Store(nil)
	d.log.Info("log directory is back online")
	if d.opts.OnOnline != nil {
		h.notify(func() { d.opts.OnOnline(d.path) })
	}
}

// tryWrite writes and removes a small file.
func (d *Dir) tryWrite() error {
	name := d.path + "/" + direntry.WriteProbe
	f, err := d.fs.Create(name)
	if err != nil {
		return err
	}
	_, err = f.Write(make([]byte, probeBytes))
	return errors.Join(err, f.Close(), d.fs.Remove(name))
}

// notify runs the callbacks in order on a separate goroutine, because callers of fail hold locks.
// The caller holds h.mu.
func (h *health) notify(f func()) {
	h.notices = append(h.notices, f)
	if h.notifying {
		return
	}
	h.notifying = true
	go func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		for len(h.notices) > 0 {
			f := h.notices[0]
			h.notices = h.notices[1:]
			h.mu.Unlock()
			f()
			h.mu.Lock()
		}
		h.notifying = false
	}()
}

func (h *health) stop() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stopped = true
	if h.timer != nil {
		h.timer.Stop()
		h.timer = nil
	}
}
