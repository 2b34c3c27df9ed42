package wal

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"weir/protocol/record"
)

// Recovery cuts a log at the first invalid byte that was not synced. That is usually a torn write,
// but it may be damage, so the intact batches after it are kept for a while in NAME/cut-MS, where
// MS is the time of the cut:
//
//	OFFSET.log  the intact batches in the rest of the segment, in the format of Kafka's segments
//	NNN         the later segments, unchanged
//
// SetAsideFrom uses the same layout. GiveUp keeps the originals of damaged segments there too.
const (
	cutTailPrefix           = "cut-"
	defaultCutTailRetention = 7 * 24 * time.Hour
)

// cutTail carries out the cut that recovery has decided on.
func (r *recovery) cutTail() error {
	l := r.log
	tail := r.cutSegment()
	// After a kill between the two steps, nothing else would show that the log was longer.
	r.checkpoint.hints = withHint(r.checkpoint.hints, HintShortened, 1)
	err := l.dir.journal.writeStates(map[string]state{l.name: r.checkpoint})
	if err != nil && !isSpace(err) {
		return err
	}
	ms := l.dir.nowMs()
	for slices.Contains(r.found.cutTails, ms) {
		ms++
	}
	attrs := []any{"log", l.name, "offset", r.next}
	if r.torn != nil {
		attrs = append(attrs, "file", tail.path(), "position", tail.size.Load(), "reason", r.torn.cause)
	}
	kept, err := r.keepCutTail(tail, l.cutTailPath(ms))
	if kept {
		r.found.cutTails = append(r.found.cutTails, ms)
		attrs = append(attrs, "kept in", l.cutTailPath(ms))
	}
	if isSpace(err) {
		attrs = append(attrs, "not kept", err)
		err = r.removeFiles(r.aside)
	}
	if err == nil && r.torn != nil {
		err = l.shortenFile(tail.index, tail.size.Load())
	}
	if err == nil {
		l.dir.log.Warn("truncated the incomplete end of a log, which was not synced", attrs...)
	}
	return err
}

// cutSegment returns the last segment that has a file.
func (r *recovery) cutSegment() *segment {
	if r.newTail && len(r.segs) > 1 {
		return r.segs[len(r.segs)-2]
	}
	return r.segs[len(r.segs)-1]
}

// keepCutTail stores the intact batches that are cut off in the directory dir, if there are any.
func (r *recovery) keepCutTail(tail *segment, dir string) (kept bool, err error) {
	fsys := r.log.dir.fs
	makeDir := func() error {
		err := fsys.MkdirAll(dir, 0o755)
		kept = kept || err == nil
		return err
	}
	// The last file goes first, so that the remaining files are always consecutive.
	for _, index := range slices.Backward(r.aside) {
		if err := makeDir(); err != nil {
			return kept, err
		}
		if err := fsys.Rename(r.log.segmentPath(index), dir+"/"+segmentName(index)); err != nil {
			return kept, err
		}
	}
	if r.torn != nil {
		err = tail.copyIntact(tail.size.Load(), r.torn.size, 0, dir, makeDir)
	}
	if kept && err == nil {
		err = syncOrNil(errors.Join(fsys.SyncDir(dir), fsys.SyncDir(r.log.path)))
	}
	return kept, err
}

// copyIntact copies the intact batches between two positions that end above offset to a durable
// file in dir. If there are any, it calls makeDir first.
func (s *segment) copyIntact(from, end, offset int64, dir string, makeDir func() error) error {
	f, err := s.acquire()
	if err != nil {
		return err
	}
	defer f.release()
	var batches []io.Reader
	last := int64(-1)
	sc := newScanner(f, 0)
	sc.good, sc.torn = from, true
	sc.onBatch = func(at int64, b batchInfo) {
		size := b.size
		if at > last && b.next > offset { // the first batches of an invalid entry are scanned twice
			batches, last = append(batches, io.NewSectionReader(f, at, size)), at
		}
	}
	if err := sc.scanDurable(end); err != nil || len(batches) == 0 {
		return err
	}
	in := bufio.NewReaderSize(io.MultiReader(batches...), scanWindow)
	first, err := in.Peek(record.HeaderSize)
	if err = errors.Join(err, makeDir()); err != nil {
		return err
	}
	out, err := s.dir.fs.Create(fmt.Sprintf("%s/%020d.log", dir, record.Batch(first).BaseOffset()))
	if err != nil {
		return err
	}
	if _, err = in.WriteTo(out); err == nil {
		err = out.Sync() // the file is new, so its failure says nothing about the logs
	}
	return errors.Join(err, out.Close())
}

func (l *Log) cutTailPath(ms int64) string {
	return fmt.Sprintf("%s/%s%d", l.path, cutTailPrefix, ms)
}

func parseCutTail(e os.DirEntry) (ms int64, ok bool) {
	digits, ok := strings.CutPrefix(e.Name(), cutTailPrefix)
	ms, err := strconv.ParseInt(digits, 10, 64)
	return ms, ok && err == nil && e.IsDir()
}

// cutTails are the directories with cut tails in the logs that were loaded.
type cutTails struct {
	mu    sync.Mutex
	cutMs map[string]int64 // by path
}

func (c *cutTails) add(path string, ms int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cutMs == nil {
		c.cutMs = make(map[string]int64)
	}
	c.cutMs[path] = ms
}

// expire removes the tails of d that are older than Options.CutTailRetention.
func (c *cutTails) expire(d *Dir) {
	if d.opts.CutTailRetention < 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for path, ms := range c.cutMs {
		if d.nowMs()-ms < d.opts.CutTailRetention.Milliseconds() {
			continue
		}
		delete(c.cutMs, path)
		if err := d.fs.RemoveAll(path); err != nil {
			d.log.Warn("could not remove the expired copy of a truncated tail, will retry at the next start",
				"path", path, "error", err)
		} else {
			d.log.Info("removed the expired copy of a truncated tail", "path", path)
		}
	}
}
