package proxy

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"syscall"
	"time"

	"weir/internal/net/socket"
	"weir/internal/sys/buffer"
	"weir/internal/sys/syserr"
	"weir/protocol"
)

const (
	readBytes = 16 << 10 // how much a connection reads at once
	peekBytes = 64 << 10 // the most that may be peeked at without counting against a budget
	// The smallest run that is spliced; for smaller ones splice costs more than it saves.
	minSplice = 16 << 10
	copyBytes = 64 << 10 // the size of a copy where splice is impossible
)

// source reads frames from a connection and forwards them to a sink.
//
// Bytes that are forwarded unchanged are only marked by forward. Marked bytes are written together,
// at the latest before the source waits for more input. The kernel moves the bulk of a large frame
// (splice). An idle source holds no buffer. A source is not safe for concurrent use.
type source struct {
	netSocket
	sink *sink // nil until there is a connection to forward to

	buf *buffer.Buffer // nil while nothing has arrived
	// buf.B[marked:unread] is marked for writing, and buf.B[unread:end] is unread.
	marked, unread, end int

	tryRead func(fd uintptr) bool // readIfReady, bound once
	readErr error                 // the result of tryRead

	gate    *gate // of a client connection; nil for a broker's
	atStart bool  // the next byte is the first one of a frame
	waiting bool  // the gate was told that the source waits for a frame
}

// sink is a connection that a source forwards to.
type sink struct {
	netSocket
	shortWriter socket.Writer
	budgets     *connectionBudgets
}

// netSocket is a connection with what the kernel needs to read, write and splice it directly.
type netSocket struct {
	conn net.Conn
	tcp  *net.TCPConn    // nil if the kernel cannot splice, as with TLS
	raw  syscall.RawConn // nil if there is no file descriptor to read, write or poll
}

func newNetSocket(nc net.Conn) netSocket {
	s := netSocket{conn: nc}
	if tcp, ok := nc.(*net.TCPConn); ok {
		s.tcp = tcp
		if socket.Direct {
			s.raw, _ = tcp.SyscallConn()
		}
	}
	return s
}

func newSource(nc net.Conn, to *sink) *source {
	return &source{netSocket: newNetSocket(nc), sink: to}
}

func (s *sink) write(b []byte) error {
	if s.raw == nil || len(b) > socket.Short {
		_, err := s.conn.Write(b)
		return err
	}
	return s.shortWriter.Write(s.raw, b, nil)
}

// writeWithin writes bytes that hold memory of a budget, so each write must finish within timeout.
// A timeout of 0 means that they hold none and the write may take any time.
func (s *sink) writeWithin(b []byte, timeout time.Duration) error {
	if timeout > 0 {
		if err := s.conn.SetWriteDeadline(time.Now().Add(timeout)); err != nil {
			return err
		}
		defer s.conn.SetWriteDeadline(time.Time{})
	}
	return s.write(b)
}

// peek returns the bytes that have arrived, at least n, without taking them. They are valid until
// the next call. At the end of the connection the error is io.EOF if no bytes are left, and
// io.ErrUnexpectedEOF otherwise.
func (s *source) peek(n int) ([]byte, error) {
	for s.end-s.unread < n {
		if err := s.readMore(n); err != nil {
			if err == io.EOF && s.end > s.unread {
				err = io.ErrUnexpectedEOF
			}
			return nil, err
		}
	}
	return s.buf.B[s.unread:s.end], nil
}

// peekFrameSize returns the length of the next frame without taking it.
func (s *source) peekFrameSize(least, most int) (int, error) {
	s.atStart = true
	b, err := s.peek(4)
	s.atStart = false
	if err != nil {
		return 0, err
	}
	size := int(int32(binary.BigEndian.Uint32(b)))
	if size >= least && size <= most {
		return size, nil
	}
	hint := ""
	switch {
	case b[0] == 22 && b[1] == 3:
		hint = " (this looks like TLS; the listener expects plaintext)"
	case b[0] >= 'A' && b[0] <= 'Z' && b[1] >= 'A' && b[1] <= 'Z':
		hint = " (this looks like HTTP)"
	}
	return 0, fmt.Errorf("%w: frame of %d bytes, want %d to %d%s",
		protocol.ErrMalformed, size, least, most, hint)
}

