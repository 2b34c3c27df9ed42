package directory

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"

	"weir/protocol"
	"weir/wal/vfs"
)

// The files with an offset for each partition.
const (
	// LogStarts has the partitions from which records were deleted with DeleteRecords.
	LogStarts = "log-start-offset-checkpoint"
	// Compacted has the partitions that were compacted, and up to where.
	Compacted = "cleaner-offset-checkpoint"
	// Flushed says up to where each log was on the disk.
	Flushed = "recovery-point-offset-checkpoint"
)

// ReadOffsets reads one of these files. A missing file has no partitions. Nor has an empty file,
// which Kafka creates at its first start, and fills up to a minute later.
func (d *Directory) ReadOffsets(fsys vfs.FS, name string) (map[Partition]int64, error) {
	name = filepath.Join(d.Path, name)
	text, err := vfs.ReadFile(fsys, name)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(text) == 0 {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	offsets, ok := parseOffsets(string(text))
	if !ok {
		return nil, fmt.Errorf("%s: %w: Kafka would not start with it either", name, protocol.ErrMalformed)
	}
	return offsets, nil
}

// parseOffsets parses a version, the number of partitions, and a line for each.
func parseOffsets(text string) (map[Partition]int64, bool) {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	if len(lines) < 2 || lines[0] != "0" || lines[1] != strconv.Itoa(len(lines)-2) {
		return nil, false
	}
	offsets := make(map[Partition]int64, len(lines)-2)
	for _, line := range lines[2:] {
		fields := strings.Fields(line)
		if len(fields) != 3 {
			return nil, false
		}
		index, err := strconv.ParseInt(fields[1], 10, 32)
		offset, failed := strconv.ParseInt(fields[2], 10, 64)
		if err != nil || failed != nil {
			return nil, false
		}
		offsets[Partition{fields[0], int32(index)}] = offset
	}
	return offsets, true
}
