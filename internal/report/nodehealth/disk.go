package nodehealth

import (
	"errors"
	"io"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/sys/direntry"
	"weir/internal/sys/steady"
	"weir/internal/sys/syserr"
)

// FS is the file system that probes use.
type FS interface {
	Usable(dir string) (bytes int64, err error)
	OpenForWriting(name string) (File, error) // creates the file if necessary
	Remove(name string) error
}

// File is a file of an FS.
type File interface {
	io.WriteCloser
	Sync() error
}

// DiskConfig configures a Disk.
type DiskConfig struct {
	Path    string // the directory
	FS      FS
	Timeout time.Duration // disk.hang.timeout.ms
	// Changed is called after State or Slow has changed, without locks and by one goroutine at a
	// time.
	Changed func()
	Log     *slog.Logger
}

// Disk finds out whether the disk of a directory is hung or full. Its owner times writes and syncs
// with Begin. A nil *Disk is always healthy. No method but Close waits for the disk.
//
// Time is counted in ticks of a timer and not read from a clock, so a process that was suspended,
// for example with its laptop, does not take the pause for a hang. The timer runs only while the
// disk is used, probed or unhealthy.
type Disk struct {
	cfg     DiskConfig
	kinds   [2]inFlight
	reserve atomic.Int64 // bytes that must stay free
	lacking atomic.Int64 // the size of a write that did not fit; 0 if there is space
	probed  atomic.Bool  // see ProbeWhileIdle
	ticking atomic.Bool  // the timer is set, or tick runs
	verdict atomic.Pointer[verdict]

	probing atomic.Bool // a probe runs
	probes  sync.WaitGroup

	mu     sync.Mutex
	timer  *time.Timer
	closed bool
	ticks  int
	calm   int // consecutive ticks without a slow operation
	// A disk that hangs again and again must stay calm for longer: see noteRelapse.
	relapses    int
	recoveredAt int // in ticks; 0 before the first recovery
}

// verdict is the result of a tick. It is replaced, never changed.
type verdict struct {
	hung, full bool
	slow       bool          // an operation has taken a whole tick
	blocked    bool          // writes hang, and not only syncs
	hanging    chan struct{} // closed when hung is set
}

// Durations in ticks.
const (
	hangTicks  = 5             // without any progress: the timeout
	stuckTicks = 6 * hangTicks // of one operation, even if others finish
	calmTicks  = 3             // without a slow operation, before a hung disk counts as recovered
	probeTicks = 2             // between two probes of a healthy disk
	// A hang within this time after a recovery is a relapse.
	relapseTicks = 120 * hangTicks
)

// maxRelapses limits the calm that a disk needs to 16 times calmTicks.
const maxRelapses = 2

// probeName is the file that probes write. Earlier versions and Kafka ignore it.
const probeName = direntry.HealthProbe

// NewDisk returns a Disk that does nothing until it is used.
func NewDisk(c DiskConfig) *Disk {
	d := &Disk{cfg: c}
	d.verdict.Store(&verdict{hanging: make(chan struct{})})
	return d
}

// Begin starts to time an operation.
func (d *Disk) Begin(kind Kind) Operation {
	if d == nil {
		return Operation{}
	}
	op := d.kinds[kind].begin()
	d.startTicking()
	return op
}

// SetReserve sets how many bytes of the disk do not count as free.
func (d *Disk) SetReserve(bytes int64) {
	if d != nil {
		d.reserve.Store(bytes)
	}
}

// maxLacking limits the space that a full disk waits for. Otherwise one huge batch would keep it
// full for all others.
const maxLacking = 1 << 20

// NoSpace records that a write of n bytes did not fit. The disk counts as full until twice as much
// is free, so that it does not recover and fail with each write.
func (d *Disk) NoSpace(n int64) {
	if d == nil {
		return
	}
	if n = min(max(n, 1), maxLacking); n > d.lacking.Load() {
		d.lacking.Store(n)
	}
	d.startTicking()
}

// ProbeWhileIdle makes the Disk write and sync a small file regularly. A node of a cluster needs
// that: it must step back before it is chosen for more work.
func (d *Disk) ProbeWhileIdle() {
	d.probed.Store(true)
	d.startTicking()
}

// Probed reports whether ProbeWhileIdle was called, which means that the node has peers.
func (d *Disk) Probed() bool { return d != nil && d.probed.Load() }

// State returns Hung, Full, or "" for a healthy disk.
func (d *Disk) State() State {
	switch {
	case d == nil:
		return ""
	case d.verdict.Load().hung:
		return Hung
	case d.lacking.Load() > 0:
		return Full
	}
	return ""
}

// Slow reports whether an operation has just taken a fifth of the timeout or more. Such a disk is
// not unhealthy, but it is no better a place for work than a hung one.
func (d *Disk) Slow() bool { return d != nil && d.verdict.Load().slow }

// BlocksWrites reports whether even writes without a sync hang.
func (d *Disk) BlocksWrites() bool { return d != nil && d.verdict.Load().blocked }

// Hanging returns a channel that is closed when the disk is hung.
func (d *Disk) Hanging() <-chan struct{} {
	if d == nil {
		return nil
	}
	return d.verdict.Load().hanging
}

