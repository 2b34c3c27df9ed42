package recording

import (
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/sys/budget"
)

// DefaultRoom is the default limit for frames that wait to be written, in bytes.
const DefaultRoom = 64 << 20

// recordBytes is what a record counts against the limit in addition to its frame.
const recordBytes = 256

// Recorder writes the traffic of taped connections to a file. Connections never wait for the file.
// If the file is too slow, frames that exceed the limit are left out, and both the file and the log
// say so.
type Recorder struct {
	file  io.WriteCloser
	log   *slog.Logger
	room  int64
	began time.Time
	conns atomic.Uint32
	used  atomic.Int64 // bytes that count against room

	mu         sync.Mutex
	queue      []queuedRecord
	lost       uint64 // records that were dropped since the last Lost record
	incomplete uint64 // records without their whole frame since then
	closed     bool
	wake       chan struct{}
	done       chan struct{}
	err        error
}

// queuedRecord is a record. Its frame may be in a pooled buffer.
type queuedRecord struct {
	Record
	buffer *countedBuffer // nil if the record has no pooled buffer
}

// Start starts a recording. At most room bytes wait to be written; 0 means DefaultRoom, or less
// under a memory limit. Recorder.Close also closes to.
func Start(to io.WriteCloser, log *slog.Logger, room int) (*Recorder, error) {
	if room == 0 {
		room = budget.Process().Limits.Share("recording", 8, DefaultRoom).Size()
	}
	r := &Recorder{
		file: to, log: log, room: int64(room), began: time.Now(),
		wake: make(chan struct{}, 1), done: make(chan struct{}),
	}
	w, err := newFileWriter(to, r.began)
	if err != nil {
		return nil, err
	}
	go r.writeRecords(w)
	return r, nil
}

// Close writes the waiting records and ends the recording. Connections that are still taped
// continue without being recorded.
func (r *Recorder) Close() error {
	r.mu.Lock()
	r.closed = true
	r.mu.Unlock()
	r.wakeWriter()
	<-r.done
	return r.err
}

func (r *Recorder) wakeWriter() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// reserve reserves n bytes. It returns false if the limit is exceeded.
func (r *Recorder) reserve(n int) bool {
	if r.used.Add(int64(n)) > r.room {
		r.used.Add(-int64(n))
		return false
	}
	return true
}

func (r *Recorder) release(n int) { r.used.Add(-int64(n)) }

// enqueue queues a record, and takes ownership of its frame.
func (r *Recorder) enqueue(record queuedRecord) {
	hasRoom := r.reserve(recordBytes)
	r.mu.Lock()
	queued := hasRoom && !r.closed
	if queued {
		record.At = time.Since(r.began)
		r.queue = append(r.queue, record)
		if record.Part == NoRoom {
			r.incomplete++
		}
	} else {
		r.lost++
	}
	r.mu.Unlock()
	if !queued {
		record.buffer.release(r)
		return
	}
	r.wakeWriter()
}

// writeRecords writes queued records until the recorder is closed.
func (r *Recorder) writeRecords(w *fileWriter) {
	defer close(r.done)
	var warnedAt time.Time
	var gaps uint64 // since the last warning
	var spare []queuedRecord
	for {
		<-r.wake
		r.mu.Lock()
		batch := r.queue
		lost := r.lost
		incomplete := r.incomplete
		closed := r.closed
		r.queue = spare[:0]
		r.lost = 0
		r.incomplete = 0
		r.mu.Unlock()

		r.writeBatch(w, batch, lost)
		clear(batch)
		spare = batch
		gaps += lost + incomplete
		if gaps > 0 && r.err == nil && (closed || time.Since(warnedAt) > 10*time.Second) {
			r.log.Warn("the recording has gaps because its file is too slow", "frames", gaps)
			warnedAt = time.Now()
			gaps = 0
		}
		if r.err != nil && !closed {
			r.log.Error("writing the recording failed; the proxy continues without it", "error",
				r.err.Error())
			closed = true
			r.mu.Lock()
			r.closed = true
			r.mu.Unlock()
		}
		if closed {
			r.releaseQueue()
			if err := r.file.Close(); r.err == nil {
				r.err = err
			}
			return
		}
	}
}

// writeBatch writes records, and the number of lost ones, unless an earlier write has failed. It
// releases the memory of the records in any case.
func (r *Recorder) writeBatch(w *fileWriter, batch []queuedRecord, lost uint64) {
	for i := range batch {
		if r.err == nil {
			r.err = w.writeRecord(&batch[i].Record)
		}
		batch[i].buffer.release(r)
		r.release(recordBytes)
	}
	if lost > 0 && r.err == nil {
		r.err = w.writeRecord(&Record{Kind: Lost, At: time.Since(r.began), Count: lost})
	}
	if r.err == nil {
		r.err = w.buffered.Flush()
	}
}

// releaseQueue releases the records that were queued last.
func (r *Recorder) releaseQueue() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.queue {
		r.queue[i].buffer.release(r)
		r.release(recordBytes)
	}
	r.queue = nil
}
