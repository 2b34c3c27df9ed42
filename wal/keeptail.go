package wal

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"weir/internal/sys/direntry"
	"weir/internal/sys/syserr"
	"weir/wal/vfs"
)

// errTailTooLarge leaves the log unchanged and its directory online.
var errTailTooLarge = errors.New("the records to truncate may be the only copy, and cannot be kept as a cut tail")

// SetAsideFrom is like TruncateTo, but keeps the intact batches as a cut tail and logs where. It
// copies at most one segment, and renames the later ones. After a crash at any point, each batch is
// in the log, in a cut tail, or in both. If the copy does not fit, the error wraps syscall.ENOSPC.
func (l *Log) SetAsideFrom(offset int64) error {
	retention := l.dir.opts.CutTailRetention
	return l.truncate(offset, retention < 0 || retention >= time.Millisecond)
}

// keepTail keeps the batches that the cut c removes. If moved is set, files are missing from the
// log, and it is unusable unless the caller completes the cut.
func (l *Log) keepTail(segs []*segment, c cutPoint) (moved bool, err error) {
	d, s, later := l.dir, segs[c.segIndex], segs[c.segIndex+1:]
	from, end := max(c.end, s.base), l.end.Load()
	if s.size.Load() == c.pos && len(later) == 0 {
		return false, nil
	}
	// The copy may use the reserve, because the cut frees as much.
	need := s.size.Load() - c.pos + probeBytes
	if st, err := d.fs.Statfs(d.path); err == nil && st.Usable < need {
		d.opts.Disk.NoSpace(need)
		return false, fmt.Errorf("%s: offsets %d to %d: %w: %w; free %d bytes, or set "+
			"log.cut.tail.retention.ms=0 to discard them", l.path, from, end-1, errTailTooLarge,
			syserr.ErrNoSpace, need-st.Usable)
	}
	dir, err := l.makeCutTail()
	if err != nil {
		return false, err
	}
	if err := s.copyCut(c, dir); err != nil {
		return false, errors.Join(err, d.fs.RemoveAll(dir))
	}
	if len(later) > 0 {
		if err := l.flush.lowerCheckpoint(c.position(s), s.base); err != nil {
			return false, errors.Join(err, d.fs.RemoveAll(dir))
		}
		if err := l.moveSegments(later, dir); err != nil {
			return true, err
		}
	}
	d.log.Warn("truncated records, which may have been acknowledged, are kept as a cut tail; read them "+
		"with `weir kafka-dump-log` before log.cut.tail.retention.ms has passed",
		"log", l.name, "first", from, "last", end-1, "path", dir)
	return len(later) > 0, nil
}

// makeCutTail creates a new directory for a cut tail.
func (l *Log) makeCutTail() (string, error) {
	for ms := l.dir.nowMs(); ; ms++ {
		dir := l.cutTailPath(ms)
		if _, err := l.dir.fs.Stat(dir); notExist(err) {
			l.dir.cutTails.add(dir, ms)
			return dir, l.dir.fs.MkdirAll(dir, 0o755)
		} else if err != nil {
			return "", err
		}
	}
}

// copyCut durably copies the batches that c removes from s to the new directory dir.
func (s *segment) copyCut(c cutPoint, dir string) error {
	if s.isDamaged() {
		c.pos = 0 // the cut may not be at an entry
	}
	err := s.copyIntact(c.pos, s.size.Load(), c.end, dir, func() error { return nil })
	if isMissing := notExist(err) && s.isDamaged(); err != nil && !isMissing {
		return err
	}
	return syncOrNil(errors.Join(s.dir.fs.SyncDir(dir), s.dir.fs.SyncDir(s.log.path)))
}

// moveSegments durably moves the last segments of the log to dir. The last file goes first, so that
// the remaining files are always consecutive.
func (l *Log) moveSegments(segs []*segment, dir string) error {
	if l.handle != nil {
		l.closeHandle()
		l.dir.writers.remove(l)
	}
	closeSegments(segs)
	if err := l.dropSidecars(segs); err != nil {
		return err
	}
	for _, s := range slices.Backward(segs) {
		l.names.Lock()
		err := l.dir.fs.Rename(s.path(), dir+"/"+segmentName(s.index))
		l.names.Unlock()
		if err != nil && !notExist(err) {
			return err
		}
	}
	if err := l.dir.fs.SyncDir(dir); err != nil {
		return syncError(err)
	}
	l.dirDirty.Store(true)
	return l.syncNames()
}

// DetachCutTails durably moves the cut tails of a log to the top of the directory, so that they outlive
// Remove until they expire.
func (d *Dir) DetachCutTails(name string) error {
	if err := checkName(name); err != nil {
		return err
	}
	entries, err := d.fs.ReadDir(d.path + "/" + name)
	if err != nil && !notExist(err) {
		return fmt.Errorf("list the cut tails: %w", err)
	}
	for _, e := range entries {
		ms, ok := parseCutTail(e)
		if !ok {
			continue
		}
		detached := fmt.Sprintf("%s.%d%s", name, ms, direntry.CutSuffix)
		from, to := d.path+"/"+name+"/"+e.Name(), d.path+"/"+detached[max(len(detached)-maxNameLen, 0):]
		if err := vfs.Move(d.fs, from, to); notExist(err) {
			continue // it has just expired
		} else if err != nil {
			return fmt.Errorf("keep a cut tail: %w", err)
		}
		d.cutTails.add(to, ms)
		if err := d.fs.SyncDir(d.path); err != nil {
			return d.fail("keep "+from, syncError(err))
		}
		d.log.Info("moved a cut tail out of a log that is being removed", "from", from, "path", to)
	}
	return nil
}
