package testdisk

import (
	"io/fs"
	"time"

	"weir/internal/sys/syserr"
	"weir/wal/vfs"
)

// file is an open file. Closing it works even after a crash.
type file struct {
	vfs.File
	run     *run
	node    *node
	name    string
	appends bool
	offset  int64 // of the next write
}

func (f *file) ReadAt(p []byte, offset int64) (int, error) {
	return get(f.run, vfs.Read, f.name, func(*tree) (int, error) { return f.File.ReadAt(p, offset) })
}

func (f *file) Write(p []byte) (int, error) {
	return get(f.run, vfs.Write, f.name, func(t *tree) (int, error) {
		info, err := f.File.Stat()
		if err != nil {
			return 0, err
		}
		if f.appends {
			f.offset = info.Size()
		}
		if f.run.disk.full && f.offset+int64(len(p)) > (info.Size()+blockBytes-1)/blockBytes*blockBytes {
			return 0, pathError(vfs.Write, f.name, syserr.ErrNoSpace)
		}
		if err := t.beforeChange(f.node, f.offset); err != nil {
			return 0, err
		}
		n, err := f.File.Write(p)
		if f.offset < f.node.safe { // an overwrite is not torn
			f.node.safe = max(f.node.safe, f.offset+int64(n))
		}
		f.offset += int64(n)
		return n, err
	})
}

func (f *file) Sync() error {
	return f.run.do(vfs.Sync, f.name, func(*tree) error {
		info, err := f.File.Stat()
		if err == nil {
			f.node.safe, f.node.before = info.Size(), nil
		}
		return err
	})
}

func (f *file) Truncate(size int64) error {
	return f.run.do(vfs.Truncate, f.name, func(t *tree) error { return f.truncate(t, size) })
}

func (f *file) truncate(t *tree, size int64) error {
	err := t.beforeChange(f.node, size)
	if err == nil {
		err = f.File.Truncate(size)
	}
	if err == nil {
		f.node.safe = min(f.node.safe, size)
	}
	return err
}

func (f *file) Stat() (fs.FileInfo, error) {
	return get(f.run, vfs.Stat, f.name, func(*tree) (fs.FileInfo, error) { return f.node.withTime(f.File.Stat()) })
}

// withTime replaces the kernel's modification time of a file with that of the test's clock.
func (n *node) withTime(info fs.FileInfo, err error) (fs.FileInfo, error) {
	if err != nil || n == nil || n.isDir() {
		return info, err
	}
	return timedInfo{info, n.modified}, nil
}

type timedInfo struct {
	fs.FileInfo
	modified time.Time
}

func (i timedInfo) ModTime() time.Time { return i.modified }
