package datadir

import (
	"errors"
	"io/fs"
	"path/filepath"

	"weir/internal/sys/direntry"
)

// resetName is a file in the metadata directory that exists while a reset is in progress. If it
// exists when the broker starts, the broker was killed during a reset, and must begin the reset
// again.
const resetName = direntry.UnfinishedReset

// BeginReset records the beginning of a reset. The metadata directory must be open.
func (d *Dirs) BeginReset() error {
	f, err := d.cfg.FS.Create(filepath.Join(d.metadata.path, resetName))
	if err != nil {
		return err
	}
	return f.Close()
}

// EndReset records the end of a reset.
func (d *Dirs) EndReset() error {
	return d.cfg.FS.Remove(filepath.Join(d.metadata.path, resetName))
}

// ResetUnfinished reports whether a reset has begun and not ended.
func (d *Dirs) ResetUnfinished() (bool, error) {
	_, err := d.cfg.FS.Stat(filepath.Join(d.metadata.path, resetName))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}
