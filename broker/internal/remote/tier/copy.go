package tier

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"weir/broker/internal/remote/tier/object"
	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/replica"
	"weir/broker/metrics"
	"weir/protocol"
	"weir/protocol/record"
	"weir/wal"
)

// readStep is how much of a segment is read at once for an upload.
const readStep = 1 << 20

// copySegments uploads the finished segments of a partition that are due, the oldest first.
func (s *Store) copySegments(p *part, c *replica.Copyable) error {
	if c.Config.TieredReadOnly {
		p.measureLag(nil)
		return nil
	}
	if err := p.finishQuietSegment(c); err != nil {
		return err
	}
	from := max(p.Highest()+1, c.Start)
	segments, err := wal.FinishedSegments(c.Log, from)
	if err != nil {
		return err
	}
	due := s.dueSegments(c, segments)
	p.measureLag(segments)
	// If the bucket lacks the records before the log, it is probably the wrong one. In the right
	// one, the next object must list the leader epochs of the missing records, too.
	if len(due) == 0 || p.view.Load().lacksEnd(c) {
		return nil
	}
	history, err := p.stateBefore(c, from)
	if err != nil {
		return err
	}
	for _, segment := range due {
		if err := s.copyRate.wait(s.ctx, segment.Size); err != nil {
			return err
		}
		if now, _ := s.replicas.Copyable(p.id); !now.IsLeader || now.LeaderEpoch != c.LeaderEpoch {
			return nil // the new leader goes on
		}
		p.meter[metrics.RemoteCopyRequests].Add(1)
		done, err := s.copySegment(p, c, history, from, segment.End)
		if err != nil && c.Log.Start() > from {
			return nil // retention has deleted the segment during the upload
		}
		if err != nil {
			p.meter[metrics.RemoteCopyErrors].Add(1)
			return err
		}
		p.meter[metrics.RemoteCopyLagSegments].Add(-1)
		p.meter[metrics.RemoteCopyLagBytes].Add(-segment.Size)
		if done {
			from = segment.End
		}
	}
	return nil
}

// stateBefore returns the producers at the offset where the next object begins. It continues the
// state of the last object, because the log does not show producers that have been idle for longer
// than local retention.
func (p *part) stateBefore(c *replica.Copyable, from int64) (*partition.PastState, error) {
	objects := p.view.Load().objects
	// The producer ids of a restored object belong to another cluster.
	if last := len(objects) - 1; last >= 0 && objects[last].End == from && p.isOfThisLog(objects[last]) {
		var state *partition.PastState
		encoded, err := p.stateOf(objects[last])
		if err == nil {
			state, err = partition.ResumePastState(encoded, p.s.cfg.Now().UnixMilli(), c.ProducerExpireMs, c.ProducerLimit)
		}
		// A lost object must not prevent all further uploads.
		if !errors.Is(err, protocol.ErrMalformed) && !errors.Is(err, ErrNotFound) {
			return state, err
		}
	}
	return partition.NewPastState(c.Log, from, c.ProducerLimit)
}

// stateOf returns the state in the index of an object. It needs no request for the object that this
// broker has uploaded last.
func (p *part) stateOf(o object.Object) ([]byte, error) {
	if p.uploaded.name == o.Name {
		return p.uploaded.state, nil
	}
	x, err := p.s.readIndex(p.s.ctx, p, o)
	if err != nil {
		return nil, err
	}
	return x.State, nil
}

