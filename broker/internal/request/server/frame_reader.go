package server

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"weir/internal/net/socket"
	"weir/internal/sys/budget"
	"weir/internal/sys/buffer"
	"weir/internal/sys/syserr"
	"weir/protocol"
)

// frameReader reads length-prefixed frames from a connection. It has no buffer while it waits for a
// frame: if the transport has a descriptor, it waits until the socket is readable, and only then
// takes a buffer. So ten thousand idle connections need little more memory than their goroutines. A
// single read usually returns the length and the frame together.
type frameReader struct {
	transport   io.Reader
	raw         syscall.RawConn // nil: from has no descriptor to wait on
	max         int             // the largest frame
	limit       string          // the setting that max comes from
	memory      *memory
	ctx         context.Context // done when the connection is closed
	usesReserve func(protocol.Header) bool

	buf             *buffer.Buffer // nil: nothing has arrived
	r, w            int            // buf.B[r:w] has arrived and was not consumed
	frameEnd        int            // where the current frame ends in buf
	lease           budget.Lease   // for a frame of more than uncountedBytes
	releaseRetained func()         // set while a handler shares the frame
	lastSize        int            // what the last frame needed

	progress progress

	// Callbacks for raw and their results. They are fields because a closure for each frame would
	// be allocated.
	tryFirstFunc      func(fd uintptr) bool // tryFirst
	tryRestFunc       func(fd uintptr) bool // tryRest
	wakeForAnyFunc    func(fd uintptr)      // wakeForAny
	checkReadableFunc func(fd uintptr) bool // checkReadable
	tryRestInto       []byte                // argument of tryRest
	tryRestBytes      int                   // bytes that tryRest read
	err               error                 // error of a callback
	lowWaterMark      int                   // SO_RCVLOWAT of the socket; 0: any byte wakes
	isNear            bool                  // a round trip has taken less than nearRoundTrip
	wasWoken          bool                  // checkReadable was called before
}

const (
	firstReadBytes = 1 << 10   // the buffer of a connection that has just become readable
	wakeForBytes   = 256 << 10 // how much of a large frame has to arrive to wake its goroutine
)

// nearRoundTrip is the longest round trip at which a connection uses SO_RCVLOWAT.
const nearRoundTrip = 3 * time.Millisecond

// requestLimit is the setting that bounds requests.
const requestLimit = "socket.request.max.bytes"

// tlsHello is how a TLS connection begins: a handshake record of version 3.x.
const tlsHello = 0x1603

// nextFrame returns the next frame, without its length. It is valid until release. The error is
// io.EOF between frames, wraps protocol.ErrMalformed for an impossible length, and is the
// transport's otherwise.
func (f *frameReader) nextFrame() ([]byte, error) {
	if err := f.fill(4); err != nil {
		return nil, err
	}
	size := int(int32(binary.BigEndian.Uint32(f.buf.B[f.r:])))
	if size < 0 || size > f.max {
		if size>>16 == tlsHello {
			return nil, fmt.Errorf("%w: the client uses TLS, but this listener does not: the client's "+
				"security.protocol must be PLAINTEXT or SASL_PLAINTEXT", protocol.ErrMalformed)
		}
		return nil, fmt.Errorf("%w: a request of %d bytes; the size must be 0 to %d (%s)",
			protocol.ErrMalformed, size, f.max, f.limit)
	}
	if err := f.fillFrame(4 + size); err != nil {
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		return nil, err
	}
	f.frameEnd = f.r + 4 + size
	f.lastSize = 4 + size
	if f.lowWaterMark > 0 {
		if err := errors.Join(f.raw.Control(f.wakeForAnyFunc), f.err); err != nil {
			return nil, err
		}
	}
	return f.buf.B[f.r+4 : f.frameEnd : f.frameEnd], nil
}

// headBytes is enough for the length of a frame and the header of a node's request.
const headBytes = 128

// fillFrame reads a frame of n bytes. The header of a large one decides which pool it waits for.
func (f *frameReader) fillFrame(n int) (err error) {
	if n > uncountedBytes {
		if f.lease, err = f.memory.expectFrame(n); err != nil {
			return err
		}
		if err := f.fill(headBytes); err != nil {
			return err
		}
		if h, _, err := protocol.ParseHeader(f.buf.B[f.r+4 : f.w]); err == nil &&
			n <= f.memory.Nodes.Largest() && f.usesReserve(h) {
			f.lease = f.memory.Nodes.ExpectAny(n)
		}
	}
	return f.fill(n)
}

