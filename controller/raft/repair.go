package raft

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"weir/wal/vfs"

	"github.com/tidwall/wal"
)

// repairLog prepares a log directory for the library. It removes a write that a crash interrupted,
// which was never acknowledged. Damage to earlier entries is an error, as these were acknowledged.
func repairLog(dir string) (cut int64, err error) {
	if err := finishTruncation(dir); err != nil {
		return 0, err
	}
	index, path, err := lastSegment(dir)
	if err != nil || path == "" {
		return 0, err
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	good, err := scanSegment(index, b)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", filepath.Base(path), err)
	}
	if good == len(b) {
		return 0, nil
	}
	return int64(len(b) - good), cutFile(path, int64(good))
}

// cutFile truncates a file durably.
func cutFile(path string, size int64) error {
	f, err := vfs.OS.OpenFile(path, os.O_WRONLY, 0)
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
	return errors.As(err, &p) && (p.Op == "write" || p.Op == "open") &&
		(errors.Is(err, syscall.ENOSPC) ||
			errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EFBIG))
}

// scanSegment returns the number of bytes in valid entries. A torn write can damage only its own
// entries. A valid entry of a later write after a damaged one therefore means that the damaged
// entry was on disk before.
func scanSegment(index uint64, b []byte) (good int, err error) {
	bad := uint64(0)
	for pos := 0; pos < len(b); index++ {
		n, size := binary.Uvarint(b[pos:])
		if size <= 0 || n > uint64(len(b)-pos-size) {
			break
		}
		entry := b[pos+size : pos+size+int(n)]
		first, err := decodeEntry(index, entry, nil)
		switch {
		case err == nil && bad == 0:
			good = pos + size + int(n)
		case err == nil && first > bad:
			return 0, fmt.Errorf("entry %d: %w", bad, errCorrupt)
		case err != nil && err != errCorrupt:
			return 0, fmt.Errorf("entry %d: %w", index, err)
		case err != nil && bad == 0:
			bad = index
		}
		pos += size + int(n)
	}
	return good, nil
}

// finishTruncation lets the library complete a truncation that a crash interrupted. Before that it
// is unclear which file is the last one. All remaining entries were on disk before the truncation
// began.
func finishTruncation(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	interrupted := false
	for _, e := range entries {
		switch name := e.Name(); {
		case strings.HasSuffix(name, ".START") || strings.HasSuffix(name, ".END"):
			interrupted = true
		case strings.HasPrefix(name, "TEMP") || strings.HasSuffix(name, ".TEMP"):
			if err := vfs.OS.Remove(filepath.Join(dir, name)); err != nil {
				return err
			}
		}
	}
	if !interrupted {
		return nil
	}
	log, err := wal.Open(dir, &wal.Options{
		SegmentSize:      1 << 40,
		SegmentCacheSize: 1,
		AllowEmpty:       true,
	})
	if err != nil {
		return err
	}
	if err := log.Close(); err != nil {
		return err
	}
	return disk{}.syncDir(dir)
}

// lastSegment returns the last file of a log and its first index. path is "" if there is no file.
func lastSegment(dir string) (index uint64, path string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return 0, "", err
	}
	for _, e := range entries { // sorted by name
		if len(e.Name()) != 20 || e.IsDir() {
			continue
		}
		if i, err := strconv.ParseUint(e.Name(), 10, 64); err == nil && i > 0 {
			index = i
			path = filepath.Join(dir, e.Name())
		}
	}
	return index, path, nil
}
