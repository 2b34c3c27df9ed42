package budget

import (
	"errors"
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

// A sender that is woken only below one segment waits for the kernel's timer after each partial one.
func TestLimitedSocketHoldsTwoSegments(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	nc, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	Limits{Memory: 128 << 20}.LimitSocket(nc, 500)
	raw, err := nc.(*net.TCPConn).SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) {
			unsent, err1 := unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT)
			info, err2 := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
			if err := errors.Join(err1, err2); err != nil {
				t.Error(err)
			} else if unsent <= 2*int(info.Advmss) || unsent > 256<<10 {
				t.Errorf("%d bytes may be unsent, and a segment has %d", unsent, info.Advmss)
			}
		})
	}
	if err != nil {
		t.Fatal(err)
	}
}
