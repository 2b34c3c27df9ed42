package server

import (
	"net"

	"weir/internal/buffer"
	"weir/internal/slowlock"
)

// wireBytes is how much of a response goes to the socket at a time.
const wireBytes = 128 << 10

// tlsSocket is the socket under a TLS connection. crypto/tls makes a separate write for each record
// of 16 KiB, which costs more than the encryption. So tlsSocket collects the records of a response,
// and writes them together. It writes other data, such as alerts, at once.
type tlsSocket struct {
	net.Conn

	mu        slowlock.Mutex
	collects  bool
	buf       *buffer.Buffer // nil: nothing is held
	collected int            // how many bytes of buf are held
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
	return w.writeCollected()
}

// Write implements net.Conn.
func (w *tlsSocket) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.collects {
		return w.Conn.Write(b)
	}
	if w.buf != nil && w.collected+len(b) > len(w.buf.B) {
		if err := w.writeCollected(); err != nil {
			return 0, err
		}
	}
	if w.buf == nil {
		w.buf = buffer.Get(max(wireBytes, len(b)))
	}
	w.collected += copy(w.buf.B[w.collected:], b)
	return len(b), nil
}

// writeCollected writes the collected data. The caller holds the lock.
func (w *tlsSocket) writeCollected() error {
	if w.buf == nil {
		return nil
	}
	_, err := w.Conn.Write(w.buf.B[:w.collected])
	w.buf.Release()
	w.buf, w.collected = nil, 0
	return err
}
