//go:build !unix

package syserr

import "io/fs"

// Owner returns the id of the user that owns a file, if the system has such ids.
func Owner(fs.FileInfo) (id int, ok bool) { return 0, false }
