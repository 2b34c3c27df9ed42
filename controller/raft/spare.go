package raft

import (
	"os"
	"path/filepath"

	"weir/wal/vfs"
)

// The spare file has disk space for the next version of the stable file. So a node with a full disk
// can still save a new term and its vote. It then follows the next leader, and can vote for it.
const (
	spareName = "stable.spare"
	priorName = "stable.prior" // the stable file that a write into the spare file replaces
	spareSize = 4096
)

// keepSpare creates the spare file if it does not exist. Without it, a node with a full disk waits
// for space. The file is not synced: if a crash leaves it empty, the next start writes it again.
func (s *stableStore) keepSpare() {
	s.mu.Lock()
	defer s.mu.Unlock()
	path := filepath.Join(s.dir, spareName)
	if info, err := os.Stat(path); err != nil || info.Size() == 0 { // any error: the file has no data, and is written again
		s.spare = s.disk.writeZeros(path, spareSize) == nil
		return
	}
	s.spare = true
}

// write replaces the stable file. If the disk is full, it writes into the spare file. A sole voter
// does not, because it needs space to lead anyway.
func (s *stableStore) write(values map[string][]byte) error {
	b := encodeStable(values)
	err := s.disk.replaceFile(s.dir, stableName, b)
	if !noSpace(err) || !s.spare || s.electing.Load() || len(b) > spareSize {
		return err
	}
	if s.disk.swapSpare(s.dir, b) != nil {
		s.spare = false
		return err
	}
	return nil
}

// swapSpare writes b into the spare file, and exchanges it with the stable file. A hard link keeps
// the space of the old stable file: if it became free, another file would take it. A crash leaves
// the old or the new stable file.
func (d disk) swapSpare(dir string, b []byte) error {
	stable, spare := filepath.Join(dir, stableName), filepath.Join(dir, spareName)
	prior := filepath.Join(dir, priorName)
	f, err := d.files().OpenFile(spare, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	if _, err = f.Write(b); err == nil {
		err = f.Truncate(int64(len(b)))
	}
	if err == nil {
		err = f.Sync()
	}
	closing := f.Close()
	if err == nil {
		err = closing
	}
	if err != nil {
		return err
	}
	_ = d.files().Remove(prior) // a crash may have left it
	if err := d.direct(vfs.Rename, dir, func() error { return os.Link(stable, prior) }); err != nil {
		return err
	}
	if err := d.files().Rename(spare, stable); err != nil {
		return err
	}
	if err := d.files().Rename(prior, spare); err != nil {
		return err
	}
	return d.syncDir(dir)
}
