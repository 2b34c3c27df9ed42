package ephemeral

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"weir/wal/vfs"
)

// A Directory contains the file lockName, which the process keeps locked, and the folder dataName.
// The process creates that folder when it has the lock. So a directory with the folder and without
// a lock belongs to a process that was killed.
const (
	prefix   = "weir-ephemeral-"
	lockName = "lock"
	dataName = "data"
)

// unfinished is the age from which a directory without data was left by a process that was killed
// while it created or removed the directory.
const unfinished = time.Hour

// Directory is a temporary directory. If its process is killed, [RemoveAbandoned] of a later
// process removes the directory.
type Directory struct {
	path string
	lock io.Closer
}

// NewDirectory creates a directory.
func NewDirectory() (*Directory, error) {
	path, err := os.MkdirTemp("", prefix)
	if err != nil {
		return nil, fmt.Errorf("cannot create a temporary data directory: %w", err)
	}
	d := &Directory{path: path}
	if d.lock, err = vfs.OS.Lock(filepath.Join(path, lockName)); err == nil {
		err = os.Mkdir(d.Data(), 0o700)
	}
	if err == nil && strings.Contains(path, ",") {
		err = errors.New("the path must not contain a comma, because log.dirs is a list")
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("temporary directory %s: %w", path, err), d.Remove())
	}
	return d, nil
}

// Data returns the folder for the data of the process.
func (d *Directory) Data() string { return filepath.Join(d.path, dataName) }

// Remove removes the directory with its data.
func (d *Directory) Remove() error {
	err := os.RemoveAll(d.Data())
	if d.lock != nil {
		err = errors.Join(err, d.lock.Close()) // Windows cannot remove open files
	}
	return errors.Join(err, os.RemoveAll(d.path))
}

// RemoveAbandoned removes the directories of processes that were killed. It leaves what it cannot
// remove, such as the directories of other users.
func RemoveAbandoned() {
	entries, _ := os.ReadDir(os.TempDir()) // any error: the next start tries again
	for _, entry := range entries {
		if !entry.IsDir() || !strings.HasPrefix(entry.Name(), prefix) {
			continue
		}
		d := &Directory{path: filepath.Join(os.TempDir(), entry.Name())}
		if _, err := os.Stat(d.Data()); err != nil { // any error: only the lock decides whether it is abandoned
			if info, err := entry.Info(); err != nil || time.Since(info.ModTime()) < unfinished {
				continue
			}
		}
		var err error
		if d.lock, err = vfs.OS.Lock(filepath.Join(d.path, lockName)); err == nil {
			_ = d.Remove()
		}
	}
}
