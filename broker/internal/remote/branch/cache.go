package branch

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"weir/internal/sys/budget"
	"weir/wal"
	"weir/wal/vfs"
)

// cache has the records that were fetched from the source, in runs: a run has records of a
// partition without a gap between them. A run is an ordinary log, or shares a log with other small
// runs (pack.go). The cache removes whole logs, the least recently read log first.
type cache struct {
	files    vfs.FS
	dir      *wal.Dir
	limit    int64 // in bytes
	runBytes int64 // the size from which a log is full
	log      *slog.Logger

	mu    sync.Mutex
	logs  []*cachedLog // those that may leave the cache
	bytes int64        // their size
}

// cachedLog is a log in the cache.
type cachedLog struct {
	name string
	log  *wal.Log
	drop func() // removes the log and its runs when the cache has no room for them

	busy     atomic.Bool  // streams append to the log
	lastRead atomic.Int64 // steady time
	counted  int64        // the bytes that the cache has counted; guarded by its lock
}

const (
	maxRunBytes = 60 << 20 // a larger log would have a second file
	minRunBytes = 1 << 20
	runsInCache = 64 // so many full runs fit into a small cache
	// cacheFiles limits the open files of the cache. They also count as the process's segments.
	cacheFiles = 256
)

func openCache(c Config) (*cache, error) {
	dir, err := wal.OpenDir(filepath.Join(c.Dir, cacheDir), wal.Options{
		FS:      c.Files,
		Logger:  c.Logger,
		MaxOpen: cacheFiles,
		Budget:  budget.Process(),
	})
	if err != nil {
		return nil, fmt.Errorf("branch cache: %w", err)
	}
	return &cache{
		files:    cmp.Or(c.Files, vfs.OS),
		dir:      dir,
		limit:    c.CacheBytes,
		runBytes: min(max(c.CacheBytes/runsInCache, minRunBytes), maxRunBytes),
		log:      c.Logger,
	}, nil
}

func (c *cache) close() error { return c.dir.Close() }

// openLog opens a log, which can be new.
func (c *cache) openLog(name string) (*cachedLog, error) {
	log, err := c.dir.Log(name)
	if err != nil {
		return nil, err
	}
	return &cachedLog{name: name, log: log}, log.Load()
}

// countBytes counts the bytes that a log has got. isNew tells whether the cache sees the log for
// the first time.
func (c *cache) countBytes(l *cachedLog, bytes int64, isNew bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if isNew {
		c.logs = append(c.logs, l)
	}
	l.counted += bytes
	c.bytes += bytes
}

// shrink removes logs until the cache is below its limit.
func (c *cache) shrink() {
	c.mu.Lock()
	var old []*cachedLog
	for c.bytes > c.limit {
		victim := c.leastRead()
		if victim == nil {
			break
		}
		old = append(old, victim)
	}
	c.mu.Unlock()
	for _, victim := range old {
		victim.drop()
	}
}

// evictOne removes the least recently read log. It returns false if all are in use.
func (c *cache) evictOne() bool {
	c.mu.Lock()
	victim := c.leastRead()
	c.mu.Unlock()
	if victim != nil {
		victim.drop()
	}
	return victim != nil
}

// leastRead removes the least recently read log from the list and returns it, or nil if all are in
// use. The caller holds the lock.
func (c *cache) leastRead() *cachedLog {
	found := -1
	for i, l := range c.logs {
		if !l.busy.Load() && (found < 0 || l.lastRead.Load() < c.logs[found].lastRead.Load()) {
			found = i
		}
	}
	if found < 0 {
		return nil
	}
	l := c.logs[found]
	c.logs = slices.Delete(c.logs, found, found+1)
	c.bytes -= l.counted
	return l
}

// remove deletes the files of a log.
func (c *cache) remove(l *cachedLog) {
	err := errors.Join(c.dir.Remove(l.name), removeAborted(c.files, c.abortedPath(l.name)))
	if err != nil && !errors.Is(err, wal.ErrClosed) {
		c.log.Warn("could not remove records from the cache", "name", l.name, "error", err)
	}
}

// abortedPath returns the path of the file with the aborted transactions of a run.
func (c *cache) abortedPath(run string) string {
	return filepath.Join(c.dir.Path(), run+abortedSuffix)
}

// keepLog takes back a log that leastRead has returned.
func (c *cache) keepLog(l *cachedLog) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.logs = append(c.logs, l)
	c.bytes += l.counted
}
