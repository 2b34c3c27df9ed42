package cputime

import (
	"syscall"
	"time"
)

// Used returns the processor time that the process has used, and 0 if the system does not say.
func Used() time.Duration {
	process, err := syscall.GetCurrentProcess()
	if err != nil {
		return 0
	}
	var created, ended, kernel, user syscall.Filetime
	if syscall.GetProcessTimes(process, &created, &ended, &kernel, &user) != nil {
		return 0
	}
	return span(kernel) + span(user)
}

// span converts a Filetime that is a length of time. Filetime.Nanoseconds converts points in time.
func span(t syscall.Filetime) time.Duration {
	const tick = 100 * time.Nanosecond
	return time.Duration(uint64(t.HighDateTime)<<32|uint64(t.LowDateTime)) * tick
}
