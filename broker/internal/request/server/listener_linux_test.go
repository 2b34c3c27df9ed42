package server

import (
	"net"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"weir/config"
)

// Sockets have the configured buffers and backlog, and the system's where nothing is set.
func TestSocketSettings(t *testing.T) {
	look := func(sets ...string) (receive, send, backlog int) {
		source, err := config.FromSets(append(sets, "listeners=PLAINTEXT://127.0.0.1:0"))
		if err != nil {
			t.Fatal(err)
		}
		static, _, err := config.Resolve(source)
		if err != nil {
			t.Fatal(err)
		}
		all, err := Listen(t.Context(), static, net.Listen)
		if err != nil {
			t.Fatal(err)
		}
		l := all[0]
		defer l.Close()
		_, nc := connectTo(t, l)
		control(t, nc.(syscall.Conn), func(fd int) {
			receive, _ = unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF)
			send, _ = unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_SNDBUF)
		})
		control(t, l.Listener.(syscall.Conn), func(fd int) {
			info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
			if err != nil {
				t.Error(err)
				return
			}
			backlog = int(info.Sacked) // the backlog, for a listening socket
		})
		return receive, send, backlog
	}
	receive, send, backlog := look()
	if r, s, n := look("socket.receive.buffer.bytes=20000", "socket.send.buffer.bytes=30000", "socket.listen.backlog.size=7"); r != 40000 || s != 60000 || n != 7 {
		t.Errorf("receive %d, send %d, queue %d; Linux shows twice the buffers", r, s, n)
	}
	if r, s, n := look("socket.receive.buffer.bytes=-1", "socket.send.buffer.bytes=-1"); r != receive || s != send || n != backlog || backlog < 100 {
		t.Errorf("-1: receive %d, send %d, queue %d; the system's are %d, %d, %d", r, s, n, receive, send, backlog)
	}
}

func control(t *testing.T, c syscall.Conn, f func(fd int)) {
	t.Helper()
	raw, err := c.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) { f(int(fd)) })
	}
	if err != nil {
		t.Error(err)
	}
}
