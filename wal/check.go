package wal

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"weir/internal/sys/direntry"
	"weir/wal/vfs"
)

// checkers is the number of logs that Check reads concurrently.
const checkers = 4

// Checked is the result of Check.
type Checked struct {
	Logs []CheckedLog // sorted by name
	// Repairs are the defects of the directory's own files that the next start repairs.
	Repairs []Repair
}

// CheckedLog is the result of Check for one log.
type CheckedLog struct {
	Name     string
	Size     int64    // of the segments that were verified, in bytes
	Damage   []Damage // in order
	Repairs  []Repair
	CutTails []Stray
	Err      error // why the log could not be verified completely
}

// Repair is a defect that loading repairs without help. A crash can cause most of them.
type Repair struct {
	Path   string
	Action string // what is wrong, and what loading does
}

// Check verifies all files of the logs in a directory, including logs that only the checkpoint
// knows. It changes nothing. The caller holds the directory's lock. progress gets the number of
// bytes that are done and their total; its calls do not overlap.
func Check(path string, progress func(done, total int64)) (*Checked, error) {
	d := &Dir{
		path: path, fs: vfs.ReadOnly, log: slog.New(slog.DiscardHandler),
		opts: Options{Now: time.Now, MaxOpen: DefaultMaxOpen},
	}
	d.initClocks()
	journal, damaged, err := readJournal(d.fs, path)
	if err != nil {
		return nil, err
	}
	d.journal = journal
	names, err := d.namesToCheck()
	if err != nil {
		return nil, err
	}
	c := &Checked{Logs: make([]CheckedLog, len(names))}
	const withoutPositions = ": logs are scanned, and damage in their last segments is cut off"
	if damaged {
		c.Repairs = []Repair{{journal.path(), "damaged" + withoutPositions}}
	} else if len(journal.states) == 0 && len(names) > 0 {
		c.Repairs = []Repair{{journal.path(), "missing or empty" + withoutPositions}}
	}
	var mu sync.Mutex
	var done, total int64
	for _, name := range names {
		size, _ := TreeSize(d.fs, path+"/"+name+"/"+dataDir) // the check of the log reports errors
		total += size
	}
	work := workQueue{max: checkers}
	for i, name := range names {
		work.add(func() {
			result := &c.Logs[i]
			result.Name = name
			result.Err = result.check(newLog(d, name), func(bytes int64) {
				mu.Lock()
				defer mu.Unlock()
				done += bytes
				progress(done, total)
			})
		})
	}
	work.wait()
	return c, nil
}

// namesToCheck returns the logs that have a directory or had durable records, sorted.
func (d *Dir) namesToCheck() ([]string, error) {
	entries, err := d.fs.ReadDir(d.path)
	if err != nil {
		return nil, err
	}
	names := map[string]bool{}
	for name, st := range d.journal.states {
		if st.pos.segment != 0 {
			names[name] = true
		}
	}
	var deleted []string
	for _, e := range entries {
		if direntry.KindOf(e) == direntry.DeletedLog {
			deleted = append(deleted, e.Name())
		}
		if checkName(e.Name()) != nil || e.Type().IsRegular() {
			continue
		}
		if _, err := d.fs.Stat(d.path + "/" + e.Name() + "/" + dataDir); !notExist(err) {
			names[e.Name()] = true
		}
	}
	for _, name := range d.statesOfDeleted(deleted, entries) {
		delete(names, name)
	}
	return slices.Sorted(maps.Keys(names)), nil
}

func (c *CheckedLog) addRepair(path, format string, args ...any) {
	c.Repairs = append(c.Repairs, Repair{path, fmt.Sprintf(format, args...)})
}

// check fills in the result for a log that is not loaded.
func (c *CheckedLog) check(l *Log, progress func(bytes int64)) error {
	r := &recovery{log: l}
	err := r.inspect()
	defer closeSegments(r.segs)
	if errors.Is(err, vfs.ErrReadOnly) {
		return errors.New("a compaction was interrupted: start and stop the broker to finish it")
	}
	if err != nil || r.segs == nil {
		return err
	}
	c.addPlannedRepairs(r)
	start := r.checkpoint.start
	c.Damage, err = verifySegments(r.segs, start, func(s *segment) {
		s.closeFD(false)
		s.evictPoints()
		c.Size += s.size.Load() + s.pad
		progress(s.size.Load() + s.pad)
	})
	return errors.Join(err, c.checkSidecars(r), c.checkSnapshots(r), c.checkAborted(r, start),
		c.listCutTails(r))
}

// addPlannedRepairs describes what recovery.repair would do to the segments.
func (c *CheckedLog) addPlannedRepairs(r *recovery) {
	l := r.log
	if r.torn != nil {
		tail := r.cutSegment()
		c.addRepair(tail.path(), "the last %d bytes were not synced and are incomplete (%v): the log "+
			"is cut at offset %d", r.torn.size-tail.size.Load(), r.torn.cause, r.next)
	}
	for _, index := range r.aside {
		c.addRepair(l.segmentPath(index), "follows the unsynced end of the log at offset %d: it is "+
			"kept as a cut tail", r.next)
	}
	for _, index := range r.obsolete {
		c.addRepair(l.segmentPath(index), "left by an interrupted deletion or compaction: it is removed")
	}
	if r.found.cut {
		c.addRepair(l.path+"/"+cutName, "a truncation was interrupted: it is finished")
	}
}

// checkSidecars verifies the sidecars. That of a damaged segment is evidence, and is not rebuilt.
func (c *CheckedLog) checkSidecars(r *recovery) error {
	for _, s := range r.segs {
		if !slices.Contains(r.found.sidecars, s.index) || s.isDamaged() {
			continue
		}
		path := r.log.sidecarPath(s.index)
		if _, _, ok := r.log.readSidecar(s.index); ok {
			continue
		}
		if _, err := readAll(r.log.dir.fs, path); err != nil {
			return err
		}
		c.addRepair(path, "invalid: the index is rebuilt from its segment")
	}
	return nil
}

func (c *CheckedLog) checkSnapshots(r *recovery) error {
	for _, at := range r.found.snaps {
		path := r.log.snapshotPath(at)
		data, err := readAll(r.log.dir.fs, path)
		if err != nil {
			return err
		}
		if !isValidSnapshot(data) {
			c.addRepair(path, "invalid: the producer state is rebuilt from the log")
		}
	}
	return nil
}

// checkAborted verifies the files of the index of aborted transactions, and their chain.
func (c *CheckedLog) checkAborted(r *recovery, start int64) error {
	const rebuilt = ": the index of aborted transactions is rebuilt from the log"
	last := int64(-1)
	for _, first := range r.found.aborted {
		before, txns, err := r.log.readAborted(first)
		switch {
		case errors.Is(err, ErrCorrupt):
			c.addRepair(r.log.abortedPath(first), "invalid"+rebuilt)
			return nil
		case err != nil:
			return err
		case txns[len(txns)-1].LastOffset <= last:
			continue // the file before it has absorbed it
		case before != last && before >= start:
			c.addRepair(r.log.abortedPath(first), "the file before it is missing"+rebuilt)
			return nil
		}
		last = txns[len(txns)-1].LastOffset
	}
	return nil
}

// listCutTails also lists those that it cannot read, with the size -1.
func (c *CheckedLog) listCutTails(r *recovery) (err error) {
	for _, ms := range r.found.cutTails {
		path := r.log.cutTailPath(ms)
		size, failed := TreeSize(r.log.dir.fs, path)
		if failed != nil {
			size, err = -1, failed
		}
		c.CutTails = append(c.CutTails, Stray{Path: path, Size: size})
	}
	return err
}