// finishQuietSegment ends the last segment of a partition if all its records exceed local
// retention. Otherwise a partition that gets no more records would never be uploaded as a whole.
// Like Kafka, the leader does so at most once in each interval of retention: with
// local.retention.bytes=0, there would be many small objects.
func (p *part) finishQuietSegment(c *replica.Copyable) error {
	now := p.s.cfg.Now()
	if now.Sub(p.finishedAt) < p.s.cfg.Settings.Duration("log.retention.check.interval.ms") {
		return nil
	}
	last, err := wal.LastSegment(c.Log)
	if err != nil {
		return err
	}
	bytes, ms := c.Config.LocalRetention()
	// As in Kafka, a future timestamp keeps the active segment, which segment.bytes still limits.
	isOld := ms >= 0 && now.UnixMilli()-last.NewestMs > ms
	if last.Size == 0 || last.End > c.Stable || !isOld && bytes != 0 {
		return nil
	}
	p.finishedAt = now
	return wal.FinishLastSegment(c.Log, last.End)
}

// dueSegments returns the segments that are to be uploaded now. Those whose retention time has
// passed are left out, because retention will delete them.
func (s *Store) dueSegments(c *replica.Copyable, segments []wal.Segment) []wal.Segment {
	now := s.cfg.Now().UnixMilli()
	lagMs, lagBytes := c.Config.RemoteCopyLag()
	isDue := func(segment wal.Segment) bool {
		return lagMs == 0 || lagMs > 0 && now-segment.AgesFromMs >= lagMs ||
			lagBytes > 0 && c.BytesFrom(segment.End) >= lagBytes
	}
	var due []wal.Segment
	for _, segment := range segments {
		isOld := c.Config.CleanupDelete && c.Config.RetentionMs >= 0 &&
			now-segment.NewestMs > c.Config.RetentionMs
		switch {
		case segment.End > c.Stable || !isDue(segment):
			return due
		case isOld && len(due) == 0:
		default:
			due = append(due, segment)
		}
	}
	return due
}

// copySegment uploads the records from an offset to the end of a segment. done is false if there
// are none: the next object then begins at from.
//
// Local retention deletes the records of an object on all replicas, so a damaged range must fail
// the upload. The log verifies that no offsets are missing, and the builder verifies the CRCs.
func (s *Store) copySegment(
	p *part, c *replica.Copyable, history *partition.PastState, from, end int64,
) (done bool, err error) {
	var builder object.Builder
	reader := logReader{log: c.Log, from: from, end: end}
	for {
		recs, err := reader.next()
		if err == nil {
			err = builder.AddBatches(recs)
		}
		if errors.Is(err, wal.ErrCorrupt) || errors.Is(err, protocol.ErrMalformed) {
			s.replicas.Suspect(p.id, from)
			return false, fmt.Errorf("the log is damaged, so all replicas retain offset %d and later locally "+
				"until it is repaired: %w", from, err)
		}
		if err != nil {
			return false, err
		}
		if len(recs) == 0 {
			break
		}
		for rest := recs; len(rest) > 0; rest = rest[record.Batch(rest).Size():] {
			history.AddBatch(record.Batch(rest))
		}
	}
	x := builder.Index()
	if x.Size == 0 {
		return false, nil
	}
	x.Start, x.End = from, end
	if x.Aborted, err = c.Log.Aborted(nil, from, end, int(x.Size)); err != nil {
		return false, err
	}
	x.Epochs = joinEpochs(p.Epochs(), c.Epochs, end)
	x.State = history.Encode()
	name := object.Name{
		Start:    from,
		End:      end,
		Epoch:    builder.Epoch,
		Leader:   c.LeaderEpoch,
		NewestMs: x.NewestMs,
	}
	if name.NewestMs < 0 { // the records have no timestamps, so their age is that of the copy
		name.NewestMs = s.cfg.Now().UnixMilli()
	}
	tail := x.AppendTo(nil)
	o := object.Object{Name: name, Size: x.Size + int64(len(tail)), Folder: p.folderAt(from)}
	key := p.key(o)
	if p.failed.key != "" && p.failed.key != key {
		p.spare = append(p.spare, p.failed)
	}
	p.failed = garbage{key, o.Size}
	err = s.cfg.Bucket.PutObject(s.ctx, key, Upload{
		Body: &body{log: c.Log, from: from, end: end, size: x.Size, tail: tail},
		Size: o.Size,
		Sum:  crc32.Update(builder.Sum, crc32.MakeTable(crc32.Castagnoli), tail),
	})
	if err != nil {
		return false, err
	}
	p.failed = garbage{}
	p.uploaded.name, p.uploaded.state = name, x.State
	p.meter[metrics.RemoteCopyBytes].Add(o.Size)
	p.addObject(o, x.Epochs)
	s.replicas.Copied(p.id)
	return true, nil
}

