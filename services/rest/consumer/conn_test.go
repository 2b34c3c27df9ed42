package consumer

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"runtime"
	"testing"
	"testing/iotest"

	"weir/internal/net/httpmemory"
)

// response is a connection from which a client reads.
type response struct {
	net.Conn
	io.Reader
}

func (r response) Read(p []byte) (int, error) { return r.Reader.Read(p) }
func (response) Close() error                 { return nil }

// TestLargeResponses reads responses as the Kafka client does: the beginning into a small buffer,
// and the rest into a new one.
func TestLargeResponses(t *testing.T) {
	const size = 40 << 20 // more than half of the memory
	memory := newMemory()
	open := func(length int) net.Conn {
		data := append(binary.BigEndian.AppendUint32([]byte{0, 0, 0, 1, 'x'}, uint32(length)), make([]byte, length)...)
		dial := func(context.Context, string, string) (net.Conn, error) {
			return response{Reader: iotest.DataErrReader(bytes.NewReader(data))}, nil
		}
		conn, err := meteredDialer(dial, memory)(t.Context(), "", "")
		if err != nil {
			t.Fatal(err)
		}
		return conn
	}
	read := func(length int) ([]byte, error) {
		conn := open(length)
		defer conn.Close()
		n, err := conn.Read(make([]byte, clientBuffer))
		if err != nil {
			return nil, err
		}
		buffer := make([]byte, length+9-n)
		_, err = io.ReadFull(conn, buffer)
		return buffer, err
	}
	first, err := read(size)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := read(size); !errors.Is(err, httpmemory.ErrBusy) {
		t.Errorf("there is memory for a second large response: %v", err)
	}
	if _, err := read(uncountedBytes); err != nil {
		t.Errorf("there is no memory for a small response: %v", err)
	}
	runtime.KeepAlive(first)
	first = nil
	for range 2 { // a response that is not read to its end
		conn := open(size)
		if _, err := conn.Read(make([]byte, clientBuffer)); err != nil {
			t.Errorf("the memory of a response that is not in use is not free: %v", err)
		}
		conn.Close()
	}
	if _, err := read(memory.TotalBytes() + 1); err != nil {
		t.Errorf("a response that is larger than the memory cannot be read: %v", err)
	}
}
