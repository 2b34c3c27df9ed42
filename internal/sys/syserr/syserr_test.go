package syserr

import (
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
)

// The errors come from the system, so this test also has a meaning on Windows.
func TestRealErrors(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := l.Addr().String()
	if _, err := net.Listen("tcp", address); !IsAddressInUse(err) || IsRefused(err) {
		t.Errorf("a second listener: %v", err)
	}
	client, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	server, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	server.Close()
	for err == nil { // the first write causes the reset, and at the latest a full buffer waits for it
		_, err = client.Write(make([]byte, 1<<16))
	}
	if !IsReset(err) {
		t.Errorf("a write after a reset: %v", err)
	}
	// The port of a connection's client is in use, but nothing listens on it.
	held, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	defer l.Close()
	if _, err := net.Dial("tcp", held.LocalAddr().String()); !IsRefused(err) || IsReset(err) {
		t.Errorf("a port without a listener: %v", err)
	}
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	r.Close()
	if _, err := io.WriteString(w, "x"); !IsBrokenPipe(err) {
		t.Errorf("a pipe without a reader: %v", err)
	}
}

func TestInjectedErrors(t *testing.T) {
	full := fmt.Errorf("append: %w", &os.PathError{Op: "write", Err: syscall.ENOSPC})
	if !IsNoSpace(full) || !IsOverSpaceLimit(full) || IsDevice(full) || IsNoSpace(nil) {
		t.Errorf("%v has the wrong class", full)
	}
	if IsNoSpace(syscall.EFBIG) || !IsOverSpaceLimit(syscall.EFBIG) {
		t.Error("EFBIG has the wrong class")
	}
}