// joinEpochs returns the leader epochs of a partition up to end, from those of the objects and
// those of the log. The log may have forgotten the epochs of its deleted segments.
func joinEpochs(older, log []partition.EpochStart, end int64) []partition.EpochStart {
	out := older[:len(older):len(older)]
	for _, e := range log {
		if n := len(out); e.Start < end && (n == 0 || e.Epoch > out[n-1].Epoch && e.Start > out[n-1].Start) {
			out = append(out, e)
		}
	}
	return out
}

// logReader reads a part of a log in steps.
type logReader struct {
	log       *wal.Log
	from, end int64
	buf       []byte
}

// next returns the next whole batches, or nothing at the end. They are valid until the next call.
func (r *logReader) next() ([]byte, error) {
	if r.from >= r.end {
		return nil, nil
	}
	var data record.Data
	defer data.Release()
	if err := r.log.Read(&data, r.from, r.end, readStep, true); err != nil {
		return nil, err
	}
	if data.Size == 0 { // a gap that compaction has left; damage is an error
		r.from = r.end
		return nil, nil
	}
	if cap(r.buf) < data.Size {
		r.buf = make([]byte, max(data.Size, readStep))
	}
	recs, err := replica.ReadAll(&data, &r.buf)
	if err != nil {
		return nil, err
	}
	r.buf = append(r.buf[:0], recs...) // recs may belong to data, which is released
	recs = r.buf
	for rest := recs; len(rest) > 0; {
		b, more, err := record.Next(rest)
		if err != nil {
			return nil, err
		}
		r.from, rest = b.NextOffset(), more
	}
	return recs, nil
}

// body is the contents of an object: a part of a log, and then the index. It needs little memory,
// because it reads the log again for each upload.
type body struct {
	log       *wal.Log
	from, end int64
	size      int64 // of the records
	tail      []byte

	reader *logReader
	at     int64  // position in the object
	rest   []byte // the records that were read and not returned yet
}

var errLogChanged = errors.New("the log changed during the upload")

// Read implements io.Reader.
func (b *body) Read(dst []byte) (int, error) {
	if b.at >= b.size+int64(len(b.tail)) {
		return 0, io.EOF
	}
	if b.at >= b.size {
		n := copy(dst, b.tail[b.at-b.size:])
		b.at += int64(n)
		return n, nil
	}
	if len(b.rest) == 0 {
		if b.reader == nil {
			b.reader = &logReader{log: b.log, from: b.from, end: b.end}
		}
		var err error
		if b.rest, err = b.reader.next(); err != nil {
			return 0, err
		}
		if len(b.rest) == 0 || b.at+int64(len(b.rest)) > b.size {
			return 0, errLogChanged
		}
	}
	n := copy(dst, b.rest)
	b.rest = b.rest[n:]
	b.at += int64(n)
	return n, nil
}

// Seek implements io.Seeker for the start of the object, where each attempt begins, and for its
// size.
func (b *body) Seek(offset int64, whence int) (int64, error) {
	switch {
	case whence == io.SeekStart && offset == 0:
		b.reader = nil
		b.rest = nil
		b.at = 0
	case whence == io.SeekCurrent && offset == 0:
	case whence == io.SeekEnd && offset == 0:
		return b.size + int64(len(b.tail)), nil
	default:
		return 0, errors.ErrUnsupported
	}
	return b.at, nil
}
