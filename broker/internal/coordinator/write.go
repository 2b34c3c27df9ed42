package coordinator

import (
	"fmt"
	"slices"
	"time"
)

// pendingWrites holds the records of a shard that are not appended or not committed, and the
// replies that wait for them. Its times are from package steady.
type pendingWrites struct {
	batch      Batch
	batchText  []byte // memory for keys and values of the batch, which the machine may overwrite
	batchBytes int    // upper bound of the size of the batch
	openedMs   int64  // time of the first record in the batch
	nextOffset int64  // offset of the next record, after those in the batch
	committed  int64  // last known high watermark
	parked     []parkedReply
	sends      []parkedSend
	stopWatch  func() // ends the watch of the high watermark; nil if there is none
	watchAtMs  int64  // start of the next watch; 0 for as soon as a reply needs it
	lingerMs   int64
}

// parkedReply is a reply that waits for the high watermark.
type parkedReply struct {
	offset   int64 // high watermark that it waits for
	deadline int64 // when the reply times out
	done     Done
	response any
}

type parkedSend struct {
	offset   int64
	deadline int64 // when the request expires, if it does
	Send
}

// parkReply sends a reply when all records so far are committed.
func (w *pendingWrites) parkReply(to Done, response any, until int64) {
	if w.committed >= w.nextOffset && len(w.parked) == 0 {
		to(response, nil)
		return
	}
	w.parked = append(w.parked, parkedReply{
		offset:   w.nextOffset,
		deadline: until,
		done:     to,
		response: response,
	})
}

func (w *pendingWrites) parkSend(s Send, until int64) {
	w.sends = append(w.sends, parkedSend{w.nextOffset, until, s})
}

// expireSends gives up the requests whose clients have waited too long.
func (s *shard[M]) expireSends() {
	w := &s.writes
	w.sends = slices.DeleteFunc(w.sends, func(p parkedSend) bool {
		late := p.Expires && p.deadline <= s.steady
		if late {
			s.answerFunc(p.Send)(nil, ErrTimeout)
		}
		return late
	})
}

// expireReplies fails the replies that have waited too long. Their records may still be committed
// later.
func (w *pendingWrites) expireReplies(now int64) {
	n := 0
	for n < len(w.parked) && w.parked[n].deadline <= now {
		w.parked[n].done(nil, ErrTimeout)
		n++
	}
	w.parked = dropFirst(w.parked, n)
}

// nextDeadline returns the time at which the shard must run even if no event arrives.
func (w *pendingWrites) nextDeadline() (at int64, ok bool) {
	soonest := func(t int64) {
		if !ok || t < at {
			at = t
			ok = true
		}
	}
	if len(w.parked) > 0 {
		soonest(w.parked[0].deadline)
	}
	for i := range w.sends {
		if w.sends[i].Expires {
			soonest(w.sends[i].deadline)
			break
		}
	}
	if w.watchAtMs > 0 {
		soonest(w.watchAtMs)
	}
	if w.batch.offsets() > 0 {
		soonest(w.openedMs + w.lingerMs)
	}
	return at, ok
}

// failReplies fails all parked replies.
func (w *pendingWrites) failReplies(err error) {
	if w.stopWatch != nil {
		w.stopWatch()
	}
	for i := range w.parked {
		w.parked[i].done(nil, err)
	}
}

// dropFirst removes the first n elements of a queue and keeps its memory.
func dropFirst[T any](q []T, n int) []T {
	if n == 0 {
		return q
	}
	left := copy(q, q[n:])
	clear(q[left:])
	return q[:left]
}

// Upper bounds of what a batch needs beside keys and values: its header, and for each record the
// length, attributes, timestamp, offset and the lengths of key, value and headers.
const (
	batchOverhead  = 61
	recordOverhead = 5 + 1 + 1 + 5 + 5 + 5 + 1
)