// Close stops the timer, and removes the file of the probes.
func (d *Disk) Close() {
	d.mu.Lock()
	d.closed = true
	if d.timer != nil {
		d.timer.Stop()
	}
	d.mu.Unlock()
	d.probes.Wait()
	if d.Probed() {
		_ = d.cfg.FS.Remove(filepath.Join(d.cfg.Path, probeName)) // a leftover does no harm
	}
}

func (d *Disk) startTicking() {
	if d.ticking.Load() || !d.ticking.CompareAndSwap(false, true) {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	pause := d.cfg.Timeout / hangTicks
	if d.Probed() && pause%steady.Tick == 0 { // otherwise every tick would be shorter
		pause = steady.Align(pause)
	}
	if !d.closed && !isManual {
		d.timer = time.AfterFunc(pause, d.tick)
	}
}

func (d *Disk) tick() {
	old := d.verdict.Load()
	now := d.judge(old)
	if now.hung && !old.hung {
		close(now.hanging)
	}
	d.logChange(old, now)
	if now.hung != old.hung || now.full != old.full || now.slow != old.slow {
		d.cfg.Changed()
	}
	// Whoever finds ticking set has made its change before, so the condition sees it.
	d.ticking.Store(false)
	if d.Probed() || now.hung || now.slow || now.full || d.lacking.Load() > 0 ||
		d.kinds[Write].busy() || d.kinds[Sync].busy() {
		d.startTicking()
	}
}

// judge publishes the verdict of a tick, and starts a probe if one is due.
func (d *Disk) judge(old *verdict) *verdict {
	d.mu.Lock()
	defer d.mu.Unlock()
	writes, syncs := &d.kinds[Write], &d.kinds[Sync]
	writes.tick()
	syncs.tick()
	v := &verdict{
		full:    d.lacking.Load() > 0,
		slow:    writes.age > 0 || syncs.age > 0 || d.probing.Load(), // probes start with a tick
		blocked: writes.stalled >= hangTicks,
		hanging: old.hanging,
	}
	if d.calm++; v.slow {
		d.calm = 0
	}
	v.hung = writes.hangs() || syncs.hangs() || old.hung && d.calm < calmTicks<<(2*d.relapses)
	switch {
	case v.hung && !old.hung:
		d.noteRelapse()
	case old.hung && !v.hung:
		v.hanging, d.recoveredAt = make(chan struct{}), d.ticks
	}
	d.verdict.Store(v)
	d.ticks++
	due := v.full || d.Probed() && (v.hung || v.slow || d.ticks%probeTicks == 0)
	if due && !d.closed && d.probing.CompareAndSwap(false, true) {
		d.probes.Go(d.probe)
	}
	return v
}

// noteRelapse is called when a hang begins. Each hang of a replica in the ISR costs producers the
// timeout, so a flapping disk should stay out. A single broker gains nothing from that.
func (d *Disk) noteRelapse() {
	if d.Probed() && d.recoveredAt > 0 && d.ticks-d.recoveredAt < relapseTicks {
		d.relapses = min(d.relapses+1, maxRelapses)
	} else {
		d.relapses = 0
	}
}

func (d *Disk) logChange(old, now *verdict) {
	if now.hung == old.hung && now.full == old.full {
		return
	}
	log := d.cfg.Log.With("dir", d.cfg.Path)
	switch {
	case now.hung && !old.hung:
		log.Error("the disk is hung: writes or syncs do not return. Until it recovers, writes wait "+
			"unless another broker can take over", "timeout", d.cfg.Timeout.String())
	case old.hung && !now.hung:
		log.Info("the disk is responding again")
	}
	switch {
	case now.full && !old.full:
		log.Error("the disk is full. Until there is space, writes fail unless another broker can " +
			"take over: delete records or enlarge the disk")
	case old.full && !now.full:
		log.Info("the disk has free space again")
	}
}

// probe checks the free space, and in a cluster writes and syncs a byte. It ignores errors: an
// operation that fails has returned, and the logs find out about a failed disk themselves.
func (d *Disk) probe() {
	defer d.probing.Store(false)
	write := d.Begin(Write)
	lacking := d.lacking.Load()
	if usable, err := d.cfg.FS.Usable(d.cfg.Path); err == nil {
		if free := usable - d.reserve.Load(); free <= 0 {
			d.NoSpace(maxLacking / 16)
		} else if lacking > 0 && free >= 2*lacking && d.fits(min(lacking, maxLacking/16)) {
			d.lacking.CompareAndSwap(lacking, 0)
		}
	}
	if !d.Probed() {
		write.End()
		return
	}
	f, err := d.cfg.FS.OpenForWriting(filepath.Join(d.cfg.Path, probeName))
	if err != nil {
		write.End()
		return
	}
	defer f.Close()
	_, _ = f.Write([]byte{'\n'})
	write.End()
	defer d.Begin(Sync).End()
	_ = f.Sync()
}

// fits reports whether a new file can be written. The free space does not show that the inodes or a
// quota are used up.
func (d *Disk) fits(bytes int64) bool {
	path := filepath.Join(d.cfg.Path, probeName+direntry.TempSuffix)
	f, err := d.cfg.FS.OpenForWriting(path)
	if err == nil {
		_, err = f.Write(make([]byte, bytes))
		err = errors.Join(err, f.Close(), d.cfg.FS.Remove(path))
	}
	return !syserr.IsNoSpace(err)
}
