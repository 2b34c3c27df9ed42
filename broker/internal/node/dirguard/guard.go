package dirguard

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/sys/direntry"
	"weir/internal/sys/steady"
	"weir/internal/sys/syserr"
	"weir/internal/sys/workdir"
	"weir/internal/text/remedy"
	"weir/wal/vfs"
)

// ErrReplaced is wrapped by the errors for a directory whose path leads to another one.
var ErrReplaced = errors.New("was replaced while the node was running")

var errReleased = errors.New("the log directory is offline")

// Guard holds the data directories of one run of a node. It is safe for concurrent use.
type Guard struct {
	dirs     []*dir
	replaced func(error)
	open     context.Context // until Close
	close    context.CancelFunc
}

type dir struct {
	path       string // absolute
	prefix     string // of the paths below it
	wasMissing bool   // when the run began
	err        atomic.Pointer[error]

	mu   sync.Mutex // never held during a system call
	held vfs.File   // nil until the directory can be opened
}

// New holds the directories until Close. One that does not exist is held as soon as it does. replaced is called
// for a replaced directory before any operation fails because of it, and must not block.
func New(paths []string, replaced func(error)) *Guard {
	g := &Guard{replaced: replaced}
	g.open, g.close = context.WithCancel(context.Background())
	for _, path := range absolute(paths) {
		d := &dir{path: path, prefix: strings.TrimSuffix(path, separator) + separator}
		_ = g.check(d, false) // nothing is held yet that could differ
		if d.held == nil {
			_, err := os.Stat(path)
			d.wasMissing = errors.Is(err, fs.ErrNotExist)
		}
		g.dirs = append(g.dirs, d)
	}
	return g
}

// absolute returns the paths that the directories are opened by, a nested one before its parent.
func absolute(paths []string) (all []string) {
	for _, path := range paths {
		if abs, err := workdir.Abs(path); err == nil { // any error: opening the path fails too
			all = append(all, abs)
		}
	}
	slices.Sort(all)
	slices.Reverse(all)
	return slices.Compact(all)
}

const separator = string(filepath.Separator)

// Watch checks the directories every second until Close, so that an idle node notices too.
func (g *Guard) Watch() {
	for _, d := range g.dirs {
		go func() {
			for d.err.Load() == nil && steady.Sleep(g.open, steady.Align(time.Second)) == nil {
				_ = g.check(d, false) // it reports a replacement itself
			}
		}()
	}
}

// Err returns the error for a directory that was found replaced, or nil.
func (g *Guard) Err() error {
	for _, d := range g.dirs {
		if err := d.err.Load(); err != nil && err != &errReleased {
			return *err
		}
	}
	return nil
}

// Close releases the directories. It does not wait for checks in progress, because their disk may hang.
func (g *Guard) Close() {
	g.close()
	for _, d := range g.dirs {
		d.release()
	}
}

// Release gives up a failed directory for the rest of the run, so that its disk can be unmounted.
func (g *Guard) Release(path string) {
	if d := g.find(path); d != nil && d.err.CompareAndSwap(nil, &errReleased) {
		d.release()
	}
}

func (d *dir) release() {
	if held := d.handle(); held != nil {
		_ = held.Close() // nothing was written to it
	}
}

// find returns the innermost directory that contains name, or nil.
func (g *Guard) find(name string) *dir {
	name, _ = workdir.Abs(name) // any error: opening the name fails too
	for _, d := range g.dirs {
		if name == d.path || strings.HasPrefix(name, d.prefix) {
			return d
		}
	}
	return nil
}

// admit checks the directory that contains name. mayCreate says that the operation can create missing parents.
func (g *Guard) admit(name string, mayCreate bool) error {
	if d := g.find(name); d != nil {
		return g.check(d, mayCreate)
	}
	return nil
}

func (g *Guard) check(d *dir, mayCreate bool) error {
	held := d.handle()
	// A copy-up between the two calls changes the inode number, but only once.
	for range 2 {
		if err := d.err.Load(); err != nil {
			return *err
		}
		found, err := os.Stat(d.path)
		switch {
		case err != nil && mayCreate && held != nil:
			return err
		case err != nil || !found.IsDir():
			return nil // any error: the operation reports it
		case held == nil:
			return g.hold(d)
		}
		// If the handle is stale while the path works, the path leads to a new mount.
		if own, err := held.Stat(); !syserr.IsStale(err) && (err != nil || os.SameFile(own, found)) {
			return err
		}
	}
	return g.reject(d)
}

// hold opens a directory that exists. The node creates a directory before it claims it, so one that appears
// with an owner is not the node's.
func (g *Guard) hold(d *dir) error {
	f, err := vfs.ReadOnly.OpenFile(d.path, os.O_RDONLY, 0) // unlike os.Open, it lets Windows rename and remove
	if err != nil {
		return nil // any error: the operation reports it
	}
	_, err = os.Stat(filepath.Join(d.path, direntry.MetaProperties))
	d.mu.Lock()
	isFirst, isForeign := d.held == nil && g.open.Err() == nil, d.wasMissing && err == nil
	if isFirst {
		d.held = f
	}
	d.mu.Unlock()
	if !isFirst {
		return f.Close()
	}
	if isForeign {
		return g.reject(d)
	}
	return nil
}

func (d *dir) handle() vfs.File {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.held
}

func (g *Guard) reject(d *dir) error {
	err := remedy.With(fmt.Errorf("data directory %s %w, as when a volume is mounted or unmounted. The node writes no data "+
		"there, and what it has written so far is in the previous directory. Check that the right volume is mounted, "+
		"and start the node again", d.path, ErrReplaced),
		remedy.Advice("Check that the right volume is mounted, and run docker compose up -d."))
	g.replaced(err)
	d.err.Store(&err)
	return err
}