// BatchBytes returns an upper bound of the size of a batch with these records.
func BatchBytes(records []Record) int { return batchOverhead + recordBytes(records) }

func recordBytes(records []Record) int {
	n := 0
	for i := range records {
		n += recordOverhead + len(records[i].Key) + len(records[i].Value)
	}
	return n
}

// stageRecords adds the records of an operation to the batch and replays them in the machine.
// ErrTooLarge leaves everything unchanged. After any other error the shard has failed.
func (s *shard[M]) stageRecords(fx *Effects) error {
	w := &s.writes
	limit := s.runtime.cfg.Log.MaxBatchBytes(s.partition)
	size := recordBytes(fx.Records)
	if batchOverhead+size > limit {
		return fmt.Errorf("%w: %d bytes in %d records, the limit is %d", ErrTooLarge, size,
			len(fx.Records), limit)
	}
	alone := fx.Producer != nil || fx.Marker != nil
	if w.batch.offsets() > 0 && (alone || w.batchBytes+size > limit) {
		if err := s.appendBatch(); err != nil {
			return err
		}
	}
	if w.batch.offsets() == 0 {
		w.batchBytes = batchOverhead
		w.openedMs = s.steady
	}
	at := w.nextOffset
	w.copyRecords(fx.Records)
	w.batch.Producer, w.batch.Marker = fx.Producer, fx.Marker
	w.batchBytes += size
	w.nextOffset = at + int64(len(fx.Records))
	if fx.Marker != nil {
		w.nextOffset++
	}
	if err := s.replayRecords(at, fx); err != nil {
		s.failAndReload(err)
		return err
	}
	if alone {
		return s.appendBatch()
	}
	return nil
}

// maxText is the size up to which a shard keeps the memory for keys and values between batches.
const maxText = 16 << 10

// copyRecords copies records into the batch.
func (w *pendingWrites) copyRecords(records []Record) {
	copied := func(b []byte) []byte {
		if len(b) == 0 {
			return b // nil is a tombstone, an empty value is not
		}
		from := len(w.batchText)
		w.batchText = append(w.batchText, b...)
		return w.batchText[from:len(w.batchText):len(w.batchText)]
	}
	for i := range records {
		w.batch.Records = append(w.batch.Records, Record{
			Key:   copied(records[i].Key),
			Value: copied(records[i].Value),
		})
	}
}

// replayRecords applies the records of an operation to the machine that returned them.
func (s *shard[M]) replayRecords(offset int64, fx *Effects) (err error) {
	defer s.recoverPanic(&err)
	at := Position{Offset: offset, ProducerID: -1, ProducerEpoch: -1, LeaderEpoch: s.epoch}
	if fx.Producer != nil {
		at.ProducerID, at.ProducerEpoch = fx.Producer.ID, fx.Producer.Epoch
	}
	if fx.Marker != nil {
		s.machine.ReplayMarker(at, fx.Marker.Commit)
		return nil
	}
	for i := range fx.Records {
		if err := s.machine.Replay(at, fx.Records[i]); err != nil {
			s.runtime.log.Error("the coordinator cannot replay its own record", "partition",
				s.partition, "error", err.Error())
			return fmt.Errorf("%w: cannot replay its own record: %w", ErrFailed, err)
		}
		at.Offset++
	}
	return nil
}

// appendBatch appends the batch. After an error the shard has failed.
func (s *shard[M]) appendBatch() error {
	w := &s.writes
	n := w.batch.offsets()
	if n == 0 {
		return nil
	}
	w.batch.TimestampMs, w.batch.LeaderEpoch = s.unix, s.epoch
	base, err := s.appendToLog(&w.batch)
	if want := w.nextOffset - n; err == nil && base != want {
		err = fmt.Errorf("%w: the log appended records at offset %d instead of %d", ErrFailed, base,
			want)
	}
	if err != nil {
		s.failAndReload(err)
		return err
	}
	clear(w.batch.Records)
	w.batch = Batch{Records: w.batch.Records[:0]}
	if w.batchText = w.batchText[:0]; cap(w.batchText) > maxText {
		w.batchText = nil
	}
	w.committed = max(w.committed, s.runtime.cfg.Log.Committed(s.partition, s.epoch))
	return nil
}

