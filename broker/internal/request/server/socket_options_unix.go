//go:build unix

package server

import (
	"os"
	"syscall"
)

// setDescriptorOptions sets the backlog and the buffer sizes of a listening socket. A negative
// number keeps the system's value.
func setDescriptorOptions(fd uintptr, backlog, receive, send int) error {
	for option, n := range map[int]int{syscall.SO_RCVBUF: receive, syscall.SO_SNDBUF: send} {
		if n < 0 {
			continue
		}
		if err := syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, option, n); err != nil {
			return os.NewSyscallError("setsockopt", err)
		}
	}
	if backlog < 0 {
		return nil
	}
	// a second listen only changes the backlog
	return os.NewSyscallError("listen", syscall.Listen(int(fd), backlog))
}
