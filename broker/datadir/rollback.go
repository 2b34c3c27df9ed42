package datadir

import (
	"errors"
	"io/fs"
	"path/filepath"

	"weir/controller"
	"weir/wal/vfs"
)

// rollbackName is the file, beside the metadata, with the evidence that the metadata has gone back in time. Every
// start of a voter can add a term, so a restart loop would in the end replace the record that proves it.
const rollbackName = "rollback"

// SaveRollback makes CheckRollback fail until the directories are recovered.
func (d *Dirs) SaveRollback(e *controller.RollbackError) error {
	return vfs.ReplaceFile(d.cfg.FS, filepath.Join(d.MetadataPath(), rollbackName), []byte(e.Evidence), 0o644)
}

// CheckRollback returns the saved error, if there is one.
func (d *Dirs) CheckRollback() error {
	evidence, err := vfs.ReadFile(d.cfg.FS, filepath.Join(d.MetadataPath(), rollbackName))
	if errors.Is(err, fs.ErrNotExist) || !d.HasMetadata() {
		return nil
	}
	if err != nil {
		return err
	}
	return &controller.RollbackError{Evidence: string(evidence)}
}
