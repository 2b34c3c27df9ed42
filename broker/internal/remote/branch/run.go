package branch

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"weir/broker/internal/replication/remotelog"
	"weir/protocol/record"
)

// run has all records of a part from start to next that the source has.
type run struct {
	*cachedLog // its own log, or the log of a pack
	part       *part
	start      int64
	next       int64        // guarded by the lock of the part
	aborted    *abortedTxns // nil in a pack
	packed     *packEntry   // nil if the run has its own log
}

// runName returns the name of a run. It has the topic's number in the branch point, because names
// of topics can be as long as those of files.
func runName(topic, partition int, start int64) string {
	return fmt.Sprintf("%d-%d-%d", topic, partition, start)
}

func parseRunName(name string) (topic, partition int, start int64, ok bool) {
	f := strings.Split(name, "-")
	if len(f) != 3 {
		return 0, 0, 0, false
	}
	topic, err := strconv.Atoi(f[0])
	partition, err2 := strconv.Atoi(f[1])
	start, err3 := strconv.ParseInt(f[2], 10, 64)
	ok = errors.Join(err, err2, err3) == nil && runName(topic, partition, start) == name
	return topic, partition, start, ok
}

// openRun opens a run with its own log, which can be new.
func (p *part) openRun(start int64) (*run, error) {
	c := p.branch.cache
	l, err := c.openLog(runName(p.topicIndex, int(p.number), start))
	if err != nil {
		return nil, err
	}
	r := &run{cachedLog: l, part: p, start: start}
	l.drop = func() { p.drop(r) }
	if r.aborted, err = openAborted(c.files, c.abortedPath(r.name), r.log); err != nil {
		return nil, err
	}
	r.next = max(start, min(r.log.End(), p.end))
	return r, nil
}

// addToCache counts the bytes that the run's own log has got, and makes room for them. That can
// remove other runs of the part.
func (r *run) addToCache(bytes int64, isNew bool) {
	if r.part.topic.keep {
		return
	}
	c := r.part.branch.cache
	c.countBytes(r.cachedLog, bytes, isNew)
	c.shrink()
}

// size returns the size of the records.
func (r *run) size() int64 {
	if r.packed != nil {
		return r.packed.size
	}
	return r.log.Size()
}

// bytesBetween estimates the size of the records between two offsets.
func (r *run) bytesBetween(from, to int64) int64 {
	switch {
	case r.packed == nil:
		return r.log.Bytes(from, to)
	case from < to:
		return r.packed.size
	}
	return 0
}

// seekTimestamp returns an offset below which no record has a timestamp of at least ms. ok is false
// if the run has no such record. The caller holds the lock of the part.
func (r *run) seekTimestamp(ms int64) (offset int64, ok bool, err error) {
	if r.packed != nil {
		return r.start, r.packed.maxTimestamp >= ms, nil
	}
	return r.log.SeekTimestamp(ms, r.next)
}

// read reads whole batches between two offsets of the run. If it returns neither records nor an
// error, there are no records, or the first batch is larger than the request allows.
func (r *run) read(q *remotelog.Range, from, limit int64, to *remotelog.Batches) error {
	r.lastRead.Store(nowMs())
	if r.packed != nil {
		to.Aborted = to.Aborted[:0]
		return r.readPacked(q, from, limit, &to.Records)
	}
	_, err := r.log.ReadRecords(&to.Records, from, limit, q.MaxBytes, q.AtLeastOne)
	if err != nil || !q.Committed || to.Records.Size == 0 {
		return err
	}
	to.Aborted = r.aborted.appendOverlapping(to.Aborted[:0], from, r.estimateEnd(from, limit,
		to.Records.Size))
	return nil
}

// estimateEnd returns an offset that is not below the end of the records that were read. Readers
// get the aborted transactions up to that offset. A few too many do no harm, but the whole run
// could have many.
func (r *run) estimateEnd(from, limit int64, size int) int64 {
	if !r.aborted.hasMany() {
		return limit
	}
	for span := int64(1024); from+span < limit; span *= 2 {
		if r.log.Bytes(from, from+span) > 2*int64(size)+indexDistance {
			return from + span
		}
	}
	return limit
}

// indexDistance exceeds the distance between two points of a log's index, within which it estimates
// sizes.
const indexDistance = 256 << 10

// placeholder returns a batch without records that ends before the offset end. It fills a gap in
// the log. Readers never see it.
func placeholder(end int64, epoch int32) record.Batch {
	b := record.Builder{BaseOffset: end - 1, LeaderEpoch: epoch}
	return b.Bytes()
}
