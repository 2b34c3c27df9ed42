//go:build !unix

package export

// HandOver changes nothing, because new files inherit the permissions of their directory.
func HandOver(_, _ string) (user int, err error) { return 0, nil }
