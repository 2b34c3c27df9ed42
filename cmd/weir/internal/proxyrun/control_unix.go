//go:build unix

package proxyrun

import "syscall"

// hideSocketFromOthers lets only this user connect to a socket that has no file yet. Linux gives
// the file the mode of the socket, so that the file never has another. Other systems ignore that
// mode.
func hideSocketFromOthers(fd uintptr) { _ = syscall.Fchmod(int(fd), 0o600) }
