package branch

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"

	"weir/internal/sys/direntry"
	"weir/protocol"
	"weir/wal/vfs"
)

// The file of a branch point begins with a line that has the version of the format and the CRC-32C
// of the rest, which is JSON. docs/reference/formats/branch.md describes it.
const pointHeader = "weir branch point, version 1, CRC-32C %08x\n"

// PointFile is the name of the file in the data directory of a branch.
const PointFile = direntry.BranchPoint

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Save writes the branch point to a data directory. The file is durable when Save returns.
func (p *Point) Save(dir string) error {
	if err := p.check(); err != nil {
		return err
	}
	text, err := json.Marshal(p)
	if err != nil {
		return err
	}
	return vfs.ReplaceFile(vfs.OS, filepath.Join(dir, PointFile), encodeText(append(text, '\n')), 0o644)
}

// encodeText returns the contents of a file with this JSON.
func encodeText(text []byte) []byte {
	return append(fmt.Appendf(nil, pointHeader, crc32.Checksum(text, castagnoli)), text...)
}

// Discard removes a branch from a data directory. The cache names topics by their places in the
// branch point, so it must not outlive that point.
func Discard(dir string) error {
	for _, name := range []string{PointFile, cacheDir, deletionsFile} {
		if err := vfs.OS.RemoveAll(filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	return nil
}

// LoadPoint reads the branch point from a data directory. The error wraps fs.ErrNotExist if the
// directory does not belong to a branch, and protocol.ErrMalformed if the file is damaged.
func LoadPoint(dir string) (*Point, error) {
	path := filepath.Join(dir, PointFile)
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	p, err := decodePoint(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return p, nil
}

// decodePoint reads the contents of the file.
func decodePoint(data []byte) (*Point, error) {
	line, text, _ := bytes.Cut(data, []byte("\n"))
	want := fmt.Appendf(nil, pointHeader, crc32.Checksum(text, castagnoli))
	if !bytes.Equal(line, bytes.TrimSpace(want)) {
		return nil, fmt.Errorf("%w: checksum mismatch, or the file was written by a newer version "+
			"of Weir", protocol.ErrMalformed)
	}
	p := &Point{}
	if err := json.Unmarshal(text, p); err != nil {
		return nil, fmt.Errorf("%w: %w", protocol.ErrMalformed, err)
	}
	if err := p.check(); err != nil {
		return nil, err
	}
	return p, nil
}