// checkCorrelation returns an error if the next frame, of size bytes, is not the response to the
// request with a correlation id.
func (s *source) checkCorrelation(size int, want int32) error {
	if size < 4 {
		return fmt.Errorf("%w: response of %d bytes", protocol.ErrMalformed, size)
	}
	b, err := s.peek(8)
	if err != nil {
		return err
	}
	if id := int32(binary.BigEndian.Uint32(b[4:])); id != want {
		return fmt.Errorf("%w: response to request %d has correlation id %d",
			protocol.ErrMalformed, want, id)
	}
	return nil
}

// readMore flushes marked bytes and reads once, into a buffer with room for n bytes.
func (s *source) readMore(n int) error {
	if err := s.flush(); err != nil {
		return err
	}
	if s.end == s.unread {
		s.releaseBuffer()
		if n <= readBytes {
			return s.awaitBytes()
		}
	}
	s.makeRoom(n)
	k, err := s.conn.Read(s.buf.B[s.end:])
	s.end += k
	if k > 0 {
		return nil
	}
	return err
}

// makeRoom moves the unread bytes if the buffer has no room for n bytes from there on. No bytes may
// be marked.
func (s *source) makeRoom(n int) {
	switch {
	case s.buf == nil:
		s.buf = buffer.Get(n)
		return
	case len(s.buf.B) < n:
		larger := buffer.Get(n)
		s.end = copy(larger.B, s.buf.B[s.unread:s.end])
		s.buf.Release()
		s.buf = larger
	case s.unread+n > len(s.buf.B):
		s.end = copy(s.buf.B, s.buf.B[s.unread:s.end])
	default:
		return
	}
	s.marked = 0
	s.unread = 0
}

// awaitBytes waits for bytes, and gets a buffer only when they have arrived.
func (s *source) awaitBytes() error {
	if s.raw == nil {
		if !s.beginWait() {
			return errFinished
		}
		var first [1]byte
		_, err := io.ReadFull(s.conn, first[:])
		if !s.endWait() {
			return errFinished
		}
		if err != nil {
			return err
		}
		s.buf = buffer.Get(readBytes)
		s.buf.B[0] = first[0]
		s.marked = 0
		s.unread = 0
		s.end = 1
		return nil
	}
	if s.tryRead == nil {
		s.tryRead = s.readIfReady
	}
	err := s.raw.Read(s.tryRead)
	if err == nil {
		err = s.readErr
	}
	if err == nil && s.end == 0 {
		err = io.EOF
	}
	if !s.endWait() {
		err = errFinished
	}
	if err != nil {
		s.releaseBuffer()
	}
	return err
}

// beginWait tells the gate that the source waits for a frame. It returns false if none may follow.
func (s *source) beginWait() bool {
	if s.gate == nil || !s.atStart || s.waiting {
		return true
	}
	s.waiting = true
	return s.gate.enter() && (!s.gate.isLeaving() || !s.gate.leave())
}

// endWait tells the gate that the wait is over. If it returns false, the bytes that have arrived
// must be dropped.
func (s *source) endWait() bool {
	if !s.waiting {
		return true
	}
	s.waiting = false
	return s.gate.enter()
}

// readIfReady reads into a new buffer. It returns false if nothing has arrived: the runtime then
// calls it again when there is something to read.
func (s *source) readIfReady(fd uintptr) bool {
	s.buf = buffer.Get(readBytes)
	s.marked = 0
	s.unread = 0
	s.end, s.readErr = socket.Read(fd, s.buf.B)
	if syserr.WouldBlock(s.readErr) {
		s.releaseBuffer()
		return !s.beginWait()
	}
	s.end = max(s.end, 0)
	return true
}

// releaseBuffer gives the buffer back, with everything that is in it.
func (s *source) releaseBuffer() {
	s.buf.Release()
	s.buf = nil
	s.marked = 0
	s.unread = 0
	s.end = 0
}

