package branch

import (
	"fmt"
	"strconv"
	"strings"
	"sync"

	"weir/broker/internal/replication/remotelog"
	"weir/protocol"
	"weir/protocol/record"
	"weir/wal"
)

// maxPacked is the size up to which a run goes into a pack.
const maxPacked = 32 << 10

// pack is a log with small runs of many partitions. Creating a folder and a file for each of them
// would take several times as long as fetching the records. Each run is one record of the log: the
// key is the name of the run, and the value has its batches. These runs end where the branch ends,
// so they never grow.
type pack struct {
	*cachedLog
	runs []*run // changed only while the log is busy
}

// packEntry describes a run in a pack.
type packEntry struct {
	offset       int64 // of the record in the log of the pack
	size         int64
	maxTimestamp int64
}

// packs writes the packs of a branch.
type packs struct {
	cache *cache

	mu      sync.Mutex // held before the lock of a part
	current *pack      // gets the next run, or is nil
	next    int        // the number of the next pack
	builder record.Builder
	batch   []byte
}

const packPrefix = "pack-"

func packName(number int) string { return packPrefix + strconv.Itoa(number) }

func parsePackName(name string) (number int, ok bool) {
	number, err := strconv.Atoi(strings.TrimPrefix(name, packPrefix))
	return number, err == nil && number >= 0 && packName(number) == name
}

// fitsPack reports whether the records up to next can be a run in a pack. A topic that stays in the
// cache has its own logs, and so have batches without records, which readers must skip.
func (s *stream) fitsPack(records []byte, next int64) bool {
	if s.run != nil || s.p.topic.keep || next < s.p.end || len(records) > maxPacked {
		return false
	}
	for len(records) > 0 {
		b := record.Batch(records)
		if b.Count() == 0 {
			return false
		}
		records = records[b.Size():]
	}
	return true
}

// addRun stores the last records of a stream, and publishes them. It returns false after an error.
// The stream then tries a log of its own, which makes room on a full disk and reports the error.
func (x *packs) addRun(s *stream, records []byte) bool {
	defer x.cache.shrink()
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.current == nil && x.beginPack() != nil {
		return false
	}
	to := x.current
	offset := to.log.End()
	name := runName(s.p.topicIndex, int(s.p.number), s.next)
	if x.appendEntry(offset, name, records) != nil {
		x.endPack()
		return false
	}
	x.cache.countBytes(to.cachedLog, int64(len(x.batch)), len(to.runs) == 0)
	to.lastRead.Store(nowMs())
	s.publish(to.newRun(s.p, s.next, offset, records), s.p.end, true)
	if to.log.Size()+maxPacked > x.cache.runBytes {
		x.endPack()
	}
	return true
}

// appendEntry appends a record to the current pack. The caller holds the lock.
func (x *packs) appendEntry(offset int64, name string, records []byte) error {
	x.builder.Reset()
	x.builder.BaseOffset = offset
	x.builder.Add(0, []byte(name), records)
	x.batch = x.builder.AppendTo(x.batch[:0])
	return x.current.log.Append(x.batch, describeBatches(x.batch))
}

// beginPack opens a new pack. The caller holds the lock.
func (x *packs) beginPack() error {
	p, err := x.openPack(x.next)
	if err != nil {
		return err
	}
	p.busy.Store(true)
	x.current = p
	return nil
}

// endPack lets the cache remove the current pack when it needs room. The caller holds the lock.
func (x *packs) endPack() {
	if len(x.current.runs) == 0 {
		x.cache.remove(x.current.cachedLog)
	}
	x.current.busy.Store(false)
	x.current = nil
}

func (x *packs) openPack(number int) (*pack, error) {
	x.next = max(x.next, number+1)
	l, err := x.cache.openLog(packName(number))
	if err != nil {
		return nil, err
	}
	p := &pack{cachedLog: l}
	l.drop = func() {
		p.removeRuns()
		x.cache.remove(l)
	}
	return p, nil
}

