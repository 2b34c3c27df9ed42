package descriptor

import (
	"time"

	"golang.org/x/sys/windows"
)

// Pause blocks in a system call, like disk I/O. Its caller may therefore hold a mutex, which would
// stop the clock of a synctest bubble.
func Pause(d time.Duration) { windows.SleepEx(uint32(d.Milliseconds()), false) }
