package server

import (
	"runtime"
	"testing"
	"time"

	"weir/broker/internal/request/api"
)

// TestKernelKeepsSmallPieces sends the beginning of a large frame and then small pieces of it. They
// must not wake the connection, but they count as progress.
func TestKernelKeepsSmallPieces(t *testing.T) {
	s := serveRows(t, map[int16]api.Handler{36: swallow})
	nc := s.dial(t)
	nc.SetDeadline(time.Now().Add(time.Minute))
	b := authenticate(1<<20, 10, 1)
	nc.Write(b[:100_000])
	b = b[100_000:]
	var c *conn
	for c == nil || c.reader.progress.passedBytes.Load()+int64(c.reader.unreadBytes()) < 100_000-uncountedBytes {
		// the kernel may keep some back
		s.mu.Lock()
		for c = range s.conns {
		}
		s.mu.Unlock()
		runtime.Gosched()
	}
	for c.reader.unreadBytes() < 10*1000 {
		if len(b) < 900_000 {
			t.Fatal("after a hundred pieces none is kept")
		}
		if _, err := nc.Write(b[:1000]); err != nil {
			t.Fatal(err)
		}
		b = b[1000:]
	}
	var f progress
	begin := time.Unix(0, 0)
	f.records.Store(true)
	if f.stuck(begin, true, 0) || f.stuck(begin.Add(stallTime), false, stallBytes) || !f.stuck(begin.Add(2*stallTime), false, stallBytes) {
		t.Error("what the kernel keeps is not progress, or counts twice")
	}
	nc.Write(b)
	if id, _ := readFrame(t, nc); id != 1 {
		t.Errorf("answer %d", id)
	}
}
