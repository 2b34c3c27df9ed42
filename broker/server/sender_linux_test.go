package server

import (
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

// A sender that finds its socket full first sends what the kernel holds back. Otherwise nothing would
// drain the socket until a timer of the kernel expires.
func TestFullSocketHoldsNothingBack(t *testing.T) {
	_, nc := connectPair(t)
	smallContainer.LimitSocket(nc, 500)
	var result error
	corked := -1
	err := descriptorOf(nc.(*net.TCPConn)).Control(func(fd uintptr) {
		// The option stands for MSG_MORE, whose effect cannot be read.
		if result = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_CORK, 1); result != nil {
			return
		}
		s := &vecSend{bufs: [][]byte{make([]byte, 32<<20)}, flags: unix.MSG_MORE, progress: new(progress)}
		if s.writeAll(fd) {
			t.Errorf("the socket did not become full: %v", s.err)
		}
		corked, result = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_CORK)
	})
	if err != nil || result != nil || corked != 0 {
		t.Errorf("TCP_CORK is %d; errors: %v, %v", corked, err, result)
	}
}