func (s *shard[M]) appendToLog(b *Batch) (base int64, err error) {
	defer s.recoverPanic(&err)
	return s.runtime.cfg.Log.Append(s.partition, b)
}

// appendLingered appends the batch if its linger time is over.
func (s *shard[M]) appendLingered() {
	if w := &s.writes; w.batch.offsets() > 0 && s.steady >= w.openedMs+w.lingerMs {
		s.appendBatch()
	}
}

// releaseCommitted sends the replies and requests whose records are committed, and watches the high
// watermark for the rest.
func (s *shard[M]) releaseCommitted() {
	w := &s.writes
	n := 0
	for n < len(w.parked) && w.parked[n].offset <= w.committed {
		p := &w.parked[n]
		p.done(p.response, nil)
		n++
	}
	w.parked = dropFirst(w.parked, n)
	for n = 0; n < len(w.sends) && w.sends[n].offset <= w.committed; n++ {
		s.sendRequest(w.sends[n].Send)
	}
	w.sends = dropFirst(w.sends, n)
	s.watchHighWatermark()
}

// watchHighWatermark wakes the shard when the first parked reply or request is committed. It does
// not wait for records that are not appended yet.
func (s *shard[M]) watchHighWatermark() {
	w := &s.writes
	if s.state != active || w.stopWatch != nil || w.watchAtMs > 0 {
		return
	}
	var at int64
	switch {
	case len(w.parked) > 0:
		at = w.parked[0].offset
	case len(w.sends) > 0:
		at = w.sends[0].offset
	default:
		return
	}
	if at > w.nextOffset-w.batch.offsets() {
		return
	}
	gen := s.generation
	w.stopWatch = s.runtime.cfg.Log.Watch(s.partition, at, func() {
		s.submit(event[M]{control: func() {
			if s.generation == gen {
				s.handleHighWatermark()
			}
		}})
	})
}

// rewatchMs is the pause after a watch that ended without progress. The cause is an error, and a
// change of the metadata is likely to follow.
const rewatchMs = 100

// handleHighWatermark handles a change of the high watermark.
func (s *shard[M]) handleHighWatermark() {
	w := &s.writes
	if w.stopWatch == nil {
		return
	}
	w.stopWatch()
	w.stopWatch = nil
	if hw := s.runtime.cfg.Log.Committed(s.partition, s.epoch); hw > w.committed {
		w.committed = hw
	} else {
		w.watchAtMs = s.steady + rewatchMs
	}
}

// rereadHighWatermark reads the high watermark after that pause.
func (s *shard[M]) rereadHighWatermark() {
	if w := &s.writes; w.watchAtMs > 0 && w.watchAtMs <= s.steady && s.state == active {
		w.watchAtMs = 0
		w.committed = max(w.committed, s.runtime.cfg.Log.Committed(s.partition, s.epoch))
	}
}

// sendRequest sends a request.
func (s *shard[M]) sendRequest(q Send) {
	if s.runtime.cfg.Send == nil {
		s.answerFunc(q)(nil, ErrNotCoordinator)
		return
	}
	s.runtime.cfg.Send(q, s.answerFunc(q))
}

// answerFunc returns the function that takes the response to a request. The response becomes an
// operation of the machine that sent the request.
func (s *shard[M]) answerFunc(q Send) func(answer any, err error) {
	gen := s.generation
	return func(answer any, err error) {
		s.submit(event[M]{control: func() {
			if s.generation == gen {
				s.runOperation(func(m M, now int64, _ Token) Effects {
					return m.Answered(now, q.Key, answer, err)
				}, nil)
			}
		}})
	}
}

func msDuration(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }
