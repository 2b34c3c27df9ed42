package server

import (
	"bytes"
	"testing"
)

// While the queues of all connections are full, a connection has no buffer between its requests.
// The next request stays in the socket.
func TestNextFrameStaysUnreadWhileQueuesAreFull(t *testing.T) {
	client, nc := connectPair(t)
	m := testMemory()
	m.queued.Store(0)
	request := frame(handshake("x"), 1)
	for name, f := range map[string]*frameReader{
		"with a descriptor":    {transport: nc, raw: descriptorOf(nc), max: 1000, memory: m},
		"without a descriptor": {transport: nc, max: 1000, memory: m},
	} {
		if _, err := client.Write(bytes.Repeat(request, 3)); err != nil {
			t.Fatal(err)
		}
		for n := range 3 {
			if got, err := f.nextFrame(); err != nil || !bytes.Equal(got, request[4:]) {
				t.Fatalf("%s: frame %d is %x with the error %v, want %x", name, n, got, err, request[4:])
			}
			f.releaseFrame()
			if f.buf != nil {
				t.Errorf("%s: the reader holds %d bytes after frame %d", name, f.w-f.r, n)
			}
		}
	}
}
