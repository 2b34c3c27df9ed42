//go:build unix

package tools

import "syscall"

// detached gives a process a session of its own, so that it gets no signals of the terminal.
var detached = &syscall.SysProcAttr{Setsid: true}
