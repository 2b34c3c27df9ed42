//go:build unix

package container

import "golang.org/x/sys/unix"

// checkWritable returns why this process cannot create files in a directory. It changes nothing.
func checkWritable(dir string) error { return unix.Access(dir, unix.W_OK|unix.X_OK) }
