//go:build !linux

package compat

import "syscall"

// DieWithParent has no effect: only Linux can kill a process when its parent ends.
func DieWithParent() *syscall.SysProcAttr { return nil }

// asUser has no effect: the process runs as the user of the test.
func asUser(int) *syscall.SysProcAttr { return nil }

// lock does nothing: the tests of all packages run one after the other with make compat.
func lock(string) (unlock func() error, err error) { return func() error { return nil }, nil }
