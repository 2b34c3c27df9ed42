package socket

import (
	"syscall"
	"unsafe"

	"weir/internal/sys/syserr"
)

// Direct reports whether Read and Send work on this system.
const Direct = true

// Read reads up to Short bytes from a non-blocking socket. It returns EAGAIN if there is no data.
//
// Read and Send do not tell the Go scheduler about their system calls. The calls return before
// another goroutine could have used the processor. Telling the scheduler, and waking its monitor
// thread, would cost more than the calls themselves.
func Read(fd uintptr, b []byte) (int, error) {
	return call(syscall.SYS_READ, fd, b[:min(len(b), Short)], 0)
}

// ReadMuch is like Read, but reads up to 256 KiB. The kernel copies them in less time than Go's
// monitor thread takes to give the processor to another thread.
func ReadMuch(fd uintptr, b []byte) (int, error) {
	return call(syscall.SYS_READ, fd, b[:min(len(b), 256<<10)], 0)
}

// Send writes up to Short bytes to a non-blocking socket. It returns EAGAIN if the socket's buffer
// is full.
func Send(fd uintptr, b []byte) (int, error) {
	return call(syscall.SYS_SENDTO, fd, b[:min(len(b), Short)], syscall.MSG_NOSIGNAL)
}

// Peek returns EAGAIN if a non-blocking socket has nothing to read. It consumes no data.
func Peek(fd uintptr) error {
	var b [1]byte
	_, err := call(syscall.SYS_RECVFROM, fd, b[:], syscall.MSG_PEEK)
	return err
}

func call(number, fd uintptr, b []byte, flags uintptr) (int, error) {
	for {
		n, _, errno := syscall.RawSyscall6(number, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))),
			uintptr(len(b)), flags, 0, 0)
		if errno == 0 {
			return int(n), nil
		}
		if !syserr.IsInterrupted(errno) {
			return -1, errno
		}
	}
}

// plain selects Reno as the congestion control algorithm of a socket.
func plain(fd uintptr) {
	syscall.SetsockoptString(int(fd), syscall.IPPROTO_TCP, syscall.TCP_CONGESTION, "reno")
}
