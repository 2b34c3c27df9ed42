package segments

import (
	"encoding/binary"
	"errors"
	"io"
	"os"
	"sort"

	"weir/protocol"
	"weir/wal/vfs"
)

const (
	// pointDistance is the distance between two points.
	pointDistance = 64 << 10
	// indexEntry is the size of an entry in Kafka's index: an offset minus that of the segment, and
	// the position of the batch that has it.
	indexEntry = 8
	indexChunk = 64 << 10 // how much of the index is read at once
)

// point is an entry of an index in memory.
type point struct {
	// offset is not below the first offset of the batch at position, and below that of the next
	// point.
	offset, position int64
	newestMs         int64 // the largest timestamp from here to the next point
}

type points []point

// index has points of a segment. The first is at its beginning.
type index struct {
	points
	hasTimes bool // newestMs is known
}

// add adds the next batch or message of a segment.
func (x *points) add(u *unit) {
	if n := len(*x); n > 0 && u.position < (*x)[n-1].position+pointDistance {
		last := &(*x)[n-1]
		last.newestMs = max(last.newestMs, u.newestMs)
		return
	}
	*x = append(*x, point{offset: u.first, position: u.position, newestMs: u.newestMs})
}

// find returns the index of the last point that is not behind an offset, or 0.
func (x points) find(offset int64) int {
	return max(0, sort.Search(len(x), func(i int) bool { return x[i].offset > offset })-1)
}

// findEnd returns the last point that is not behind an offset and a position.
func (x points) findEnd(offset, position int64) *point {
	after := sort.Search(len(x), func(i int) bool {
		return x[i].offset > offset || x[i].position > position
	})
	return &x[max(0, after-1)]
}

// loadIndex returns an index of a segment. It needs Kafka's index, or else all headers.
func (p *Part) loadIndex(s *segment, f vfs.File, size int64) (points, error) {
	if known := s.index.Load(); known != nil {
		return known.points, nil
	}
	if s.hasIndex {
		if found := p.readIndex(s, size); found != nil {
			s.index.Store(&index{points: found})
			return found, nil
		}
	}
	return p.loadPoints(s, f, size)
}

// readIndex reads Kafka's index of a segment, and keeps some of its entries. It returns nil if the
// file is missing or damaged.
func (p *Part) readIndex(s *segment, size int64) points {
	f, err := p.fs.OpenFile(p.path(s.name(indexSuffix)), os.O_RDONLY, 0)
	if err != nil {
		return nil
	}
	defer f.Close()
	found := points{{offset: s.base}}
	buffer := make([]byte, indexChunk)
	for from := int64(0); ; from += indexChunk {
		n, err := f.ReadAt(buffer, from)
		if err != nil && err != io.EOF {
			return nil
		}
		for entry := buffer[:n]; len(entry) >= indexEntry; entry = entry[indexEntry:] {
			offset := s.base + int64(binary.BigEndian.Uint32(entry))
			position := int64(binary.BigEndian.Uint32(entry[4:]))
			last := found[len(found)-1]
			// After a kill, the file ends in zeros. Then there can be entries behind the last
			// batch.
			if position >= size || position == 0 && offset == s.base && from+int64(n) > indexEntry {
				return found
			}
			if position < last.position || offset < last.offset {
				return nil
			}
			if position >= last.position+pointDistance {
				found = append(found, point{offset: offset, position: position})
			}
		}
		if n < indexChunk {
			return found
		}
	}
}

// loadPoints returns the points of a segment with timestamps. The first call goes through all
// headers, and then the points stay in memory.
func (p *Part) loadPoints(s *segment, f vfs.File, size int64) (points, error) {
	if known := s.index.Load(); known != nil && known.hasTimes {
		return known.points, nil
	}
	found := points{}
	for w := p.newWalk(s, f, 0, size); ; {
		u, err := w.step()
		// A client that reads up to the damage gets the error.
		if err == io.EOF || errors.Is(err, protocol.ErrMalformed) {
			s.index.Store(&index{found, true})
			return found, nil
		}
		if err != nil {
			return nil, err
		}
		found.add(&u)
	}
}

// seek returns the position of a batch before which no record has the offset or a higher one.
func (p *Part) seek(s *segment, f vfs.File, size, offset int64) (int64, error) {
	if size <= pointDistance {
		return 0, nil
	}
	all, err := p.loadIndex(s, f, size)
	if err != nil || len(all) == 0 {
		return 0, err
	}
	at := all[all.find(offset)]
	if at.position > 0 {
		u, err := p.newWalk(s, f, at.position, size).step()
		if err != nil || u.first > at.offset { // Kafka's index is damaged
			if all, err = p.loadPoints(s, f, size); err != nil || len(all) == 0 {
				return 0, err
			}
			at = all[all.find(offset)]
		}
	}
	return at.position, nil
}
