package tier

import (
	"fmt"
	"math"
	"time"

	"weir/broker/internal/remote/tier/object"
	"weir/broker/internal/replication/replica"
)

// known is what this broker knows of an older part by itself. A list of the bucket can have fewer
// objects than before, for example after somebody has changed key.prefix. Without this knowledge,
// consumers would miss the rest in silence.
type known struct {
	start    int64 // the offset of the first record, or -1
	end      int64 // the offset after the last record, or -1
	newestMs int64 // no record is newer
}

// nothing is what a broker knows before it has listed the objects. The records can then have any
// timestamp.
var nothing = known{start: -1, end: -1, newestMs: math.MaxInt64}

// Expect implements remotelog.Tiered.
func (p *part) Expect(start, end, newestMs int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	k := &p.known
	if k.start >= start && k.end >= end {
		return // nearly always, because followers call this after each Fetch
	}
	if k.start < 0 {
		k.newestMs = newestMs
	} else if k.end < end {
		k.newestMs = max(k.newestMs, newestMs)
	}
	if k.end < end {
		p.listedAt = time.Time{} // the leader has uploaded objects that the last list lacks
	}
	k.start = max(k.start, start)
	k.end = max(k.end, end)
	p.view.Store(p.bound(*p.view.Load()))
}

// bound returns a view without the objects below p.cut, and sets where it starts and ends. The
// caller holds p.mu.
func (p *part) bound(v view) *view {
	n := 0
	for n < len(v.objects) && v.objects[n].End <= p.cut {
		n++
	}
	v.objects = v.objects[n:]
	k := p.known
	end := max(v.highest+1, p.cut)
	if !v.listed {
		end = max(end, v.end)
	}
	v.start, v.end = end, end
	switch {
	case len(v.objects) > 0:
		v.start = max(v.objects[0].Start, p.cut)
	case !v.listed && !v.mayBeEmpty && k.start < 0:
		v.start = -1
	}
	from := max(k.start, p.cut)
	if from >= k.end || v.start < 0 {
		return &v
	}
	// The objects that begin or end the part may have vanished.
	v.mayBeEmpty = false
	v.end = max(v.end, k.end)
	if len(v.objects) == 0 || k.start >= 0 && from < v.start {
		v.start = from
	}
	return &v
}

// remember notes the range of a new list, or of an upload, for later lists. The caller holds p.mu.
func (p *part) remember() {
	if v := p.view.Load(); v.start < v.end {
		p.known = known{v.start, v.end, p.newestMs()}
	}
}

// newestMs does NewestMs. The caller holds p.mu.
func (p *part) newestMs() int64 {
	v := p.view.Load()
	if v.start < 0 || v.start == v.end {
		return -1
	}
	newest := int64(-1)
	if _, _, isMissing := v.firstGap(v.end); isMissing {
		newest = p.known.newestMs
	}
	for _, o := range v.objects {
		newest = max(newest, o.NewestMs)
	}
	return newest
}

// gapAt returns the offsets that are missing between object i and the object before it. If i is the
// number of objects, gapAt returns those that are missing after the last object.
func (v *view) gapAt(i int) (from, to int64, ok bool) {
	from, to = max(v.start, object.EndBefore(v.objects, i)), v.end
	if i < len(v.objects) {
		to = v.objects[i].Start
	}
	return from, to, from < to
}

// firstGap returns the first offsets below limit that should be in the part, but are in no object.
func (v *view) firstGap(limit int64) (from, to int64, ok bool) {
	for i := range len(v.objects) + 1 {
		if from, to, ok = v.gapAt(i); ok && from < limit {
			return from, min(to, limit), true
		}
	}
	return 0, 0, false
}

// lacksEnd reports whether the bucket lacks the records directly before those of the log.
func (v *view) lacksEnd(c *replica.Copyable) bool {
	return v.highest+1 < min(v.end, c.Start) && v.start < min(v.end, c.Start)
}

// missingError is the error for offsets that are in no object. Their objects were deleted, hidden
// or renamed, but not by a broker. After OFFSET_OUT_OF_RANGE, consumers would begin again at the
// first or the last record without a warning.
type missingError struct {
	from, to int64
	where    string
}

func (e *missingError) Error() string {
	return fmt.Sprintf("the objects with offsets %d to %d are missing under %s: check the bucket name and "+
		"key.prefix, or restore the objects. To abandon these records, delete all records before offset %d with "+
		"weir kafka-delete-records", e.from, e.to-1, e.where, e.to)
}

func (p *part) missing(from, to int64) error {
	return &missingError{from, to, p.s.partitionPrefix(p.id)}
}

// reportMissing logs which records are missing, each time that this changes. The caller holds
// p.working.
func (p *part) reportMissing(topic string, c *replica.Copyable) {
	v := p.view.Load()
	from, to, isMissing := v.firstGap(c.Start)
	if p.reported == [2]int64{from, to} {
		return
	}
	p.reported = [2]int64{from, to}
	if !isMissing {
		p.s.log.Info("tiered storage has all records again", "topic", topic, "partition", p.id.Partition)
		return
	}
	attrs := []any{"topic", topic, "partition", p.id.Partition, "error", p.missing(from, to)}
	if v.lacksEnd(c) {
		attrs = append(attrs, "uploads", "paused until then")
	}
	p.s.log.Error("remote records are missing, and clients that fetch them get an error", attrs...)
}
