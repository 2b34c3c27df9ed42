package wal

import (
	"errors"
	"io"
	"slices"

	"weir/internal/sys/syserr"
)

// A few unreadable sectors in an otherwise readable segment are damage, not a failed disk. They are
// not read again, because a disk can take seconds to fail. Reads return invalid bytes in their
// place, which the checksums detect.
const (
	sectorBytes   = 4 << 10
	maxBadSectors = 256
)

// ReadAt implements io.ReaderAt.
func (f *readFile) ReadAt(b []byte, pos int64) (n int, err error) {
	bad := f.segment.badSectors.Load()
	if bad == nil {
		return f.File.ReadAt(b, pos)
	}
	for n < len(b) && err == nil {
		at, rest := pos+int64(n), b[n:]
		i, isBad := slices.BinarySearch(*bad, at-at%sectorBytes)
		if isBad {
			rest = rest[:min(int64(len(rest)), sectorBytes-at%sectorBytes)]
			for k := range rest {
				rest[k] = 0xff
			}
			n += len(rest)
			continue
		}
		if i < len(*bad) {
			rest = rest[:min(int64(len(rest)), (*bad)[i]-at)]
		}
		var got int
		got, err = f.File.ReadAt(rest, at)
		n += got
	}
	return n, err
}

// findBadSectors returns the positions of the unreadable sectors of a file, in order. It returns
// nil if there are none, or if the whole disk seems to fail.
func findBadSectors(f io.ReaderAt, size int64) (bad []int64) {
	buf := make([]byte, scanWindow)
	read := func(pos, n int64) error {
		if _, err := f.ReadAt(buf[:n], pos); !errors.Is(err, io.EOF) {
			return err
		}
		return nil
	}
	for from := int64(0); from < size; from = skipHole(f, from+scanWindow, size) {
		from -= from % sectorBytes
		if read(from, scanWindow) == nil {
			continue
		}
		for pos := from; pos < min(size, from+scanWindow); pos += sectorBytes {
			if err := read(pos, sectorBytes); err != nil {
				if bad = append(bad, pos); !syserr.IsDevice(err) || len(bad) > maxBadSectors {
					return nil
				}
			}
		}
	}
	if int64(len(bad))*sectorBytes >= size {
		return nil
	}
	return bad
}

// skipBadSectors reports whether the error of a read is explained by sectors that were not known to
// be bad. Further reads skip them.
func (f *readFile) skipBadSectors(err error) bool {
	if !syserr.IsDevice(err) {
		return false
	}
	info, err := f.Stat()
	if err != nil {
		return false
	}
	bad, known := findBadSectors(f.File, info.Size()), f.segment.badSectors.Load()
	if len(bad) == 0 || known != nil && len(bad) <= len(*known) {
		return false
	}
	f.segment.badSectors.Store(&bad)
	return true
}

// skipBadSectors is like that of readFile, for the error of a load. Only durable sectors count,
// because the log would be cut at the others, and appends would use them again.
func (r *recovery) skipBadSectors(err error) bool {
	if !syserr.IsDevice(err) || r.reading == 0 || r.reading > r.pos.segment {
		return false
	}
	s := r.newSegment(r.reading, 0)
	defer s.closeForGood()
	f, openErr := s.acquire()
	if openErr != nil {
		return false
	}
	defer f.release()
	if !f.skipBadSectors(err) {
		return false
	}
	bad := s.badSectors.Load()
	if info, err := f.Stat(); err != nil ||
		s.index == r.pos.segment && min(info.Size(), slices.Max(*bad)+sectorBytes) > r.pos.bytes {
		return false
	}
	if r.badSectors == nil {
		r.badSectors = map[uint64]*[]int64{}
	}
	r.badSectors[s.index] = bad
	return true
}

// newSegment returns a segment that skips the bad sectors which earlier attempts have found.
func (r *recovery) newSegment(index uint64, base int64) *segment {
	s := newSegment(r.log, index, base)
	s.badSectors.Store(r.badSectors[index])
	return s
}
