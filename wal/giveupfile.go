package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"weir/protocol/record"
	"weir/wal/vfs"
)

// originalSuffix ends the name of the copy of a damaged segment.
const originalSuffix = ".damaged"

// newFile is a segment after its damage was given up.
type newFile struct {
	plan  *givingUp
	index uint64
	old   *segment // nil if the file is missing
	lost  []Damage

	// The results of countIntact.
	scanned bool
	entries uint64
	batches int
}

// scanIntact calls onBatch with the place of each intact batch of the old file, in order, and
// returns the number of entries.
func (f *newFile) scanIntact(onBatch func(file io.ReaderAt, at, size int64)) (uint64, error) {
	s := f.old
	if s == nil || s.size.Load() == 0 {
		return 0, nil
	}
	file, err := s.acquire()
	if err != nil {
		return 0, err
	}
	defer file.release()
	sc := newScanner(file, s.base)
	sc.following = s.next.Load()
	last := int64(-1)
	sc.onBatch = func(at int64, b batchInfo) {
		if at > last { // the first batches of an invalid entry are scanned twice
			last = at
			onBatch(file, at, b.size)
		}
	}
	err = sc.scanDurable(s.size.Load())
	return sc.entries, err
}

func (f *newFile) countIntact() (err error) {
	f.scanned = true
	f.entries, err = f.scanIntact(func(io.ReaderAt, int64, int64) { f.batches++ })
	return err
}

func (f *newFile) isEmpty() bool {
	return f.scanned && f.batches == 0 &&
		!slices.ContainsFunc(f.lost, func(d Damage) bool { return d.From < d.To })
}

func (f *newFile) remove() error {
	l := f.plan.log
	f.old.closeForGood()
	if err := l.dropSidecars([]*segment{f.old}); err != nil {
		return err
	}
	if err := l.removeDataFile(f.index); err != nil {
		return err
	}
	return l.dir.fs.SyncDir(l.walPath())
}

// replace durably replaces the old file, unless it is intact and reaches the entry after.
func (f *newFile) replace(after uint64) error {
	if len(f.lost) == 0 && (!f.scanned || f.index+f.entries+uint64(f.old.pad) == after) {
		return nil
	}
	l := f.plan.log
	tmp := l.path + "/" + segmentName(f.index) + cleanSuffix
	err := writeSynced(l.dir.fs, tmp, func(out vfs.File) error { return f.write(out, after) })
	if err == nil && f.old != nil {
		f.old.closeForGood()
		err = l.dropSidecars([]*segment{f.old})
	}
	if err == nil {
		err = l.dir.fs.Rename(tmp, l.segmentPath(f.index))
	}
	if err != nil {
		return err
	}
	return l.dir.fs.SyncDir(l.walPath())
}

// write writes the intact batches and the substitutes for the lost ones, in the order of offsets.
func (f *newFile) write(out vfs.File, after uint64) error {
	p := entryPacker{out: out, left: after - f.index, target: packBytes}
	if f.old != nil {
		p.target = max(p.target, int(uint64(f.old.size.Load())/p.left))
	}
	lost := f.lost
	substituteBelow := func(offset int64) {
		for ; len(lost) > 0 && lost[0].To <= offset; lost = lost[1:] {
			p.add(f.plan.substitutes(lost[0]))
		}
	}
	var batch record.Batch
	_, err := f.scanIntact(func(file io.ReaderAt, at, size int64) {
		batch = slices.Grow(batch[:0], int(size))[:size]
		if _, err := file.ReadAt(batch, at); err != nil || !batch.CheckCRC() {
			p.err = errors.Join(p.err, err, fmt.Errorf("%s changes at byte %d", f.old.path(), at))
			return
		}
		if batch.BaseOffset() >= f.plan.log.Start() {
			substituteBelow(batch.BaseOffset())
		}
		if len(lost) == 0 || batch.NextOffset() <= lost[0].From || lost[0].From == lost[0].To {
			p.add(batch)
		}
	})
	substituteBelow(math.MaxInt64)
	return errors.Join(err, p.finish())
}

// entryPacker writes batches in a limited number of entries, and pads the file with the rest.
type entryPacker struct {
	out    vfs.File
	left   uint64 // entries that the file does not have yet
	target int    // an entry is written when it has this size
	entry  []byte
	size   int64
	err    error
}

func (p *entryPacker) add(batches []byte) {
	if p.entry = append(p.entry, batches...); len(p.entry) >= p.target && p.left > 1 {
		p.writeEntry()
	}
}

func (p *entryPacker) writeEntry() {
	if len(p.entry) > 0 && p.err == nil {
		data := append(binary.AppendUvarint(nil, uint64(len(p.entry))), p.entry...)
		_, p.err = p.out.Write(data)
		p.size += int64(len(data))
		p.left--
	}
	p.entry = p.entry[:0]
}

func (p *entryPacker) finish() error {
	if p.writeEntry(); p.err != nil {
		return p.err
	}
	return padFile(p.out, p.size+int64(p.left))
}

// keepOriginal durably copies the file of s if it has invalid bytes, into the directory dir. s
// may be nil.
func (s *segment) keepOriginal(dir string) error {
	if s == nil || !slices.ContainsFunc(s.findings().damage, func(d Damage) bool {
		return d.File == s.path() && d.Position < s.size.Load()+s.pad
	}) {
		return nil
	}
	in, err := s.acquire()
	if notExist(err) {
		return nil
	} else if err != nil {
		return err
	}
	defer in.release()
	fsys := s.dir.fs
	if err := fsys.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	err = writeSynced(fsys, dir+"/"+segmentName(s.index)+originalSuffix, func(out vfs.File) error {
		return copyPadded(out, in)
	})
	if err != nil {
		return err
	}
	return errors.Join(fsys.SyncDir(dir), fsys.SyncDir(s.log.path))
}

// writeSynced creates a file with durable contents. After an error it removes the file, because
// the disk may be full.
func writeSynced(fsys vfs.FS, name string, write func(vfs.File) error) error {
	f, err := fsys.Create(name)
	if err != nil {
		return err
	}
	if err = write(f); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, fsys.Remove(name))
	}
	return nil
}
