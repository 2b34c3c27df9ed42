package segments

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"weir/protocol/record"
	"weir/wal/vfs"
)

// The ends of the names of Kafka's files.
const (
	logSuffix     = ".log"
	indexSuffix   = ".index"
	abortedSuffix = ".txnindex"
	stateSuffix   = ".snapshot"
	swapSuffix    = ".swap"    // replaces other segments
	cleanedSuffix = ".cleaned" // unfinished
	epochsFile    = "leader-epoch-checkpoint"
)

// segment is one file of the log. It does not change after Open, except for what is learned from
// reading it.
type segment struct {
	base int64  // the offset in the name: all records have this offset or a higher one
	swap string // swapSuffix if Kafka had not renamed the file yet
	// size is the size of the valid batches, or -1 as long as the file was not opened.
	size  atomic.Int64
	index atomic.Pointer[index]
	// What Kafka's files say, unless Open had to check the segment.
	hasIndex, hasAborted bool
	isChecked            bool
	aborted              []record.AbortedTxn // if it was checked
}

// name returns the name of a file that belongs to the segment.
func (s *segment) name(suffix string) string { return fileName(s.base, suffix) + s.swap }

func fileName(offset int64, suffix string) string { return fmt.Sprintf("%020d%s", offset, suffix) }

// listFolder finds the segments that count, by the rules of Kafka's LogLoader: a .cleaned file is
// an unfinished compaction, and so are all .swap files from its offset on. Other .swap files
// replace the segments from their first offset to their last.
func (p *Part) listFolder() (hasEpochs bool, err error) {
	entries, err := p.fs.ReadDir(p.dir)
	if err != nil {
		return hasEpochs, err
	}
	plain := make([]*segment, 0, 2)
	var swaps []*segment
	names := make(map[string]bool, len(entries))
	unfinished := int64(-1)
	for _, e := range entries {
		name := e.Name()
		switch {
		case name == epochsFile:
			hasEpochs = true
		case strings.HasSuffix(name, logSuffix):
			s, err := p.newSegment(name, "")
			if err != nil {
				return hasEpochs, err
			}
			plain = append(plain, s)
		case strings.HasSuffix(name, logSuffix+swapSuffix):
			s, err := p.newSegment(name, swapSuffix)
			if err != nil {
				return hasEpochs, err
			}
			swaps = append(swaps, s)
		case strings.HasSuffix(name, cleanedSuffix):
			at, err := parseOffset(name)
			if err == nil && (unfinished < 0 || at < unfinished) {
				unfinished = at
			}
		case strings.HasSuffix(name, stateSuffix):
			if at, err := parseOffset(name); err == nil {
				p.snapshots = append(p.snapshots, at)
			}
		default:
			names[name] = true
		}
	}
	if unfinished >= 0 {
		swaps = slices.DeleteFunc(swaps, func(s *segment) bool { return s.base >= unfinished })
	}
	if p.segments, err = p.replaceSegments(plain, swaps); err != nil {
		return hasEpochs, err
	}
	for _, s := range p.segments {
		s.hasIndex = names[s.name(indexSuffix)]
		s.hasAborted = names[s.name(abortedSuffix)]
	}
	return hasEpochs, nil
}

func (p *Part) newSegment(name, swap string) (*segment, error) {
	base, err := parseOffset(name)
	if err != nil {
		return nil, fmt.Errorf("%s: the name contains no offset, so this is not a Kafka segment", p.path(name))
	}
	s := &segment{base: base, swap: swap}
	s.size.Store(-1)
	return s, nil
}

func parseOffset(name string) (int64, error) {
	digits, _, _ := strings.Cut(name, ".")
	at, err := strconv.ParseUint(digits, 10, 63)
	return int64(at), err
}

// replaceSegments returns the segments that count in the order of their offsets.
func (p *Part) replaceSegments(plain, swaps []*segment) ([]*segment, error) {
	if len(swaps) == 0 {
		return plain, nil // ReadDir has sorted them
	}
	first, last := swaps[0].base, int64(-1)
	for _, s := range swaps {
		next, _, err := p.nextOffset(s)
		if err != nil {
			return nil, err
		}
		last = max(last, next-1)
	}
	plain = slices.DeleteFunc(plain, func(s *segment) bool {
		return s.base == first || s.base > first && s.base <= last
	})
	all := append(plain, swaps...)
	slices.SortFunc(all, func(a, b *segment) int { return int(min(1, max(-1, a.base-b.base))) })
	return all, nil
}

// openSegment opens the log of a segment, and returns the size of its valid batches.
func (p *Part) openSegment(s *segment) (f vfs.File, size int64, err error) {
	f, err = p.fs.OpenFile(p.path(s.name(logSuffix)), os.O_RDONLY, 0)
	if err != nil {
		return nil, 0, err
	}
	if size = s.size.Load(); size >= 0 {
		return f, size, nil
	}
	info, err := f.Stat()
	if err != nil {
		f.Close()
		return nil, 0, err
	}
	s.size.Store(info.Size())
	return f, info.Size(), nil
}
