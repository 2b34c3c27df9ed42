//go:build !linux

package main

import (
	"errors"
	"syscall"
	"time"
)

// diesWithParent has no effect: only Linux can signal a process when its parent ends.
var diesWithParent *syscall.SysProcAttr

// processorTime works on Linux only, like everything that reads /proc.
func processorTime(int) (time.Duration, error) { return 0, errors.ErrUnsupported }

func evictFile(string) error { return errors.ErrUnsupported }

// measureNetwork needs the network namespaces of Linux.
func measureNetwork([]string) error { return errors.ErrUnsupported }

func (*suite) distant() error { return errors.ErrUnsupported }
