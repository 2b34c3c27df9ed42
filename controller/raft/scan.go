package raft

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"

	"github.com/hashicorp/raft"
)

// The suffixes with which the library marks the new first or last segment during a truncation.
const (
	startSuffix = ".START"
	endSuffix   = ".END"
)

// place is where an entry is stored, or should be.
type place struct {
	path   string
	offset int
	index  uint64
}

// gap is damage that is followed by a later write or segment. A write begins after the previous one
// is synced, so a gap is never a torn write.
type gap struct {
	from, resume place
}

// logScan is what the segments of a log contain.
type logScan struct {
	start          place  // of the first segment
	last, lastTerm uint64 // of the last valid entry; 0 if there is none
	end            place  // after that entry; the last segment may have invalid bytes from here on
	tail           []byte // those bytes
	gaps           []gap
}

// scanLog verifies all segments and calls visit for each valid entry. It changes nothing.
func scanLog(dir string, visit func(*raft.Log) error) (*logScan, error) {
	segments, err := listSegments(dir)
	if err != nil {
		return nil, err
	}
	s := &logScan{end: place{path: dir, offset: -1}}
	for i, segment := range segments {
		if i == 0 {
			s.start = segment
		} else if len(s.tail) > 0 || s.end.index != segment.index {
			s.gaps = append(s.gaps, gap{s.end, segment})
		}
		if err := s.scanSegment(segment, visit); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func (s *logScan) scanSegment(at place, visit func(*raft.Log) error) error {
	b, err := awaitFile(at.path)
	if err != nil {
		return err
	}
	for at.offset < len(b) {
		var l raft.Log
		entry, size := nextEntry(b[at.offset:])
		_, err := decodeEntry(at.index, entry, &l)
		if errors.Is(err, errCorrupt) {
			resume, found := findLaterWrite(b, at, s.lastTerm)
			if !found {
				break
			}
			s.gaps = append(s.gaps, gap{at, resume})
			at = resume
			continue
		}
		if err == nil {
			err = visit(&l)
		}
		if err != nil {
			return fmt.Errorf("%s: entry %d: %w", at.path, at.index, err)
		}
		s.last, s.lastTerm = l.Index, l.Term
		at.offset += size
		at.index++
	}
	s.end, s.tail = at, b[at.offset:]
	return nil
}

// nextEntry returns the entry at the start of b, and its size with the library's length prefix. It
// returns nil if the length is invalid.
func nextEntry(b []byte) (entry []byte, size int) {
	n, prefix := binary.Uvarint(b)
	if prefix <= 0 || n > uint64(len(b)-prefix) {
		return nil, 0
	}
	return b[prefix : prefix+int(n)], prefix + int(n)
}

// maxWriteEntries is more than the number of entries that Raft stores with one call.
const maxWriteEntries = 128

// findLaterWrite searches the bytes after a damaged entry for a valid entry of a later write. The
// damage may include lengths, so it tries every offset. The checksum covers the entry's index,
// which is not stored, but is close to the first index of its write. term is that of the last valid
// entry: an entry of an older term is stale data in a reused block.
func findLaterWrite(b []byte, damaged place, term uint64) (place, bool) {
	for offset := damaged.offset + 1; offset < len(b); offset++ {
		entry, _ := nextEntry(b[offset:])
		if len(entry) < entryHeader || entry[4] != entryVersion {
			continue
		}
		first := binary.BigEndian.Uint64(entry[6:])
		if first <= damaged.index || first-damaged.index > uint64(len(b)) {
			continue
		}
		for index := first; index < first+maxWriteEntries; index++ {
			var l raft.Log
			if _, err := decodeEntry(index, entry, &l); err == nil && l.Term >= term {
				return place{damaged.path, offset, index}, true
			}
		}
	}
	return place{}, false
}

// listSegments returns the segments that the log has once the library has completed an interrupted
// truncation.
func listSegments(dir string) (segments []place, err error) {
	entries, err := awaitDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	const digits = 20
	for _, e := range entries { // sorted by name
		name := e.Name()
		if e.IsDir() || len(name) < digits {
			continue
		}
		index, err := strconv.ParseUint(name[:digits], 10, 64)
		if err != nil || index == 0 {
			continue
		}
		segment := place{path: filepath.Join(dir, name), index: index}
		switch name[digits:] {
		case "":
			segments = append(segments, segment)
		case startSuffix:
			segments = []place{segment}
		case endSuffix:
			if n := len(segments); n > 0 && segments[n-1].index == index {
				segments = segments[:n-1]
			}
			return append(segments, segment), nil
		}
	}
	return segments, nil
}

// lastSegment returns the last segment of a log and its first index. path is "" if there is none.
func lastSegment(dir string) (index uint64, path string, err error) {
	segments, err := listSegments(dir)
	if len(segments) == 0 {
		return 0, "", err
	}
	last := segments[len(segments)-1]
	return last.index, last.path, nil
}
