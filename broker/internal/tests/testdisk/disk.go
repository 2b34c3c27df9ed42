package testdisk

import (
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"sync"

	"weir/wal/vfs"
)

// Disk is the disk of one node. It is safe for concurrent use.
type Disk struct {
	base string // has a directory for the current generation of the files

	// mu is held during each operation, so a crash happens between two of them.
	mu         sync.Mutex
	rnd        *rand.Rand
	generation int
	tree       *tree
	run        *run
	full       bool
	failed     map[string]bool
	sizes      map[string]size
	trap       trap
}

// trap is the crash that CrashAfter has planned.
type trap struct {
	ops       int
	powerLoss bool
	cut       func()
	err       error
}

// New returns an empty disk that keeps its files below dir.
func New(dir string, seed uint64) (*Disk, error) {
	dir, err := filepath.Abs(dir)
	if err == nil {
		err = os.MkdirAll(dir, 0o755)
	}
	if err == nil {
		dir, err = os.MkdirTemp(dir, "disk")
	}
	if err != nil {
		return nil, err
	}
	d := &Disk{base: dir, rnd: rand.New(rand.NewPCG(seed, 0)), failed: map[string]bool{}, sizes: map[string]size{}}
	d.beginRun()
	return d, d.install(nil)
}

// Dir returns the root of the node's files. It changes with each crash, Wipe and Restore.
func (d *Disk) Dir() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.tree.path
}

// FS returns the file system for broker.Config's FS and MetadataFS. After the next crash, Wipe or
// Restore, its operations fail with vfs.ErrCrashed.
func (d *Disk) FS() vfs.FS {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.run
}

// Crash freezes the files, and cancels CrashAfter. Without powerLoss it is like SIGKILL: nothing is
// lost, and nothing becomes durable.
func (d *Disk) Crash(powerLoss bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	defer d.beginRun()
	if d.run.ended && (d.trap.err != nil || d.trap.powerLoss || !powerLoss) {
		return d.trap.err
	}
	return d.crash(powerLoss)
}

// CrashAfter plans a crash just before the nth change or sync from now, or cancels it if ops <= 0.
// cut is called first, with the disk locked: it must not use the disk or wait for anyone who does.
// The disk then stays down until Crash is called, which returns any error.
func (d *Disk) CrashAfter(ops int, powerLoss bool, cut func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.run.ended {
		d.trap = trap{ops: ops, powerLoss: powerLoss, cut: cut}
	}
}

func (d *Disk) countChange() {
	if d.trap.ops--; d.trap.ops == 0 {
		d.trap.cut()
		d.trap.err = d.crash(d.trap.powerLoss)
	}
}

// Wipe replaces the files with none. SetFull and SetFailed stay in effect.
func (d *Disk) Wipe() error { return d.Restore(Backup{}) }

// SetFull makes everything fail that needs a new block, and all appends to logs.
func (d *Disk) SetFull(full bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.full = full
}

// SetFailed makes all operations at and below a subdirectory of Dir fail with EIO.
func (d *Disk) SetFailed(subdir string, failed bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if subdir = filepath.Clean(subdir); failed {
		d.failed[subdir] = true
	} else {
		delete(d.failed, subdir)
	}
}

// Backup is a copy of a disk's files, in memory. It can be restored repeatedly, and to any disk.
type Backup struct{ files image }

// Backup copies the files of a stopped node.
func (d *Disk) Backup() (Backup, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	files, err := d.tree.currentImage()
	return Backup{files}, err
}

// Restore replaces the files with a backup, durably.
func (d *Disk) Restore(b Backup) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	defer d.beginRun()
	d.run.end()
	return errors.Join(d.trap.err, d.install(b.files))
}

func (d *Disk) beginRun() {
	d.run, d.trap = &run{disk: d, locks: map[*lock]io.Closer{}}, trap{}
}

func (d *Disk) nextPath() string {
	d.generation++
	return filepath.Join(d.base, strconv.Itoa(d.generation))
}

func (d *Disk) crash(powerLoss bool) error {
	d.run.end()
	// The rename takes all paths away from the old broker, and keeps the inodes of the directories,
	// by which the next one recognizes the mount.
	path := d.nextPath()
	if err := os.Rename(d.tree.path, path); err != nil {
		return err
	}
	d.tree.path = path
	if !powerLoss {
		return d.tree.detach()
	}
	files, err := d.tree.crashImage(d.rnd)
	if err != nil {
		return err
	}
	return d.install(files)
}

// install starts a generation with new inodes, which a broker cannot tell from a reboot.
func (d *Disk) install(files image) error {
	old, err := os.ReadDir(d.base)
	if err != nil {
		return err
	}
	d.tree = &tree{path: d.nextPath(), root: newDir()}
	err = files.write(d.tree)
	for _, e := range old {
		_ = os.RemoveAll(filepath.Join(d.base, e.Name())) // the next generation tries again
	}
	return err
}
