package deletions

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"os"
	"sync"

	"weir/wal/vfs"
)

// Deletion says what was deleted in a topic, while the place of its older records still has it.
type Deletion struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"` // WholeTopic if the topic was deleted
	To        int64  `json:"to,omitempty"`
}

// WholeTopic stands for all partitions of a topic.
const WholeTopic = -1

// File is a file with a line for each deletion. A line has the CRC-32C of its JSON in front.
// The last deletion of a partition counts.
type File struct {
	// Before are the deletions of earlier starts.
	Before []Deletion

	mu   sync.Mutex
	path string
	file vfs.File
}

// Open reads the file, and creates it if necessary. A crash may have cut the last line.
func Open(path string) (*File, error) {
	f, err := vfs.OS.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return nil, err
	}
	data, err := vfs.ReadFile(vfs.OS, path)
	if err != nil {
		f.Close()
		return nil, err
	}
	all, size := parse(data)
	if err := vfs.OS.Truncate(path, int64(size)); err != nil {
		f.Close()
		return nil, err
	}
	return &File{Before: all, path: path, file: f}, nil
}

// parse returns the deletions in the file, and the size of its valid lines.
func parse(data []byte) (all []Deletion, size int) {
	for {
		line, _, ok := bytes.Cut(data[size:], []byte("\n"))
		sum, text, _ := bytes.Cut(line, []byte(" "))
		var d Deletion
		if !ok || string(sum) != checksumOf(text) || json.Unmarshal(text, &d) != nil {
			return all, size
		}
		all = append(all, d)
		size += len(line) + 1
	}
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksumOf(text []byte) string { return fmt.Sprintf("%08x", crc32.Checksum(text, castagnoli)) }

// Add remembers a deletion. It is durable when Add returns.
func (x *File) Add(d Deletion) error {
	text, err := json.Marshal(d)
	if err != nil {
		return err
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if _, err := fmt.Fprintf(x.file, "%s %s\n", checksumOf(text), text); err != nil {
		return err
	}
	return x.file.Sync()
}

// Clear forgets all deletions. It is durable when Clear returns: a topic that a reset has restored
// would otherwise lose its older records in a power failure.
func (x *File) Clear() error {
	x.mu.Lock()
	defer x.mu.Unlock()
	info, err := vfs.OS.Stat(x.path)
	if err != nil || info.Size() == 0 {
		return err
	}
	// Windows can truncate the file only by its name, which a volume that was mounted since may have too.
	if own, err := x.file.Stat(); err != nil || !os.SameFile(own, info) {
		return cmp.Or(err, fmt.Errorf("%s was replaced while it was open", x.path))
	}
	if err := vfs.OS.Truncate(x.path, 0); err != nil {
		return err
	}
	return x.file.Sync()
}

// Close closes the file.
func (x *File) Close() { x.file.Close() }
