package raft

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"weir/internal/sys/syserr"
	"weir/wal/vfs"

	"github.com/tidwall/wal"
)

// strayName is the directory of the quarantined metadata, which recovery takes out. Each start that needs
// it creates a subdirectory. Only the operator removes them.
const strayName = "stray"

// repair makes all changes of one recovery. After a crash at any step, the next start continues.
type repair struct {
	*state
	disk   disk
	logger *slog.Logger
	now    time.Time
	stray  string // the subdirectory of strayName, once it exists
}

// keepMetadata repairs a directory that has lost no metadata.
func (r *repair) keepMetadata() error {
	for _, d := range r.damage {
		r.logger.Warn("metadata: repairing a damaged file; no metadata is lost", "damage", d.String())
	}
	if r.stableDamage != nil {
		r.logger.Warn("metadata: recreating the term of this sole voter from the log",
			"damage", r.stableDamage.String(), "term", r.highestTerm())
	}
	if err := r.restoreTerm(); err != nil {
		return err
	}
	if !r.durableKnown { // a corrupt file may be too long to be overwritten
		if err := r.disk.removePosition(r.dir); err != nil {
			return err
		}
	}
	for _, bad := range r.badSnapshots {
		if err := r.moveAside(bad.path); err != nil {
			return err
		}
	}
	if err := r.cutTail(); err != nil {
		return err
	}
	if n := len(r.log.gaps); n > 0 {
		return r.startLogAt(r.log.gaps[n-1].resume)
	}
	return nil
}

// setMetadataAside empties a directory that has lost metadata, so that a leader sends all of it
// again. The term and the vote stay. It returns the new state.
func (r *repair) setMetadataAside(loss *Damage) (*state, error) {
	// From here on, the node does not vote, whatever a crash leaves of the other steps.
	if err := markRejoining(r.dir, r.disk); err != nil {
		return nil, err
	}
	if err := r.restoreTerm(); err != nil {
		return nil, err
	}
	snapshots, err := listSnapshots(r.dir)
	if err != nil {
		return nil, err
	}
	paths := []string{filepath.Join(r.dir, logName)}
	for _, s := range snapshots {
		paths = append(paths, s.path)
	}
	for _, path := range append(paths, filepath.Join(r.dir, durableName)) {
		if err := r.moveAside(path); err != nil {
			return nil, err
		}
	}
	r.logger.Error("metadata: this node's copy is corrupt and is kept as quarantined metadata; the node "+
		"does not vote until the active controller has sent the metadata again",
		"damage", loss.String(), "moved_to", r.stray)
	return readState(r.dir, nil)
}

// restoreTerm replaces a stable file that is damaged, or that a crash has prevented.
func (r *repair) restoreTerm() error {
	if term, _ := termsOf(r.stable); r.stableDamage == nil && term >= r.highestTerm() {
		return nil
	}
	values := map[string][]byte{}
	maps.Copy(values, r.stable)
	values[keyCurrentTerm] = binary.BigEndian.AppendUint64(nil, r.highestTerm())
	if r.stableDamage != nil {
		values[keyLastVoteTerm] = values[keyCurrentTerm]
		values[keyLastVoteCand] = []byte(unknownCandidate)
	}
	return r.disk.replaceFile(r.dir, stableName, encodeStable(values))
}

// cutTail removes a write that a crash has interrupted, which was never acknowledged. It keeps a
// copy if there is space: without an exact durable position, damage to the last write looks the
// same.
func (r *repair) cutTail() error {
	end, tail := r.log.end, r.log.tail
	if len(tail) == 0 {
		return nil
	}
	attrs := []any{"file", end.path, "offset", end.offset, "bytes", len(tail)}
	if !allZero(tail) {
		name := fmt.Sprintf("%s.from-%d", filepath.Base(end.path), end.offset)
		err := r.makeStray()
		if err == nil {
			err = r.disk.replaceFile(r.stray, name, tail)
		}
		if err == nil {
			attrs = append(attrs, "copy", filepath.Join(r.stray, name))
		} else {
			attrs = append(attrs, "copy_error", err.Error())
		}
	}
	r.logger.Warn("metadata log: removed an incomplete write", attrs...)
	return r.disk.cutFile(end.path, int64(end.offset))
}

// startLogAt drops the entries before a place, all of which the snapshot has. It begins a
// truncation, which the library completes when it opens the log.
func (r *repair) startLogAt(at place) error {
	b, err := awaitFile(at.path)
	if err != nil {
		return err
	}
	dir := filepath.Dir(at.path)
	if err := r.disk.finishTruncation(dir); err != nil {
		return err
	}
	return r.disk.replaceFile(dir, fmt.Sprintf("%020d%s", at.index, startSuffix), b[at.offset:])
}

// moveAside durably moves a file or directory into the stray directory, if it exists.
func (r *repair) moveAside(path string) error {
	if err := r.makeStray(); err != nil {
		return err
	}
	err := vfs.Move(r.disk.files(), path, filepath.Join(r.stray, filepath.Base(path)))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return errors.Join(r.disk.syncDir(r.stray), r.disk.syncDir(filepath.Dir(path)))
}

func (r *repair) makeStray() (err error) {
	if r.stray != "" {
		return nil
	}
	parent := filepath.Join(r.dir, strayName)
	if err := r.disk.files().MkdirAll(parent, vfs.PrivateDir); err != nil {
		return err
	}
	if err := r.disk.direct(vfs.Create, parent, func() error {
		r.stray, err = os.MkdirTemp(parent, r.now.UTC().Format("20060102T150405Z-"))
		return err
	}); err != nil {
		return err
	}
	return errors.Join(r.disk.syncDir(parent), r.disk.syncDir(r.dir))
}

// cutFile truncates a file durably.
func (d disk) cutFile(path string, size int64) error {
	f, err := d.synced().files().OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	err = f.Truncate(size)
	if err == nil {
		err = f.Sync()
	}
	closing := f.Close()
	if err == nil {
		err = closing
	}
	return err
}

// noSpace reports whether a write failed because of a full disk, a quota or a file size limit.
// Errors of fsync do not count, because it is unknown what data they lost.
func noSpace(err error) bool {
	var p *fs.PathError
	return errors.As(err, &p) && (p.Op == "write" || p.Op == "open") && syserr.IsOverSpaceLimit(err)
}

// finishTruncation lets the library complete a truncation that a crash interrupted. All remaining
// entries were on disk before the truncation began.
func (d disk) finishTruncation(dir string) error {
	entries, err := awaitDir(dir)
	if err != nil {
		return err
	}
	interrupted := false
	for _, e := range entries {
		switch name := e.Name(); {
		case strings.HasSuffix(name, startSuffix) || strings.HasSuffix(name, endSuffix):
			interrupted = true
		case strings.HasPrefix(name, "TEMP") || strings.HasSuffix(name, ".TEMP"):
			if err := d.files().Remove(filepath.Join(dir, name)); err != nil {
				return err
			}
		}
	}
	if !interrupted {
		return nil
	}
	err = d.direct(vfs.Rename, dir, func() error {
		log, err := openWAL(dir, &wal.Options{
			SegmentSize:      1 << 40,
			SegmentCacheSize: 1,
			AllowEmpty:       true,
		})
		if err != nil {
			return err
		}
		return log.Close()
	})
	if err != nil {
		return err
	}
	return d.synced().syncDir(dir)
}
