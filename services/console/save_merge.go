package console

import (
	"container/heap"
	"context"
	"encoding/binary"
	"errors"
	"math"
	"net/http"

	"weir/client/fetch"
	"weir/client/jsonline"
	"weir/schema/records"
	"weir/schema/remote"
)

// fileMerge writes the matches of a sweep in the order of their timestamps, as far as partitions allow. Programs
// write the records again in the file's order, and in a compacted topic the last value of a key must stay the last.
//
// Invariants:
//
//  1. The lines of a partition are in the order of their offsets.
//  2. A lane holds at most share bytes. What does not fit is fetched again, so no file is needed.
//  3. Only the first lane of the queue fetches. A record whose turn has come is written without waiting in its lane,
//     so the merge progresses with any share.
type fileMerge struct {
	*sweep
	out   *fileResponse
	skips bool // unreadable records
	share int
	queue fileQueue
	line  []byte
}

// fileLane is a partition in a fileMerge.
type fileLane struct {
	partition int32
	rest      fetch.Range // is not in lines
	restTime  int64       // of the first match in rest, or unknownTime
	lines     []byte      // each after a header with its timestamp and length
	written   int         // bytes of lines
	maxBytes  int32       // of the next fetch
}

const (
	lineHeader  = 8 + 4
	unknownTime = math.MinInt64 // comes first, so that the lane fetches
	leastFetch  = 4 << 10
)

// time returns the timestamp of the lane's next line.
func (l *fileLane) time() int64 {
	if l.written == len(l.lines) {
		return l.restTime
	}
	return int64(binary.BigEndian.Uint64(l.lines[l.written:]))
}

// take removes the next line.
func (l *fileLane) take() []byte {
	begin := l.written + lineHeader
	l.written = begin + int(binary.BigEndian.Uint32(l.lines[begin-4:]))
	return l.lines[begin:l.written]
}

// fileQueue is a heap of lanes by time.
type fileQueue []*fileLane

func (q fileQueue) Len() int           { return len(q) }
func (q fileQueue) Less(i, j int) bool { return q[i].time() < q[j].time() }
func (q fileQueue) Swap(i, j int)      { q[i], q[j] = q[j], q[i] }
func (q *fileQueue) Push(l any)        { *q = append(*q, l.(*fileLane)) }

func (q *fileQueue) Pop() any {
	last := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return last
}

// secondTime returns the time up to which it is the turn of the first lane.
func (q fileQueue) secondTime() int64 {
	second := int64(math.MaxInt64)
	for _, l := range q[1:min(3, len(q))] {
		second = min(second, l.time())
	}
	return second
}

func newFileMerge(s *sweep, out *fileResponse, skips bool) *fileMerge {
	m := &fileMerge{sweep: s, out: out, skips: skips}
	for _, c := range s.cursors {
		if rest := c.rest(s.newest); rest.From < rest.To {
			m.queue = append(m.queue, &fileLane{partition: c.partition, rest: rest, restTime: unknownTime})
		}
	}
	return m
}

func (m *fileMerge) run(ctx context.Context) (err error) {
	for _, l := range m.queue {
		l.maxBytes = int32(min(max(m.share/2, leastFetch), fetch.MaxBytes))
	}
	for len(m.queue) > 0 && err == nil {
		switch l := m.queue[0]; {
		case l.written < len(l.lines):
			_, err = m.out.lines.Write(l.take())
		case l.rest.From < l.rest.To:
			if err = m.refill(ctx, l); err == nil {
				err = m.out.flushIfDue()
			}
		default:
			heap.Pop(&m.queue)
			continue
		}
		heap.Fix(&m.queue, 0)
	}
	return err
}

// refill fetches for the first lane, which has no lines.
func (m *fileMerge) refill(ctx context.Context, l *fileLane) error {
	fetched, next, err := m.read(ctx, l.partition, l.rest, l.maxBytes)
	if u, ok := errors.AsType[*unreadableRecord](err); ok && (m.skips || u.state != fetch.Committed) {
		err = nil
	}
	if err != nil {
		return err
	}
	l.lines, l.written, l.rest.From, l.restTime = l.lines[:0], 0, next, unknownTime
	turn := m.queue.secondTime()
	for i, r := range fetched {
		if wanted, err := m.wants(r); err != nil {
			return err
		} else if !wanted {
			continue
		}
		found, _ := m.codec.Decode(ctx, r.Record, records.Value)              // the line has the bytes in any case
		m.line, _ = jsonline.AppendDownload(m.line[:0], r.Record, found.JSON) // fails only for invalid JSON
		switch at := r.Timestamp.UnixMilli(); {
		case len(l.lines) == 0 && at <= turn:
			if _, err := m.out.lines.Write(m.line); err != nil {
				return err
			}
		case len(l.lines)+lineHeader+len(m.line) <= m.share:
			l.lines = binary.BigEndian.AppendUint64(l.lines, uint64(at))
			l.lines = binary.BigEndian.AppendUint32(l.lines, uint32(len(m.line)))
			l.lines = append(l.lines, m.line...)
		default:
			l.rest.From, l.restTime = r.Offset, at
			l.maxBytes = int32(max(int64(l.maxBytes)*int64(i)/int64(len(fetched)), leastFetch))
			return nil
		}
	}
	if len(l.lines) <= m.share/2 {
		l.maxBytes = min(2*l.maxBytes, fetch.MaxBytes)
	}
	return nil
}

// wants reports whether a record belongs in the file. It fails if that is unknown. An outage of the registry says
// nothing about the record, so it is never skipped.
func (m *fileMerge) wants(r fetch.Record) (bool, error) {
	if r.State != fetch.Committed {
		return false, nil
	}
	matches, err := m.matches(r.Record)
	if err == nil {
		return matches, nil
	}
	if outage, ok := errors.AsType[*remote.Unreachable](err); ok {
		return false, &failure{http.StatusBadGateway, "Some records cannot be searched. " + sentence(outage.Error())}
	}
	if m.skips {
		return false, nil
	}
	return false, &unreadableRecord{r.Partition, r.Offset, r.State, err}
}
