//go:build unix

package descriptor

import (
	"time"

	"golang.org/x/sys/unix"
)

// Pause blocks in a system call, like disk I/O. Its caller may therefore hold a mutex, which would
// stop the clock of a synctest bubble.
func Pause(d time.Duration) {
	timeout := unix.NsecToTimeval(d.Nanoseconds())
	_, _ = unix.Select(0, nil, nil, nil, &timeout) // a signal only shortens the pause
}