// flush writes the marked bytes.
func (s *source) flush() error {
	if s.marked == s.unread {
		return nil
	}
	err := s.sink.write(s.buf.B[s.marked:s.unread])
	s.marked = s.unread
	return err
}

// dropPeeked drops n bytes that were peeked at.
func (s *source) dropPeeked(n int) error {
	if err := s.flush(); err != nil {
		return err
	}
	s.unread += n
	s.marked = s.unread
	return nil
}

// dropNext drops the next n bytes, including those that have not arrived yet.
func (s *source) dropNext(n int) error {
	for n > 0 {
		b, err := s.peek(1)
		if err != nil {
			return unexpectedEOF(err)
		}
		k := min(n, len(b))
		if err := s.dropPeeked(k); err != nil {
			return err
		}
		n -= k
	}
	return nil
}

// forward forwards the next n bytes, including those that have not arrived yet.
func (s *source) forward(n int) error {
	n -= s.markUnread(n)
	for n > 0 {
		if err := s.flush(); err != nil {
			return err
		}
		if n >= minSplice {
			return s.forwardBulk(n)
		}
		if err := s.readMore(min(n, readBytes)); err != nil {
			return unexpectedEOF(err)
		}
		n -= s.markUnread(n)
	}
	return nil
}

// markUnread marks up to n bytes that have arrived, and returns their number.
func (s *source) markUnread(n int) int {
	k := min(n, s.end-s.unread)
	s.unread += k
	return k
}

// forwardBulk forwards n bytes, with splice if possible. Nothing may be buffered.
func (s *source) forwardBulk(n int) error {
	s.releaseBuffer()
	if pipe := s.sink.budgets.pipes.Empty(); s.tcp != nil && s.sink.tcp != nil && pipe.TryResize(2) {
		defer pipe.Release()
		k, err := s.sink.tcp.ReadFrom(&io.LimitedReader{R: s.tcp, N: int64(n)})
		if err == nil && k < int64(n) {
			err = io.ErrUnexpectedEOF
		}
		return err
	}
	b := buffer.Get(s.sink.budgets.copyBytes)
	defer b.Release()
	for n > 0 {
		k, err := s.conn.Read(b.B[:min(n, len(b.B))])
		if k > 0 {
			n -= k
			if err := s.sink.write(b.B[:k]); err != nil {
				return err
			}
			continue
		}
		if err != nil {
			return unexpectedEOF(err)
		}
	}
	return nil
}

// forwardCopied forwards the next len(b) bytes, and leaves a copy of them in b. Nothing may be
// buffered.
func (s *source) forwardCopied(b []byte) error {
	if len(b) > 0 {
		s.releaseBuffer()
	}
	for len(b) > 0 {
		k, err := s.conn.Read(b[:min(len(b), copyBytes)])
		if k == 0 && err != nil {
			return unexpectedEOF(err)
		}
		if err := s.sink.write(b[:k]); err != nil {
			return err
		}
		b = b[k:]
	}
	return nil
}

// readFull fills b.
func (s *source) readFull(b []byte) error {
	if err := s.flush(); err != nil {
		return err
	}
	k := 0
	if s.buf != nil {
		k = copy(b, s.buf.B[s.unread:s.end])
		s.unread += k
		s.marked = s.unread
	}
	if k == len(b) {
		return nil
	}
	s.releaseBuffer()
	_, err := io.ReadFull(s.conn, b[k:])
	return unexpectedEOF(err)
}

// readFullWithin fills b, which holds memory of a budget. It fails if the sender is silent for
// longer than timeout.
func (s *source) readFullWithin(b []byte, timeout time.Duration) error {
	defer s.conn.SetReadDeadline(time.Time{})
	for chunk := range slices.Chunk(b, copyBytes) {
		if err := s.conn.SetReadDeadline(time.Now().Add(timeout)); err != nil {
			return err
		}
		if err := s.readFull(chunk); err != nil {
			return err
		}
	}
	return nil
}

// unexpectedEOF returns io.ErrUnexpectedEOF for io.EOF, because bytes are missing.
func unexpectedEOF(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}
