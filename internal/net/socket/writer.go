package socket

import (
	"sync/atomic"
	"syscall"

	"weir/internal/sys/syserr"
)

// Writer writes short pieces of data to a socket, and waits while the socket's buffer is full. The
// zero value is ready to use. A Writer must not be used concurrently.
type Writer struct {
	try    func(fd uintptr) bool // the method send, stored because a method value allocates
	run    []byte
	passed *atomic.Int64
	err    error
}

// Write writes all of b, which should not be much longer than Short. If passed is not nil, Write
// adds the number of bytes to it that the socket has taken, also while the rest still waits.
func (w *Writer) Write(raw syscall.RawConn, b []byte, passed *atomic.Int64) error {
	if w.try == nil {
		w.try = w.send
	}
	w.run = b
	w.passed = passed
	w.err = nil
	err := raw.Write(w.try)
	w.run = nil
	if err == nil {
		err = w.err
	}
	return err
}

// send writes until w.run is empty or the socket's buffer is full. It reports whether the write is
// over, either complete or failed.
func (w *Writer) send(fd uintptr) bool {
	for len(w.run) > 0 {
		n, err := Send(fd, w.run)
		if syserr.WouldBlock(err) {
			return false
		}
		w.err = err
		if err != nil {
			return true
		}
		if w.passed != nil {
			w.passed.Add(int64(n))
		}
		w.run = w.run[n:]
	}
	return true
}