// loadPack gives the parts their runs in a pack, while the branch is opened.
func (x *packs) loadPack(number int, findPart func(run string) (*part, int64)) error {
	from, err := x.openPack(number)
	if err != nil {
		return err
	}
	isKept := false // the branch was started with branch.copy later
	err = from.walkEntries(func(entry *record.Record) {
		p, start := findPart(string(entry.Key))
		if _, err := record.Check(entry.Value); err != nil || p == nil {
			return // the source is asked again
		}
		isKept = isKept || p.topic.keep
		p.insertRun(from.newRun(p, start, entry.Offset, entry.Value))
	})
	if !isKept {
		x.cache.countBytes(from.cachedLog, from.log.Size(), true)
	}
	return err
}

// walkEntries calls visit for each record of the pack.
func (k *pack) walkEntries(visit func(*record.Record)) error {
	var data record.Data
	defer data.Release()
	var buf []byte
	for from, end := k.log.Start(), k.log.End(); from < end; {
		data.Release()
		if err := k.log.Read(&data, from, end, maxFetch, true); err != nil {
			return err
		}
		batches, err := wal.ReadData(&data, &buf)
		if err != nil {
			return err
		}
		if from, err = visitRecords(batches, visit); err != nil {
			return fmt.Errorf("%s: %w", k.name, err)
		}
	}
	return nil
}

// visitRecords calls visit for the records of one batch or more, and returns the next offset.
func visitRecords(batches []byte, visit func(*record.Record)) (next int64, err error) {
	for {
		var b record.Batch
		if b, batches, err = record.Next(batches); err != nil {
			return 0, err
		}
		if !b.CheckCRC() {
			return 0, fmt.Errorf("%w: wrong CRC at offset %d", protocol.ErrMalformed, b.BaseOffset())
		}
		err = record.Records(b, func(r *record.Record) bool {
			visit(r)
			return true
		})
		if err != nil || len(batches) == 0 {
			return b.NextOffset(), err
		}
	}
}

// newRun returns the run whose checked records are at an offset of the pack.
func (k *pack) newRun(p *part, start, offset int64, records []byte) *run {
	r := &run{cachedLog: k.cachedLog, part: p, start: start, next: p.end}
	r.packed = &packEntry{
		offset:       offset,
		size:         int64(len(records)),
		maxTimestamp: describeBatches(records).MaxTimestamp,
	}
	k.runs = append(k.runs, r)
	return r
}

// removeRuns takes the runs of the pack from their parts.
func (k *pack) removeRuns() {
	for _, r := range k.runs {
		r.part.mu.Lock()
		r.part.removeRun(r)
		r.part.mu.Unlock()
	}
}

// readPacked is read for a run in a pack.
func (r *run) readPacked(q *remotelog.Range, from, limit int64, to *record.Data) error {
	var entry record.Data
	defer entry.Release()
	at := r.packed.offset
	if err := r.log.Read(&entry, at, at+1, 0, true); err != nil {
		return err
	}
	batch, err := wal.ReadData(&entry, new([]byte))
	if err != nil {
		return err
	}
	var chosen []byte
	_, err = visitRecords(batch, func(e *record.Record) {
		chosen = append(chosen, chooseBatches(e.Value, q, from, limit)...)
	})
	if err != nil {
		return fmt.Errorf("%s: %w", r.name, err)
	}
	if n := len(chosen); n > 0 {
		*to = record.Data{Pieces: []record.Piece{{Bytes: chosen, N: n}}, Size: n}
	}
	return nil
}

// chooseBatches returns those of checked batches between two offsets that fit the sizes of q.
func chooseBatches(batches []byte, q *remotelog.Range, from, limit int64) []byte {
	begin, end := 0, 0
	for end < len(batches) {
		b := record.Batch(batches[end:])
		next := end + b.Size()
		fits := next-begin <= q.MaxBytes || begin == end && q.AtLeastOne
		switch {
		case b.NextOffset() <= from:
			begin = next
		case b.BaseOffset() >= limit || !fits:
			return batches[begin:end]
		}
		end = next
	}
	return batches[begin:end]
}
