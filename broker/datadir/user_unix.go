//go:build unix

package datadir

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"weir/wal/vfs"
)

// inheritAccess gives a file or directory of this user the owner, group and permissions of its
// parent, so that whoever can write to the parent can write to it. It skips symbolic and hard
// links, because the owner of the parent could point one at any file.
func inheritAccess(fsys vfs.FS, name string) error {
	parent, err := fsys.Stat(filepath.Dir(name))
	if err != nil {
		return err
	}
	opened, err := fsys.OpenFile(name, os.O_RDONLY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	defer opened.Close()
	info, err := opened.Stat()
	if err != nil {
		return err
	}
	f := vfs.Unwrap(opened)
	want, ok := parent.Sys().(*syscall.Stat_t)
	has, isKnown := info.Sys().(*syscall.Stat_t)
	if f == nil || !ok || !isKnown || int(has.Uid) != os.Geteuid() || !info.IsDir() && has.Nlink > 1 {
		return nil
	}
	mode := parent.Mode() & (fs.ModePerm | fs.ModeSetgid | fs.ModeSticky)
	if f.Chown(int(want.Uid), int(want.Gid)) != nil {
		// Only root can give a file away. The owner of the parent need not be in its group.
		_ = f.Chown(-1, int(want.Gid))
		if !info.IsDir() {
			mode = 0o666
		}
	}
	if !info.IsDir() {
		mode &= 0o666
	}
	return f.Chmod(mode)
}

// DiskUsage returns the size of a file without the holes of a sparse file, such as Kafka's indexes.
func DiskUsage(info fs.FileInfo) int64 {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return min(info.Size(), st.Blocks*512)
	}
	return info.Size()
}
