package raft

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// Damage is a defect in a metadata directory that a crash cannot explain.
type Damage struct {
	Path   string // the file, or the directory that lacks a file
	Offset int64  // the first damaged or missing byte; -1 if that does not apply
	Reason string
	// Redundant is set if no metadata is lost, because other files in the directory have it. The
	// next start repairs such damage.
	Redundant bool
}

// String describes the damage in one line.
func (d Damage) String() string {
	if d.Offset < 0 {
		return d.Path + ": " + d.Reason
	}
	return fmt.Sprintf("%s at byte %d: %s", d.Path, d.Offset, d.Reason)
}

func fileDamage(path, reason string) *Damage {
	return &Damage{Path: path, Offset: -1, Reason: reason}
}

// Check verifies every file in the metadata directory of a stopped node, and returns the damage. It
// changes nothing. A write that a crash has interrupted is not damage. An error means that the
// check is incomplete; it wraps ErrTooNew if a newer version wrote the directory.
func Check(dir string) ([]Damage, error) {
	if _, err := os.Stat(dir); err != nil {
		return nil, err
	}
	s, err := readState(dir, nil)
	if err != nil {
		return nil, err
	}
	if s.stableDamage != nil {
		s.stableDamage.Redundant = len(s.servers) == 1
		s.damage = append(s.damage, *s.stableDamage)
	}
	if s.rejoining {
		s.damage = append(s.damage, *fileDamage(rejoinPath(dir), rejoinReason))
	}
	return s.damage, nil
}

// StrayPath returns where recovery keeps what it takes out of the metadata in dir.
func StrayPath(dir string) string { return filepath.Join(dir, strayName) }

// firstLoss returns the first damage to the log or the snapshots that has cost metadata, or nil.
func (s *state) firstLoss() *Damage {
	if i := slices.IndexFunc(s.damage, func(d Damage) bool { return !d.Redundant }); i >= 0 {
		return &s.damage[i]
	}
	return nil
}

// checkSnapshots decides whether damaged or missing snapshots have cost metadata. They have not if
// the log continues an intact snapshot up to their last entry.
func (s *state) checkSnapshots() {
	// The log may start anywhere while it is empty.
	detached := s.log.last > s.snapshot.Index && s.log.start.index > s.snapshot.Index+1
	lost := func(index uint64) bool {
		return index > s.snapshot.Index && (detached || index > s.log.last)
	}
	newest := s.snapshot.Index
	for _, bad := range s.badSnapshots {
		bad.damage.Redundant = !lost(bad.index)
		s.damage = append(s.damage, *bad.damage)
		newest = max(newest, bad.index)
	}
	if s.durable.Snapshot > newest {
		d := fileDamage(filepath.Join(s.dir, snapshotsName),
			fmt.Sprintf("the snapshot up to entry %d is missing", s.durable.Snapshot))
		d.Redundant = !lost(s.durable.Snapshot)
		s.damage = append(s.damage, *d)
	}
	if detached && s.firstLoss() == nil {
		s.damage = append(s.damage, *fileDamage(filepath.Join(s.dir, logName), fmt.Sprintf(
			"entries %d to %d are in no segment and in no snapshot", s.snapshot.Index+1,
			s.log.start.index-1)))
	}
}

// checkLog finds the entries that were durable and cannot be read. Any other invalid bytes at the
// end of the log are a torn write.
func (s *state) checkLog() {
	for _, g := range s.log.gaps {
		s.damage = append(s.damage, Damage{
			Path:   g.from.path,
			Offset: int64(g.from.offset),
			Reason: fmt.Sprintf("entry %d is corrupt or missing, and the log continues with entry %d",
				g.from.index, g.resume.index),
			Redundant: g.resume.index <= s.snapshot.Index+1,
		})
	}
	last := max(s.log.last, s.snapshot.Index)
	d := Damage{Path: s.log.end.path, Offset: int64(s.log.end.offset)}
	switch {
	case last < s.durable.Index && len(s.log.tail) > 0:
		d.Reason = fmt.Sprintf("entry %d is corrupt, and the log was synced up to entry %d",
			s.log.end.index, s.durable.Index)
	case last < s.durable.Index:
		d.Reason = fmt.Sprintf("the log ends at entry %d, but was synced up to entry %d: a segment "+
			"is truncated, missing or an older copy", last, s.durable.Index)
	case s.lastTerm() < s.durable.IndexTerm:
		d.Reason = fmt.Sprintf("the log ends in term %d, but was synced up to term %d: a segment "+
			"is an older copy", s.lastTerm(), s.durable.IndexTerm)
	default:
		return
	}
	s.damage = append(s.damage, d)
}

// checkStable reads the stable file, and compares it with what the other files know about terms.
func (s *state) checkStable() error {
	path := filepath.Join(s.dir, stableName)
	b, err := awaitFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		// A single node writes the entry that bootstraps its cluster before this file.
		bootstraps := len(s.servers) == 1 && s.lastTerm() == 1
		if s.durable.Term > 0 || !s.isEmpty() && !bootstraps {
			s.stableDamage = fileDamage(path, "the file is missing")
		}
		return nil
	}
	if err != nil {
		return err
	}
	if s.stable, err = decodeStable(b); errors.Is(err, errNewerFormat) {
		return fmt.Errorf("%s: %w", path, err)
	}
	term, vote := termsOf(s.stable)
	switch {
	case err != nil:
		s.stableDamage = fileDamage(path, "the file is corrupt")
	case term < s.highestTerm() || vote < s.durable.VoteTerm:
		s.stableDamage = fileDamage(path, fmt.Sprintf("the file is an older copy: it lacks the "+
			"term or the vote of term %d", s.highestTerm()))
	}
	return nil
}

// corruptError returns the error for damage that this node cannot repair.
func corruptError(d *Damage) error {
	return fmt.Errorf(`%w: %s. Nothing was changed. Run "weir cluster recover" with this node's configuration: it `+
		`shows what would be lost without a backup (docs/operate/backup.md)`, ErrCorrupt, d)
}
