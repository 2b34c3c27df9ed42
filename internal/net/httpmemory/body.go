package httpmemory

import (
	"errors"
	"io"
	"net/http"
	"time"
)

const (
	// bodyTime is how long a client may take to send a body.
	bodyTime = time.Minute
	// stallTime is how long a client may pause in a body that holds much memory.
	stallTime = 10 * time.Second
	firstRead = 8 << 10 // of a body whose length the client does not say
)

// ReadBody reads the body of a request with at most limit bytes. The handler needs cost bytes of
// memory for each byte of the body, which the request holds until it has been answered. The error
// for a larger body is an *http.MaxBytesError.
func ReadBody(w http.ResponseWriter, r *http.Request, limit, cost int) ([]byte, error) {
	in := &bodyReader{Reader: r.Body, control: http.NewResponseController(w),
		lease: FromContext(r.Context()), end: time.Now().Add(bodyTime)}
	body, err := in.read(r, limit, cost)
	if err != nil {
		in.lease.Release(in.reserved) // the rest of the body can take long
	}
	in.clearDeadline()
	return body, err
}

// bodyReader ends the connection of a client that stops in the middle of a large body.
type bodyReader struct {
	io.Reader
	control  *http.ResponseController
	lease    *Lease
	reserved int
	end      time.Time
	limited  bool // there is a deadline of the reader
}

func (b *bodyReader) Read(p []byte) (int, error) {
	if b.lease.isLarge() {
		deadline := time.Now().Add(stallTime)
		if deadline.After(b.end) {
			deadline = b.end
		}
		b.limited = true
		_ = b.control.SetReadDeadline(deadline) // fails only without a connection
	}
	return b.Reader.Read(p)
}

func (b *bodyReader) clearDeadline() {
	if b.limited {
		_ = b.control.SetReadDeadline(time.Time{})
		b.limited = false
	}
}

// read reserves the memory for the whole body before it reads the first byte, if the client says
// how long the body is. Otherwise, requests could stop each other with parts of their bodies.
func (b *bodyReader) read(r *http.Request, limit, cost int) ([]byte, error) {
	if r.ContentLength > int64(limit) {
		return nil, &http.MaxBytesError{Limit: int64(limit)}
	}
	size := firstRead
	if r.ContentLength >= 0 {
		size = int(r.ContentLength)
	}
	if err := b.reserve(r, cost*size); err != nil {
		return nil, err
	}
	body := make([]byte, size)
	n := 0
	for {
		if n == len(body) {
			if r.ContentLength >= 0 {
				return body, nil
			}
			more := min(n, limit+1-n)
			if err := b.reserve(r, cost*more); err != nil {
				return nil, err
			}
			body = append(body, make([]byte, more)...)
		}
		got, err := b.Read(body[n:])
		n += got
		switch {
		case n > limit:
			return nil, &http.MaxBytesError{Limit: int64(limit)}
		case errors.Is(err, io.EOF):
			return body[:n], nil
		case err != nil:
			return nil, err
		}
	}
}

func (b *bodyReader) reserve(r *http.Request, bytes int) error {
	err := b.lease.Reserve(r.Context(), bytes)
	if err == nil {
		b.reserved += bytes
	}
	return err
}
