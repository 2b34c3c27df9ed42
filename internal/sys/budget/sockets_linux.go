package budget

import (
	"crypto/tls"
	"net"

	"golang.org/x/sys/unix"
)

// autotunedBytes is how large Linux lets the buffers of a busy socket grow.
const autotunedBytes = 8 << 20

// LimitSocket bounds the kernel's buffers of a new connection, which is one of open. A cgroup
// of version 2 charges them to the process, and they fill up when a request waits for memory or a
// client does not read. The first connections keep the kernel's sizes, which fill a long link.
func (l Limits) LimitSocket(nc net.Conn, open int) {
	if secured, ok := nc.(*tls.Conn); ok {
		nc = secured.NetConn()
	}
	tcp, ok := nc.(*net.TCPConn)
	if !ok || l.Memory == 0 ||
		int64(open)*autotunedBytes <= l.Memory/8 {
		return
	}
	// Errors are ignored, because the connection works without these options.
	// The kernel doubles the size. With less, it would drop packets that the handshake has allowed.
	size := int(min(max(l.Memory/32/int64(max(open, 64)), 64<<10), autotunedBytes))
	_ = tcp.SetReadBuffer(size)
	if raw, err := tcp.SyscallConn(); err == nil {
		// Unlike a smaller send buffer, this does not limit the bytes in flight.
		_ = raw.Control(func(fd uintptr) {
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, size/2)
		})
	}
}
