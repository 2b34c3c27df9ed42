//go:build unix

package syserr

import (
	"io/fs"
	"syscall"
)

// Owner returns the id of the user that owns a file, if the system has such ids.
func Owner(info fs.FileInfo) (id int, ok bool) {
	st, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return 0, false
	}
	return int(st.Uid), true
}
