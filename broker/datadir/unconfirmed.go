package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"weir/internal/sys/direntry"
	"weir/wal/vfs"
)

// unconfirmedName is a file in metadata.log.dir that marks a cluster which ZooKeeper has not confirmed. It is durable
// before any other file of that cluster, and durably removed before a client is served.
const unconfirmedName = direntry.UnconfirmedBootstrap

// wasFormatted is the content of that file if meta.properties is older than the bootstrap, and so must outlast it.
const wasFormatted = "formatted\n"

// MarkUnconfirmed records that the node is about to bootstrap a cluster that it may have to discard.
func (d *Dirs) MarkUnconfirmed() error {
	if d.IsBesideKafka() {
		return nil // Aside could not discard it
	}
	x, text := d.metadata, wasFormatted
	if x.isUnclaimed {
		text = ""
	}
	err := d.cfg.FS.MkdirAll(x.path, 0o755)
	if err == nil {
		err = vfs.ReplaceFile(d.cfg.FS, filepath.Join(x.path, unconfirmedName), []byte(text), 0o644)
	}
	if err != nil {
		return fmt.Errorf("metadata directory %s: %w", x.path, x.explainUnwritable(err))
	}
	return nil
}

// MarkConfirmed undoes MarkUnconfirmed, if that was called in any run.
func (d *Dirs) MarkConfirmed() error {
	name := filepath.Join(d.metadata.path, unconfirmedName)
	if _, err := d.cfg.FS.Stat(name); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := errors.Join(d.cfg.FS.Remove(name), d.cfg.FS.SyncDir(d.metadata.path)); err != nil {
		return fmt.Errorf("cannot record that the new cluster is confirmed: %w; make the directory writable, and start the broker again", err)
	}
	return nil
}

// DiscardUnconfirmed sets aside a cluster that is marked as unconfirmed, unless isInUse returns true for its
// MetadataPath. It returns the new path of its files, or "". The directories must be closed.
func (a Aside) DiscardUnconfirmed(now time.Time, isInUse func(metadataPath string) bool) (path string, err error) {
	top := a.dirs()[0]
	text, err := vfs.ReadFile(a.FS, filepath.Join(top, unconfirmedName))
	if err != nil || HoldsMetadata(a.FS, top) && isInUse(filepath.Join(top, metadataName)) {
		return "", nil // any error: Inspect reports one of metadata.log.dir itself
	}
	if _, err := a.FS.Stat(a.planPath()); !errors.Is(err, fs.ErrNotExist) {
		return "", err // if there is a plan, Finish moves the mark with the other files
	}
	prefix, err := a.unusedPrefix(now)
	if err != nil {
		return "", err
	}
	plan := asidePlan{To: prefix + "unconfirmed", KeepsOwner: string(text) == wasFormatted}
	return filepath.Join(top, asideName, plan.To), a.begin(plan)
}
