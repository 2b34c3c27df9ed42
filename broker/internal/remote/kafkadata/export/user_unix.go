//go:build unix

package export

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"weir/internal/sys/direntry"
)

// HandOver gives an export that root has written to the user that Kafka runs as, and returns that
// user, or 0 if it changed nothing. Kafka does not start on files that it cannot write. The user is
// the owner of dir, or else that of the broker's data in source.
func HandOver(dir, source string) (user int, err error) {
	if os.Geteuid() != 0 {
		return 0, nil
	}
	// A volume can belong to root, and be writable for the group of Kafka's user.
	for _, path := range []string{dir, filepath.Join(source, direntry.MetaProperties), source} {
		info, err := os.Stat(path)
		if err != nil {
			continue // Kafka's files may have been removed
		}
		if owner, ok := info.Sys().(*syscall.Stat_t); ok && owner.Uid != 0 {
			return int(owner.Uid), chownAll(dir, int(owner.Uid), int(owner.Gid))
		}
	}
	return 0, nil
}

// chownAll changes nothing outside of dir, even if its owner has added symbolic links.
func chownAll(dir string, user, group int) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	return fs.WalkDir(root.FS(), ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return root.Lchown(path, user, group)
	})
}
