package wal

import (
	"encoding/binary"
	"io"
	"math"
	"os"
	"slices"

	"weir/protocol/record"
)

// This file decides which data files belong to a log.

// loadFiles loads the data files in order. It stops at the first file that does not fit.
func (r *recovery) loadFiles(files []uint64) error {
	l := r.log
	if !slices.Contains(files, r.pos.segment) {
		r.pos = position{}
	}
	first := 0 // first of the files that still exist
	for i, index := range files {
		durable := index < r.pos.segment
		if i > first && index < r.covered {
			if err := r.removeFiles(files[i : i+1]); err != nil {
				return err
			}
			continue
		}
		if i > first && index != r.index {
			l.dir.log.Warn("data files are not contiguous", "log", l.name, "file", index,
				"expected", r.index)
			offset, err := r.firstOffset(index)
			switch {
			case err != nil:
				return err
			// Everything before this file is below the log start: a crash has interrupted
			// retention.
			case offset <= r.checkpoint.start:
				if err := r.removeFirst(files[first:i]); err != nil {
					return err
				}
				first = i
			case !durable && index != r.pos.segment:
				return r.removeFiles(files[i:])
			}
		}
		r.follows = index == max(r.index, 1)
		whole, err := r.loadFile(index, files[i+1:], durable)
		if err != nil {
			return err
		}
		if whole {
			continue
		}
		// A crash may restore a part of a file that retention has removed before it was synced.
		deleted, err := r.belowStart(files[i+1:])
		switch {
		case err != nil:
			return err
		case deleted:
			if err := r.removeFirst(files[first : i+1]); err != nil {
				return err
			}
			first = i + 1
		case !durable:
			return r.removeFiles(files[i+1:])
		}
	}
	if len(files) > 0 {
		return nil
	}
	// The directory was created, but the first file was not, or was lost.
	r.index = max(r.index, 1)
	l.dirDirty.Store(true)
	r.segs = []*segment{newSegment(l, r.index, r.next)}
	return l.createFile(r.index)
}

// firstOffset returns the first offset in a data file, or math.MaxInt64 if the file is too short.
func (r *recovery) firstOffset(index uint64) (int64, error) {
	f, err := r.log.dir.fs.OpenFile(r.log.walPath()+"/"+segmentName(index), os.O_RDONLY, 0)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	var b [maxPrefix + record.HeaderSize]byte
	got, err := f.ReadAt(b[:], 0)
	if err != nil && err != io.EOF {
		return 0, err
	}
	_, n := binary.Uvarint(b[:min(got, maxPrefix)])
	if n <= 0 || got-n < 8 {
		return math.MaxInt64, nil
	}
	return record.Batch(b[n:]).BaseOffset(), nil
}

// belowStart reports whether the log start is not in the files that were read so far, but in those
// after them.
func (r *recovery) belowStart(later []uint64) (bool, error) {
	if len(later) == 0 || r.segs[len(r.segs)-1].next.Load() > r.checkpoint.start {
		return false, nil
	}
	offset, err := r.firstOffset(later[0])
	return err == nil && offset <= r.checkpoint.start, err
}

// removeFirst removes the first files of the log, so that the log begins with the file after them.
func (r *recovery) removeFirst(files []uint64) error {
	if err := r.removeFiles(files); err != nil {
		return err
	}
	closeSegments(r.segs)
	r.segs = nil
	r.next = 0
	r.index = 0
	r.covered = 0
	return nil
}

// removeFiles removes files, last first, so that the remaining files are always consecutive.
func (r *recovery) removeFiles(files []uint64) error {
	for i := len(files) - 1; i >= 0; i-- {
		r.log.dir.log.Warn("removing a data file that does not belong to the log", "log",
			r.log.name, "file", files[i])
		if err := r.log.dir.fs.Remove(r.log.walPath() + "/" + segmentName(files[i])); err != nil &&
			!notExist(err) {
			return err
		}
	}
	return nil
}
