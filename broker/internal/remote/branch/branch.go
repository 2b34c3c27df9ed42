package branch

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"weir/broker/internal/remote/source"
	"weir/broker/internal/replication/remotelog"
	"weir/broker/internal/replication/remotelog/deletions"
	"weir/internal/sys/budget"
	"weir/internal/sys/direntry"
	"weir/internal/sys/steady"
	"weir/protocol"
	"weir/wal/vfs"
)

// Config configures a Branch.
type Config struct {
	Dir    string         // the data directory of the branch, which has the branch point
	Source *source.Client // it may be unreachable
	Point  *Point
	// CacheBytes limits the cache (branch.cache.bytes). Compacted topics do not count, because they
	// never leave it.
	CacheBytes int64
	// Copy fetches all records in the background and keeps them (branch.copy). The branch then no
	// longer needs the source.
	Copy   bool
	Logger *slog.Logger // nil discards messages
	// Files is the file system for the cache. nil uses that of the operating system.
	Files vfs.FS
	// Memory limits the responses of the source. It may be nil.
	Memory *budget.Pool

	patience time.Duration // for tests; 0 means defaultPatience
}

// Branch has the records of the source that belong to a branch point. It is safe for concurrent
// use.
type Branch struct {
	cfg      Config
	log      *slog.Logger
	cache    *cache
	packs    packs
	deleted  *deletions.File
	fetchers fetchers
	shared   sharedRequests
	outages  outages
	topics   map[string]*topic

	ctx      context.Context // ends when the branch is closed
	stop     context.CancelFunc
	running  sync.WaitGroup
	mu       sync.Mutex // held to start a goroutine
	closed   bool
	lastRead atomic.Int64 // steady time of the last read
}

// topic has the partitions of a topic.
type topic struct {
	name      string
	id        protocol.UUID // at the source; zero if the source has no ids
	keep      bool          // its records are copied at once, and never leave the cache
	parts     []*part
	isGone    atomic.Bool // the source no longer has the topic
	forgotten atomic.Bool // the branch no longer has the topic
}

const (
	cacheDir      = direntry.BranchCache
	deletionsFile = direntry.BranchDeletions
)

// Open opens a branch with the records that it has fetched before. It does not wait for the source.
func Open(c Config) (*Branch, error) {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.patience <= 0 {
		c.patience = defaultPatience
	}
	b := &Branch{cfg: c, log: c.Logger, topics: make(map[string]*topic, len(c.Point.Topics))}
	b.outages.log = b.log
	for i := range c.Point.Topics {
		t, err := b.newTopic(i, &c.Point.Topics[i])
		if err != nil {
			return nil, err
		}
		b.topics[t.name] = t
	}
	var deleted *deletions.File
	err := vfs.Direct(c.Files, vfs.Op{Kind: vfs.Rename, Path: c.Dir}, func() (err error) {
		deleted, err = deletions.Open(filepath.Join(c.Dir, deletionsFile))
		return err
	})
	if err != nil {
		return nil, err
	}
	b.deleted = deleted
	b.applyDeletions()
	if b.cache, err = openCache(c); err != nil {
		deleted.Close()
		return nil, err
	}
	b.packs.cache = b.cache
	if err := b.findRuns(); err != nil {
		deleted.Close()
		return nil, errors.Join(err, b.cache.close())
	}
	b.fetchers.init(c.Source, c.Memory)
	b.ctx, b.stop = context.WithCancel(context.Background())
	b.start(b.loadRuns)
	b.start(b.watchStarts)
	b.startCopying()
	return b, nil
}

func (b *Branch) newTopic(index int, from *Topic) (*topic, error) {
	id, err := from.id()
	if err != nil {
		return nil, fmt.Errorf("topic %s: %w", from.Name, err)
	}
	t := &topic{
		name:  from.Name,
		id:    id,
		keep:  b.cfg.Copy || isCompacted(from.Settings),
		parts: make([]*part, len(from.Partitions)),
	}
	for n := range t.parts {
		t.parts[n] = newPart(b, t, index, n, &from.Partitions[n])
	}
	return t, nil
}

// Part returns the older part of a partition, or nil if the branch does not have it.
func (b *Branch) Part(name string, partition int32) remotelog.Part {
	t := b.topics[name]
	if t == nil || t.forgotten.Load() || partition < 0 || int(partition) >= len(t.parts) {
		return nil
	}
	return t.parts[partition]
}

// Forget removes a topic from the branch, because it was deleted here. A new topic with its name
// then has no older part.
func (b *Branch) Forget(name string) error {
	t := b.topics[name]
	if t == nil || t.forgotten.Load() {
		return nil
	}
	if err := b.deleted.Add(deletions.Deletion{Topic: name, Partition: deletions.WholeTopic}); err != nil {
		return err
	}
	t.forgotten.Store(true)
	return nil
}

// Reset returns to the branch point: deleted topics and records are there again.
func (b *Branch) Reset() error {
	if err := b.deleted.Clear(); err != nil {
		return err
	}
	for _, t := range b.topics {
		t.forgotten.Store(false)
		for _, p := range t.parts {
			p.restore()
		}
	}
	return nil
}

// applyDeletions applies what was deleted before the last restart.
func (b *Branch) applyDeletions() {
	for _, d := range b.deleted.Before {
		t := b.topics[d.Topic]
		switch {
		case t == nil:
		case d.Partition == deletions.WholeTopic:
			t.forgotten.Store(true)
		case d.Partition >= 0 && int(d.Partition) < len(t.parts):
			t.parts[d.Partition].setDeleted(d.To)
		}
	}
}

// start runs a function in the background. It returns false if the branch is closed.
func (b *Branch) start(run func()) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.closed {
		b.running.Go(run)
	}
	return !b.closed
}

// Close stops all reads and closes the cache.
func (b *Branch) Close() error {
	b.mu.Lock()
	b.closed = true
	b.mu.Unlock()
	b.stop()
	b.running.Wait()
	b.fetchers.close()
	b.deleted.Close()
	return b.cache.close()
}

// nowMs returns a steady time.
func nowMs() int64 { return steady.Ms(time.Now()) }

// loadRuns opens what is in the cache, so that the cache knows its size.
func (b *Branch) loadRuns() {
	for _, t := range b.topics {
		for _, p := range t.parts {
			if b.ctx.Err() != nil {
				return
			}
			if err := p.load(); err != nil {
				b.outages.begin(theCache, err)
			}
		}
	}
}

// findRuns finds the records that the branch has fetched before.
func (b *Branch) findRuns() error {
	names, err := b.cache.dir.Names()
	if err != nil {
		return err
	}
	for _, name := range names {
		if number, ok := parsePackName(name); ok {
			if err := b.packs.loadPack(number, b.findPart); err != nil {
				b.outages.begin(theCache, err)
			}
			continue
		}
		p, start := b.findPart(name)
		if p == nil {
			b.log.Warn("removing unknown files from the branch cache", "name", name)
			if err := b.cache.dir.Remove(name); err != nil {
				return err
			}
			continue
		}
		p.found = append(p.found, start)
	}
	b.cache.shrink()
	return nil
}

// findPart returns the part and the first offset of the run with a name. The part is nil if the
// branch cannot have such a run.
func (b *Branch) findPart(run string) (p *part, start int64) {
	topics := b.cfg.Point.Topics
	index, n, start, ok := parseRunName(run)
	if !ok || index >= len(topics) || n >= len(topics[index].Partitions) {
		return nil, 0
	}
	return b.topics[topics[index].Name].parts[n], start
}
