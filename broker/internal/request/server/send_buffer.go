package server

import (
	"fmt"
	"io/fs"
	"net"
	"os"
	"sync"

	"weir/protocol"
)

// enlargeSendBuffer gives the connection of a follower the largest send buffer, which limits the
// bytes per round trip. The buffer never holds more than one response, which the follower has sized
// to its memory budget.
func (c *conn) enlargeSendBuffer(h protocol.Header) {
	if c.hasFollowed {
		return
	}
	c.hasFollowed = true
	if tcp, ok := c.nc.(*net.TCPConn); ok && c.srv.sizesSends && c.usesReserve(h) && followerSendBuffer() > 0 {
		_ = tcp.SetWriteBuffer(followerSendBuffer()) // the connection works without it
	}
}

var followerSendBuffer = sync.OnceValue(func() int { return largerSendBuffer(os.DirFS("/proc/sys/net")) })

// largerSendBuffer returns a value for SO_SNDBUF, or 0 unless Linux allows more that way than by the
// autotuning that the option disables.
func largerSendBuffer(sysctl fs.FS) int {
	scan := func(name string, into ...any) bool {
		text, err := fs.ReadFile(sysctl, name)
		if err == nil {
			_, err = fmt.Sscan(string(text), into...)
		}
		return err == nil
	}
	var explicit, autotuned int
	if scan("core/wmem_max", &explicit) && scan("ipv4/tcp_wmem", new(int), new(int), &autotuned) &&
		explicit > autotuned/2 { // the kernel doubles the option
		return explicit
	}
	return 0
}
