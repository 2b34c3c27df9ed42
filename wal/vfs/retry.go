package vfs

import "time"

// On Windows, virus scanners, indexers and editors open files for a moment. Go's own tools wait as
// long (cmd/internal/robustio).
const (
	inUseTimeout  = 2 * time.Second
	maxInUsePause = 100 * time.Millisecond
)

// retryInUse repeats a change that the system rejects because a file is open. It returns the last
// error if that lasts, which may be a missing permission.
func retryInUse(change func() error) error { return retryWhile(IsInUse, change) }

func retryWhile(isTransient func(error) bool, change func() error) error {
	var waited time.Duration
	for pause := time.Millisecond; ; pause = min(2*pause, maxInUsePause) {
		err := change()
		if !isTransient(err) || waited >= inUseTimeout {
			return err
		}
		time.Sleep(pause)
		waited += pause
	}
}

// TryRename is like fsys.Rename, but does not wait for a file that is in use. It is for callers
// that have another way, and hold a lock. An FS that wraps another passes it on with a method TryRename.
func TryRename(fsys FS, from, to string) error {
	if impatient, ok := fsys.(interface{ tryRename(from, to string) error }); ok {
		return impatient.tryRename(from, to)
	}
	if wrapper, ok := fsys.(interface{ TryRename(from, to string) error }); ok {
		return wrapper.TryRename(from, to)
	}
	return fsys.Rename(from, to)
}
