package tools

import (
	"syscall"

	"golang.org/x/sys/windows"
)

// detached gives a process no terminal, so that it keeps running when the window is closed.
var detached = &syscall.SysProcAttr{CreationFlags: windows.DETACHED_PROCESS | windows.CREATE_NEW_PROCESS_GROUP}
