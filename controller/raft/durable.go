package raft

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
)

// The durable file consists of the magic, the version, the fields of position in big-endian order,
// and a CRC-32C of everything before it. It is smaller than a sector, and is overwritten in place.
const (
	durableName    = "durable"
	durableMagic   = "WEIRDURA"
	durableVersion = 1
)

// position is what the other files of the directory are known to have stored durably. Recovery uses
// it to tell corruption from a torn write. Each number is a lower bound, so the zero position
// proves nothing and stands for an unknown one.
type position struct {
	Index, IndexTerm uint64 // the last synced entry, and its term
	Term, VoteTerm   uint64 // in the stable file
	Snapshot         uint64 // the last entry of the newest snapshot
	// SnapshotSum covers the configuration of that snapshot, which has no checksum of its own.
	SnapshotSum uint32
	// Replaceable is set if the other voters can elect a leader without this node.
	Replaceable bool
}

func encodePosition(p position) []byte {
	b := append([]byte(durableMagic), durableVersion)
	b, _ = binary.Append(b, binary.BigEndian, p) // fails only for types without a fixed size
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// readPosition returns nil if the position is unknown. Earlier versions did not write the file, and
// a power failure can leave a new one empty or full of zeros.
func readPosition(dir string) (*position, error) {
	b, err := awaitFile(filepath.Join(dir, durableName))
	if errors.Is(err, fs.ErrNotExist) || err == nil && allZero(b) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	end := len(b) - crc32.Size
	if end <= len(durableMagic) || string(b[:len(durableMagic)]) != durableMagic ||
		crc32.Checksum(b[:end], castagnoli) != binary.BigEndian.Uint32(b[end:]) {
		return nil, errCorrupt
	}
	if v := b[len(durableMagic)]; v != durableVersion {
		return nil, newerFormat(v)
	}
	p := new(position)
	if _, err := binary.Decode(b[len(durableMagic)+1:end], binary.BigEndian, p); err != nil {
		return nil, errCorrupt
	}
	return p, nil
}

func allZero(b []byte) bool { return !slices.ContainsFunc(b, func(c byte) bool { return c != 0 }) }

// durableFile keeps the position on disk. The invariant is that no version of the file that a crash
// can leave claims more than the other files have. So the position is raised after a sync, and
// needs no sync itself; it is lowered and synced before entries are deleted. It is exact after a
// clean shutdown or a kill, and lags by the operating system's write-back after a power failure.
//
// A nil durableFile records nothing.
type durableFile struct {
	disk disk
	dir  string

	mu       sync.Mutex
	position position
}

// openDurable starts the file at p. Without syncs nothing is known to be durable, so it then
// removes the file and returns nil.
func openDurable(dir string, disk disk, p position) (*durableFile, error) {
	d := &durableFile{disk: disk, dir: dir, position: p}
	if disk.unsynced {
		return nil, disk.removePosition(dir)
	}
	if d.write(false) != nil {
		return d, disk.removePosition(dir)
	}
	return d, nil
}

// raise records what has just been synced. If the write fails, the file keeps a lower bound.
func (d *durableFile) raise(change func(*position)) {
	if d == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	change(&d.position)
	_ = d.write(false)
}

// current returns the position, or the unknown one.
func (d *durableFile) current() position {
	if d == nil {
		return position{}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.position
}

// lower must be called before the entries after index are deleted.
func (d *durableFile) lower(index uint64) error {
	if d == nil {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.position.Index, d.position.IndexTerm = min(d.position.Index, index), 0
	if d.write(true) != nil {
		return d.disk.removePosition(d.dir)
	}
	return nil
}

// sync makes the position itself durable, at a clean shutdown. If it fails, the file keeps a lower
// bound.
func (d *durableFile) sync() {
	if d == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	_ = d.write(true)
}

func (d *durableFile) write(sync bool) error {
	f, err := d.disk.files().OpenFile(filepath.Join(d.dir, durableName), os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	if _, err = f.Write(encodePosition(d.position)); err == nil && sync {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// removePosition makes the position unknown, which also works on a full disk.
func (d disk) removePosition(dir string) error {
	err := d.files().Remove(filepath.Join(dir, durableName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return d.synced().syncDir(dir)
}
