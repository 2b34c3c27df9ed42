//go:build unix && !linux

package socket

import (
	"syscall"

	"weir/internal/sys/syserr"
)

// Direct reports whether Read and Send work on this system.
const Direct = true

func Read(fd uintptr, b []byte) (int, error) { return repeatInterrupted(syscall.Read, fd, b) }
func Send(fd uintptr, b []byte) (int, error) { return repeatInterrupted(syscall.Write, fd, b) }
func plain(uintptr)                          {}

func repeatInterrupted(call func(int, []byte) (int, error), fd uintptr, b []byte) (int, error) {
	for {
		if n, err := call(int(fd), b[:min(len(b), Short)]); !syserr.IsInterrupted(err) {
			return n, err
		}
	}
}