// retainFrame keeps the buffer and the reservation of a large frame until both release and
// releaseFrame have been called. It returns nil for a small frame, whose buffer may contain the next.
func (f *frameReader) retainFrame() (release func()) {
	if f.lease.Held() == 0 || f.w != f.frameEnd {
		return nil
	}
	buf, lease := f.buf, f.lease
	f.buf, f.lease = nil, budget.Lease{}
	var released atomic.Bool
	f.releaseRetained = func() {
		if released.Swap(true) {
			buf.Release()
			lease.Release()
		}
	}
	return f.releaseRetained
}

// peekByte waits for the first byte of the next frame and returns it without consuming it.
func (f *frameReader) peekByte() (byte, error) {
	if err := f.fill(1); err != nil {
		return 0, err
	}
	return f.buf.B[f.r], nil
}

// beginsTLS waits for the first bytes of the next frame, and reports whether they begin a TLS
// connection. nextFrame then returns an error.
func (f *frameReader) beginsTLS() bool {
	first, err := f.peekByte()
	if err != nil || first != tlsHello>>8 || f.fill(4) != nil {
		return false
	}
	size := int(binary.BigEndian.Uint32(f.buf.B[f.r:]))
	return size > f.max && size>>16 == tlsHello
}

// takeRest returns a copy of the bytes that have arrived, for another reader of the connection.
func (f *frameReader) takeRest() []byte {
	rest := slices.Clone(f.buf.B[f.r:f.w])
	f.dropBuffer()
	return rest
}

// releaseFrame ends the use of the frame that next returned. The buffer is given back unless it
// holds bytes of the next frame.
func (f *frameReader) releaseFrame() {
	f.r = f.frameEnd
	if f.r == f.w {
		f.dropBuffer()
	}
	f.lease.Release() // last, so that a waiter can reuse the buffer
}

// keepOnlyKey gives the buffer back if it holds no more of the next frame than its length and API
// key, which it keeps.
func (f *frameReader) keepOnlyKey() {
	if n := f.w - f.r; n > 0 && n <= keyEnd {
		rest := f.takeRest()
		f.buf, f.w = buffer.Wrap(rest[:n:n]), n
	}
}

func (f *frameReader) dropBuffer() {
	if f.releaseRetained != nil {
		f.releaseRetained()
		f.releaseRetained = nil
	}
	if f.buf != nil {
		f.buf.Release()
		f.buf = nil
	}
	f.r = 0
	f.w = 0
	f.frameEnd = 0
}

// releaseAll gives everything back.
func (f *frameReader) releaseAll() {
	f.lease.Release()
	f.dropBuffer()
}

