package compat

import (
	"os"
	"syscall"
)

// DieWithParent makes the kernel kill a child process when the test process ends, even if that was
// killed.
func DieWithParent() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}

// asUser is like DieWithParent, for a process of another user and group. 0 keeps those of the test.
func asUser(id int) *syscall.SysProcAttr {
	attr := DieWithParent()
	if id != 0 {
		attr.Credential = &syscall.Credential{Uid: uint32(id), Gid: uint32(id)}
	}
	return attr
}

// lock waits until no other process has locked the file, and locks it.
func lock(name string) (unlock func() error, err error) {
	f, err := os.Create(name)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX); err != nil {
		f.Close()
		return nil, err
	}
	return f.Close, nil
}
