package syserr

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// denied is a permission error that names the owner of the file.
type denied struct{ error }

func (d denied) Unwrap() error { return d.error }

// NamesOwner marks an error that already says who owns the file, so that ExplainDenied leaves it.
func NamesOwner(err error) error { return denied{err} }

// ExplainDenied adds the owner of a file and the current user to a permission error for that file.
// It returns other errors unchanged.
func ExplainDenied(err error) error {
	if _, ok := errors.AsType[denied](err); ok {
		return err
	}
	path := deniedPath(err)
	if path == "" {
		return err
	}
	// A file that does not exist yet, or is hidden by its directory, is denied by the nearest parent.
	info, failed := os.Stat(path)
	for failed != nil && path != filepath.Dir(path) {
		path = filepath.Dir(path)
		info, failed = os.Stat(path)
	}
	if failed != nil {
		return err
	}
	owner, ok := Owner(info)
	if !ok {
		return err
	}
	user := os.Geteuid()
	remedy := fmt.Sprintf(`run it as user %d (in a compose file: user: "%d"), or give user %d access to all its files`, owner, owner, user)
	switch owner {
	case user:
		remedy = "check the permissions of that path and its parents"
	case 0:
		remedy = fmt.Sprintf("give user %d access to it and its files; for Weir's own data, use chown -R %d", user, user)
	}
	return denied{fmt.Errorf("%w: %s is owned by user %d with mode %04o, and Weir runs as user %d: %s",
		err, path, owner, info.Mode().Perm(), user, remedy)}
}

// deniedPath returns the file of the first permission error in the tree of err, or "".
func deniedPath(err error) string {
	switch e := err.(type) { //nolint:errorlint // it walks the tree, in which other files have other errors
	case *fs.PathError:
		if errors.Is(e.Err, fs.ErrPermission) {
			return e.Path
		}
	case *os.LinkError:
		if errors.Is(e.Err, fs.ErrPermission) {
			return filepath.Dir(e.Old)
		}
	case interface{ Unwrap() error }:
		return deniedPath(e.Unwrap())
	case interface{ Unwrap() []error }:
		for _, inner := range e.Unwrap() {
			if path := deniedPath(inner); path != "" {
				return path
			}
		}
	}
	return ""
}