// waitForDisconnect waits until the client has disconnected or the read deadline of the transport
// has passed. Both are errors. It returns nil if it cannot find out whether the client is still
// connected: without a descriptor, this is only known after all bytes have been read, and
// waitForDisconnect reads no more than uncountedBytes. ended is set if the client has stopped
// sending. The client may still read responses.
func (f *frameReader) waitForDisconnect(ended bool) error {
	if f.raw != nil {
		if err := f.raw.Read(hungUp); err != nil {
			return err
		}
		return io.ErrClosedPipe
	}
	for !ended && f.w-f.r < uncountedBytes {
		var err error
		switch {
		case f.buf == nil:
			err = f.readFirst()
		case f.w == len(f.buf.B):
			f.fitBuffer(min(2*(f.w-f.r), uncountedBytes))
			fallthrough
		default:
			var n int
			n, err = f.transport.Read(f.buf.B[f.w:])
			f.w += n
		}
		if err == io.EOF { // the requests before it are answered first, and next finds it again
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// fill reads until n bytes have arrived.
func (f *frameReader) fill(n int) error {
	if f.w-f.r >= n {
		return nil
	}
	if f.buf == nil {
		if err := f.readFirst(); err != nil {
			return err
		}
	}
	for f.w-f.r < n {
		ahead, err := f.makeRoom(n)
		if err != nil {
			return err
		}
		end := len(f.buf.B)
		if n > uncountedBytes {
			// the next frame must not begin in a large buffer: it would have to be moved
			end = min(end, f.r+n)
		}
		if f.memory.queuesAreFull() {
			end = min(end, f.r+n) // the next frame would keep the buffer while it waits
		} else if f.memory.manyAreBlocked() {
			end = min(end, f.r+n+keyEnd)
		}
		var m int
		for m == 0 && err == nil {
			m, err = f.readFrame(f.buf.B[f.w:end])
		}
		if ahead > 0 && (err != nil || f.w+m-f.r >= n) {
			f.memory.releaseAhead(ahead)
			ahead = 0
		}
		f.w += m
		for ahead > 0 && err == nil && f.w-f.r < n {
			// the buffer is large enough for the whole frame
			m, err = f.readFrame(f.buf.B[f.w:end])
			f.w += m
		}
		if ahead > 0 {
			f.memory.releaseAhead(ahead)
		}
		if err != nil && f.w-f.r < n {
			return err
		}
	}
	return nil
}

// readFrame waits for bytes of the current frame.
func (f *frameReader) readFrame(b []byte) (int, error) {
	f.progress.hold(poolOf(&f.lease), false)
	n, err := f.readRest(b)
	f.progress.holdNothing()
	f.progress.passedBytes.Add(int64(n))
	return n, err
}

// readRest reads bytes of the current frame into b. A large frame arrives in many small pieces.
// Waking this goroutine for each piece would cost more than reading it, so the kernel waits until a
// large part of the missing bytes has arrived (SO_RCVLOWAT).
func (f *frameReader) readRest(b []byte) (int, error) {
	if f.raw == nil || len(b) < 2*uncountedBytes && f.lowWaterMark == 0 {
		return f.transport.Read(b)
	}
	if f.tryRestFunc == nil {
		f.tryRestFunc, f.wakeForAnyFunc = f.tryRest, f.wakeForAny
	}
	f.tryRestInto = b
	f.tryRestBytes = 0
	f.err = nil
	err := f.raw.Read(f.tryRestFunc)
	f.tryRestInto = nil
	if err == nil {
		err = f.err
	}
	if err == nil && f.tryRestBytes == 0 {
		err = io.EOF
	}
	return f.tryRestBytes, err
}

// tryRest reads into f.tryRestInto if bytes have arrived.
func (f *frameReader) tryRest(fd uintptr) bool {
	f.tryRestBytes, f.err = readArrived(fd, f.tryRestInto)
	if !syserr.WouldBlock(f.err) {
		return true
	}
	// The kernel enlarges the receive window as the application reads. On a long link, delayed reads
	// therefore cost a new connection many round trips.
	if f.isNear = f.isNear || roundTrip(fd) < nearRoundTrip; !f.isNear {
		return false
	}
	if least := min(len(f.tryRestInto), wakeForBytes); least != f.lowWaterMark {
		if f.err = setLowWaterMark(fd, least); f.err != nil {
			return true
		}
		f.lowWaterMark = least
	}
	return false
}

// wakeForAny makes the socket readable for any byte again, after tryRest: the next frame may be
// small.
func (f *frameReader) wakeForAny(fd uintptr) {
	f.err = setLowWaterMark(fd, 1)
	f.lowWaterMark = 0
}

// unreadBytes returns how many bytes the kernel holds. Any goroutine may call it.
func (f *frameReader) unreadBytes() (n int) {
	if f.raw != nil {
		f.raw.Control(func(fd uintptr) { n = readableBytes(fd) })
	}
	return n
}

// readFirst waits for the first bytes of a frame, and takes a buffer when they have arrived.
func (f *frameReader) readFirst() error {
	if f.raw == nil {
		var one [1]byte
		if _, err := io.ReadFull(f.transport, one[:]); err != nil {
			return err
		}
		f.buf = buffer.Get(f.firstSize())
		f.buf.B[0] = one[0]
		f.w = 1
		return nil
	}
	if f.tryFirstFunc == nil {
		f.tryFirstFunc = f.tryFirst
	}
	err := f.raw.Read(f.tryFirstFunc)
	if err == nil {
		err = f.err
	}
	if err == nil && f.w == 0 {
		err = io.EOF
	}
	if err != nil {
		f.dropBuffer()
	}
	return err
}

// tryFirst reads into a new buffer, and keeps the buffer if bytes have arrived.
func (f *frameReader) tryFirst(fd uintptr) bool {
	f.buf = buffer.Get(f.firstSize())
	into := f.buf.B
	if f.memory.queuesAreFull() || f.memory.manyAreBlocked() {
		into = into[:4] // only the length, so that fill reads no further than this frame
	}
	f.w, f.err = socket.Read(fd, into)
	if syserr.WouldBlock(f.err) {
		f.dropBuffer()
		return false
	}
	f.w = max(f.w, 0)
	return true
}

// waitUntilReadable waits until bytes of the next frame have arrived, or until the connection has
// ended. It needs less stack than next, and returns at once if the transport has no descriptor. The
// next read finds the errors.
func (f *frameReader) waitUntilReadable() {
	if f.raw == nil || f.r < f.w {
		return
	}
	if f.checkReadableFunc == nil {
		f.checkReadableFunc = f.checkReadable
	}
	f.wasWoken = false
	_ = f.raw.Read(f.checkReadableFunc)
}

// checkReadable reports whether the socket is readable. The second call for a wait comes when the
// kernel has said so.
func (f *frameReader) checkReadable(fd uintptr) bool {
	if f.wasWoken {
		return true
	}
	f.wasWoken = true
	return isReadable(fd)
}

// firstSize returns the size of the buffer that a frame begins in. A connection that sent large
// frames will send more of them, but more than uncountedBytes is taken only when the length is
// known.
func (f *frameReader) firstSize() int {
	if f.lastSize > uncountedBytes {
		return uncountedBytes
	}
	return max(f.lastSize, firstReadBytes)
}

// makeRoom makes the buffer ready for more bytes of a frame of n bytes. ahead is how many of them
// memory promised before they arrived.
//
// While a connection waits for bytes, its buffer is promised, small, or little larger than what has
// arrived. A buffer that earlier frames made large shrinks: ten thousand clients may wait at a
// time.
func (f *frameReader) makeRoom(n int) (ahead int, err error) {
	have := f.w - f.r
	if n <= firstReadBytes {
		f.fitBuffer(firstReadBytes)
		return 0, nil
	}
	want := n
	if f.memory.reserveAhead(n-have, 2*f.lastSize >= n) {
		ahead = n - have
	} else {
		want = min(n, slowBufferSize(have))
		if half := (n + 1) / 2; have < half && half > uncountedBytes {
			want = min(want, half) // so that the last copy needs only half the frame's size again
		}
		if f.w < len(f.buf.B) && len(f.buf.B) <= 2*want {
			return 0, nil
		}
	}
	if want > uncountedBytes {
		if err := f.reserve(want); err != nil {
			if ahead > 0 {
				f.memory.releaseAhead(ahead)
			}
			return 0, err
		}
	}
	f.fitBuffer(want)
	return ahead, nil
}

// reserve waits until n bytes of the frame are reserved. The kernel may drop packets meanwhile, and
// TCP's back-off then delays the sender for up to as long again, which is not the client's fault.
func (f *frameReader) reserve(n int) error {
	began := time.Now()
	err := f.lease.Grow(f.ctx, n)
	if waited := time.Since(began); waited > stallTick {
		f.progress.excusedUntil.Store(new(time.Now().Add(min(waited, maxExcused))))
	}
	return err
}

// slowBufferSize returns the buffer size for a frame if have bytes have arrived and no memory is
// promised. At first, the buffer grows in small steps, so that it is little larger than the data
// that the client has sent. Later it grows in large steps, so that a large frame is seldom copied.
func slowBufferSize(have int) int {
	if have >= 4*uncountedBytes {
		return 2 * have
	}
	return max(have+have/4, firstReadBytes)
}

// fitBuffer replaces or compacts the buffer so that it has room for want bytes of the frame, and
// not much more.
func (f *frameReader) fitBuffer(want int) {
	switch size := len(f.buf.B); {
	case size < want || size > 2*want:
		f.moveBuffer(buffer.Get(want))
	case size-f.r < want:
		copy(f.buf.B, f.buf.B[f.r:f.w])
		f.w -= f.r
		f.r = 0
	}
}

// moveBuffer copies what has arrived to another buffer.
func (f *frameReader) moveBuffer(to *buffer.Buffer) {
	f.w = copy(to.B, f.buf.B[f.r:f.w])
	f.r = 0
	f.buf.Release()
	f.buf = to
}
