package socket

import (
	"bytes"
	"net"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// TestCalls checks that Read gets what Send has sent, that Send moves at most Short bytes, that
// Read returns EAGAIN if there is no data, and that Plain selects Reno.
func TestCalls(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	to, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer to.Close()
	from, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer from.Close()
	Plain(to)
	with := func(nc net.Conn, do func(fd uintptr) bool) {
		raw, err := nc.(*net.TCPConn).SyscallConn()
		if err != nil {
			t.Fatal(err)
		}
		if err := raw.Read(do); err != nil {
			t.Error(err)
		}
	}
	got, want := make([]byte, 2*Short), bytes.Repeat([]byte("weir"), Short)
	with(from, func(fd uintptr) bool {
		if n, err := Read(fd, got); n != -1 || err != syscall.EAGAIN {
			t.Errorf("Read before any Send returned %d, %v, want -1, EAGAIN", n, err)
		}
		return true
	})
	with(to, func(fd uintptr) bool {
		if n, err := Send(fd, want); n != Short || err != nil {
			t.Errorf("Send returned %d, %v, want %d, nil", n, err, Short)
		}
		if rule, err := unix.GetsockoptString(int(fd), unix.IPPROTO_TCP, unix.TCP_CONGESTION); err != nil || rule != "reno" {
			t.Errorf("congestion control is %q, %v, want reno", rule, err)
		}
		return true
	})
	n := 0
	for n < Short {
		with(from, func(fd uintptr) bool {
			k, err := Read(fd, got[n:])
			if n += max(k, 0); err != nil && err != syscall.EAGAIN {
				t.Fatal(err)
			}
			return err == nil
		})
	}
	if n != Short || !bytes.Equal(got[:n], want[:n]) {
		t.Errorf("read %d bytes, want the %d bytes that were sent", n, Short)
	}
}
