package socket

import (
	"net/netip"
	"syscall"
)

// Reserve keeps the kernel from choosing the port of a closed listener as a free port, until release
// is called. Connections to it are refused, and a listener can bind it again. If that cannot be
// arranged, the port is merely not protected.
func Reserve(address string) (release func()) {
	a, err := netip.ParseAddrPort(address)
	if err != nil || !a.Addr().Is4() {
		return func() {}
	}
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return func() {}
	}
	if syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1) == nil {
		_ = syscall.Bind(fd, &syscall.SockaddrInet4{Port: int(a.Port()), Addr: a.Addr().As4()})
	}
	return func() { _ = syscall.Close(fd) }
}
