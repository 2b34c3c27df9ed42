//go:build linux

package server

import (
	"cmp"
	"io"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"weir/internal/net/socket"
	"weir/internal/sys/syserr"
	"weir/protocol/record"
)

// hasDescriptors reports whether this system has the calls in this file.
const hasDescriptors = true

// hungUp reports whether the other end of a socket is closed, even if some of its data is still
// unread. It returns false if the other end has only stopped sending. With TCP, a closed end looks
// the same as that until this end sends something.
func hungUp(fd uintptr) bool { return hasEvents(fd, 0) }

// stoppedSending is like hungUp, but also true if the other end has only stopped sending.
func stoppedSending(fd uintptr) bool { return hasEvents(fd, unix.POLLRDHUP) }

func hasEvents(fd uintptr, events int16) bool {
	p := []unix.PollFd{{Fd: int32(fd), Events: events}}
	for {
		_, err := unix.Poll(p, 0)
		if !syserr.IsInterrupted(err) {
			return p[0].Revents != 0 // POLLHUP, POLLERR
		}
	}
}

// setLowWaterMark makes a socket readable only when it has n unread bytes, or when the other end is
// closed.
func setLowWaterMark(fd uintptr, n int) error {
	return unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVLOWAT, n)
}

// roundTrip returns the shortest recent round trip of a TCP socket, or 0 if it is unknown.
func roundTrip(fd uintptr) time.Duration {
	info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return 0
	}
	return time.Duration(info.Min_rtt) * time.Microsecond
}

// readArrived reads the bytes that have arrived. If there are none, it returns EAGAIN.
func readArrived(fd uintptr, b []byte) (int, error) {
	n, err := socket.ReadMuch(fd, b)
	return max(n, 0), err
}

// isReadable reports whether a read of a socket would return at once, with bytes or an error.
func isReadable(fd uintptr) bool { return !syserr.WouldBlock(socket.Peek(fd)) }

// readableBytes returns how many bytes a read of a socket would find.
func readableBytes(fd uintptr) int {
	n, err := unix.IoctlGetInt(int(fd), unix.SIOCINQ)
	if err != nil {
		return 0
	}
	return n
}

// sendVec writes all of bufs, with a single system call if the socket accepts that many bytes. more
// tells the kernel that other bytes of the same response follow at once, so that it does not send a
// small segment.
func sendVec(raw syscall.RawConn, bufs [][]byte, more bool, progress *progress, cork *cork) error {
	s := vecSends.Get().(*vecSend)
	s.bufs = bufs
	s.flags = unix.MSG_NOSIGNAL
	s.progress, s.cork = progress, cork
	s.err = nil
	if more {
		s.flags |= unix.MSG_MORE
	}
	err := cmp.Or(raw.Write(s.call), s.err)
	s.bufs, s.progress, s.cork = nil, nil, nil
	vecSends.Put(s)
	return err
}

// vecSend is the state of sendVec. Responses share a few of them, because a closure would allocate
// each of its variables.
type vecSend struct {
	bufs     [][]byte
	flags    int
	progress *progress
	cork     *cork
	err      error
	call     func(fd uintptr) bool // write
}

var vecSends = sync.Pool{New: func() any {
	s := new(vecSend)
	s.call = s.writeAll
	return s
}}

// writeAll returns false if the socket's buffer is full.
func (s *vecSend) writeAll(fd uintptr) bool {
	for len(s.bufs) > 0 {
		n, err := unix.SendmsgBuffers(int(fd), s.bufs[:min(len(s.bufs), maxVec)], nil, nil, s.flags)
		if syserr.IsInterrupted(err) {
			continue
		}
		if syserr.WouldBlock(err) {
			s.cork.pull(fd)
			return false
		}
		if err != nil {
			s.err = err
			return true
		}
		s.progress.passedBytes.Add(int64(n))
		s.bufs = consume(s.bufs, n)
	}
	return true
}

// pull must precede a wait for a full socket. After MSG_MORE or sendfile, the kernel holds back a partial
// segment for 200 ms. On loopback, that segment alone can exceed the unsent bytes that a memory limit
// allows, so the socket would stay full for so long.
func (c *cork) pull(fd uintptr) {
	sendHeldBack(fd)
	c.isSet = false
}

func (c *cork) setIfWanted(fd uintptr) {
	if c.isWanted && !c.isSet {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_CORK, 1) // fails if the socket is not TCP
		c.isSet = true
	}
}

func sendHeldBack(fd uintptr) {
	_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_CORK, 0) // fails if the socket is not TCP
}

// maxVec is below the kernel's UIO_MAXIOV.
const maxVec = 512

// consume drops the first n bytes of bufs, in place.
func consume(bufs [][]byte, n int) [][]byte {
	for len(bufs) > 0 && n >= len(bufs[0]) {
		n -= len(bufs[0])
		bufs = bufs[1:]
	}
	if n > 0 {
		bufs[0] = bufs[0][n:]
	}
	return bufs
}

// sendFile makes the kernel send a piece of a segment file from the page cache. p.Pos is a position
// in the file, even if p has a Source.
func sendFile(raw syscall.RawConn, p *record.Piece, progress *progress, cork *cork) error {
	s := fileSends.Get().(*fileSend)
	s.file, s.source = p.FD, p.Source
	s.pos = p.Pos
	s.left = p.N
	s.progress, s.cork = progress, cork
	s.err = nil
	err := cmp.Or(raw.Write(s.call), s.err)
	s.progress, s.cork, s.source = nil, nil, nil
	fileSends.Put(s)
	return err
}

// fileSend is the state of sendFile.
type fileSend struct {
	file     int
	source   record.Source // opens file, unless it is nil
	pos      int64
	left     int
	progress *progress
	cork     *cork
	err      error
	call     func(fd uintptr) bool // write
}

var fileSends = sync.Pool{New: func() any {
	s := new(fileSend)
	s.call = s.sendAll
	return s
}}

// sendAll returns false if the socket's buffer is full. The file of a source is closed by then, so
// that a client that does not read holds no descriptor.
func (s *fileSend) sendAll(fd uintptr) bool {
	if s.source == nil {
		return s.sendOpen(fd)
	}
	if s.file, s.err = s.source.Open(); s.err != nil {
		return true
	}
	done := s.sendOpen(fd)
	s.err = cmp.Or(s.source.Close(), s.err)
	return done || s.err != nil
}

func (s *fileSend) sendOpen(fd uintptr) bool {
	s.cork.setIfWanted(fd)
	for s.left > 0 {
		n, err := unix.Sendfile(int(fd), s.file, &s.pos, s.left)
		if syserr.IsInterrupted(err) {
			continue
		}
		if syserr.WouldBlock(err) {
			s.cork.pull(fd)
			return false
		}
		if err == nil && n == 0 {
			err = io.ErrUnexpectedEOF // the file is shorter than the log says
		}
		if err != nil {
			s.err = err
			return true
		}
		s.progress.passedBytes.Add(int64(n))
		s.left -= n
	}
	return true
}
