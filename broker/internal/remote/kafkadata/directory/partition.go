package directory

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"weir/internal/text/lazyregexp"
	"weir/protocol"
	"weir/wal/vfs"
)

// Partition names a partition.
type Partition struct {
	Topic string
	Index int32
}

// Folder returns the name of the folder with the records of the partition.
func (p Partition) Folder() string { return p.Topic + "-" + strconv.Itoa(int(p.Index)) }

// ParsePartition returns the partition that a folder belongs to. ok is false for folders that Kafka
// does not serve, such as those of deleted topics.
func ParsePartition(folder string) (p Partition, ok bool) {
	dash := strings.LastIndexByte(folder, '-')
	if dash <= 0 {
		return p, false
	}
	digits := folder[dash+1:]
	n, err := strconv.ParseUint(digits, 10, 31)
	if err != nil || strconv.FormatUint(n, 10) != digits {
		return p, false
	}
	return Partition{folder[:dash], int32(n)}, true
}

// sortPartitions sorts by topic and number.
func sortPartitions(all []Partition) {
	slices.SortFunc(all, func(a, b Partition) int {
		return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Index, b.Index))
	})
}

// TopicID returns the id of the topic that a partition's folder belongs to. It is zero if Kafka has
// noted none, as before version 2.8.
func TopicID(fsys vfs.FS, folder string) (id protocol.UUID, err error) {
	text, err := vfs.ReadFile(fsys, filepath.Join(folder, "partition.metadata"))
	if errors.Is(err, fs.ErrNotExist) {
		return id, nil
	}
	if err != nil {
		return id, err
	}
	for line := range strings.Lines(string(text)) {
		if value, ok := strings.CutPrefix(line, "topic_id:"); ok {
			return protocol.ParseUUID(strings.TrimSpace(value))
		}
	}
	return id, nil
}

// HasSegments reports whether a directory has a segment of Kafka, or may have one because it cannot
// be read.
func HasSegments(fsys vfs.FS, folder string) bool {
	found, err := FindSegments(fsys, folder)
	return found || err != nil
}

// FindSegments reports whether a directory has a segment of Kafka. A plain file has none.
func FindSegments(fsys vfs.FS, dir string) (bool, error) {
	info, err := fsys.Stat(dir)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !info.IsDir() {
		return false, nil
	}
	entries, err := fsys.ReadDir(dir)
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		digits, ok := strings.CutSuffix(e.Name(), ".log")
		_, err := strconv.ParseUint(digits, 10, 63)
		return ok && err == nil
	}), err
}

// IsPartition reports whether a directory with the name of a partition has any file of Kafka.
func IsPartition(fsys vfs.FS, path string) (bool, error) {
	entries, err := fsys.ReadDir(path)
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return IsLogFile(e.Name()) }), err
}

// IsLogFile reports whether Kafka gives a file in the directory of a partition, or of the metadata
// log, this name.
func IsLogFile(name string) bool { return logFile().MatchString(name) }

var logFile = lazyregexp.New(`^(\d{20}\.(log|index|timeindex|txnindex|snapshot)|\d{20}-\d{10}\.checkpoint|` +
	`leader-epoch-checkpoint|partition\.metadata|quorum-state)(\.(deleted|cleaned|swap|part|tmp))*$`)
