//go:build !unix

package budget

// openFileLimit returns 0, because the system reports no limit of open files.
func openFileLimit() uint64 { return 0 }
