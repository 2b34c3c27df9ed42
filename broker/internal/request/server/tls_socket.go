package server

import (
	"net"

	"weir/internal/sys/budget"
	"weir/internal/sys/buffer"
	"weir/internal/sys/slowlock"
)

// How much of a response goes to the socket at a time. The minimum counts as part of the connection,
// and larger TLS records bypass it.
const (
	minWireBytes = 4 << 10
	wireBytes    = 128 << 10
)

// tlsSocket is the socket under a TLS connection. crypto/tls makes a separate write for each record
// of 16 KiB, which costs more than the encryption. So tlsSocket collects the records of a response,
// and writes them together. It writes other data, such as alerts, at once.
type tlsSocket struct {
	net.Conn
	records *budget.Pool // may be nil

	mu        slowlock.Mutex
	collects  bool
	buf       *buffer.Buffer // nil: nothing is held
	collected int            // how many bytes of buf are held
	lease     budget.Lease
}

// collect makes the socket collect all data until flush.
func (w *tlsSocket) collect() {
	w.mu.Lock()
	w.collects = true
	w.mu.Unlock()
}

// flush writes the collected data. From then on, the socket writes all data at once.
func (w *tlsSocket) flush() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.collects = false
	err := w.writeCollected()
	w.buf.Release()
	w.buf = nil
	w.lease.Release()
	return err
}

// Write implements net.Conn.
func (w *tlsSocket) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.collects {
		return w.Conn.Write(b)
	}
	if w.buf == nil {
		w.buf = buffer.Get(minWireBytes)
	}
	if w.collected+len(b) > len(w.buf.B) && len(w.buf.B) == minWireBytes {
		w.grow()
	}
	if w.collected+len(b) > len(w.buf.B) {
		if err := w.writeCollected(); err != nil {
			return 0, err
		}
	}
	if len(b) > len(w.buf.B) {
		return w.Conn.Write(b)
	}
	w.collected += copy(w.buf.B[w.collected:], b)
	return len(b), nil
}

// grow replaces the smallest buffer, if the budget can spare one for several TLS records. The caller
// holds the lock.
func (w *tlsSocket) grow() {
	const useless = 32 << 10
	if size, lease := w.records.ReserveBuffer(useless, wireBytes); size > useless {
		larger := buffer.Get(size)
		copy(larger.B, w.buf.B[:w.collected])
		w.buf.Release()
		w.buf, w.lease = larger, lease
	}
}

// writeCollected writes the collected data. The caller holds the lock.
func (w *tlsSocket) writeCollected() error {
	if w.collected == 0 {
		return nil
	}
	_, err := w.Conn.Write(w.buf.B[:w.collected])
	w.collected = 0
	return err
}
