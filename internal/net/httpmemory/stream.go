package httpmemory

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"
)

// streamStep is the number of bytes that a stream reads between two reservations.
const streamStep = 256 << 10

// patientEvery is how often a stream may wait for memory as long as another request.
const patientEvery = time.Minute

// Stream reads a body that consists of many parts, and may last for long. Each part holds memory
// only until the next one begins.
type Stream struct {
	bodyReader
	ctx      context.Context
	cost     int // bytes of memory for each byte of a part
	size     int // of the part so far
	reserved int
	refused  bool      // there was no memory for a part
	patient  time.Time // when the request may wait for memory again
	broken   error     // from the connection
}

// NewStream returns a reader for the body of a request.
func NewStream(w http.ResponseWriter, r *http.Request, cost int) *Stream {
	return &Stream{bodyReader: bodyReader{Reader: r.Body, control: http.NewResponseController(w),
		lease: FromContext(r.Context())}, ctx: r.Context(), cost: cost}
}

// Read implements io.Reader. It fails if there is no memory for a large part, or if the client
// takes too long for it.
func (s *Stream) Read(p []byte) (int, error) {
	if s.size > s.reserved/s.cost+streamStep {
		if s.reserved == 0 {
			s.end = time.Now().Add(bodyTime)
		}
		if err := s.lease.Reserve(s.ctx, s.cost*streamStep); err != nil {
			s.refused = true
			return 0, err
		}
		s.reserved += s.cost * streamStep
	}
	n, err := s.bodyReader.Read(p[:min(len(p), streamStep)])
	s.size += n
	if err != nil && !errors.Is(err, io.EOF) {
		s.broken = err
	}
	return n, err
}

// Close must be the last call of the handler. If the body was interrupted, Close panics with
// http.ErrAbortHandler, which ends the connection. Otherwise, the server of a full-duplex request
// would take the rest of the body for the next request.
func (s *Stream) Close() {
	s.Next()
	if s.refused && s.broken == nil { // most clients read the answer when they have sent everything
		_ = s.control.SetReadDeadline(time.Now().Add(stallTime))
		s.limited = true
		if _, err := io.CopyN(io.Discard, s.Reader, droppedBytes); !errors.Is(err, io.EOF) {
			s.broken = err
		}
	}
	if s.broken != nil {
		panic(http.ErrAbortHandler)
	}
	s.clearDeadline()
}

// Next ends a part, and gives its memory back. It reports whether the part was large.
func (s *Stream) Next() (wasLarge bool) {
	wasLarge = s.reserved > 0
	s.lease.Release(s.reserved)
	if now := time.Now(); now.After(s.patient) { // a stream can last for days
		s.lease.forgetWaiting()
		s.patient = now.Add(patientEvery)
	}
	s.size, s.reserved = 0, 0
	s.clearDeadline()
	return wasLarge
}
