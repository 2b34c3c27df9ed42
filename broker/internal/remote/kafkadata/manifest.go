package kafkadata

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path/filepath"
	"slices"

	"weir/broker/internal/remote/kafkadata/directory"
	"weir/broker/internal/replication/partition"
	"weir/internal/sys/direntry"
	"weir/protocol"
	"weir/protocol/record"
	"weir/wal/vfs"
)

// noteName is the file in Weir's metadata directory that says which data of Kafka the broker
// continues. It begins with a line that has the version of the format and the CRC-32C of the rest,
// which is JSON.
const (
	noteName   = direntry.KafkaManifest
	noteHeader = "weir on kafka's data, version 1, CRC-32C %08x\n"
)

// note is the content of the file.
type note struct {
	// Measured is set if the ends of the partitions were read from their segments, and no topic is
	// compacted on a guess. Earlier versions took the ends from a checkpoint that can be stale.
	Measured bool `json:"measured,omitempty"`
	// Compared is set when ends that were not Measured have been compared with the segments.
	Compared bool `json:"compared,omitempty"`
	// Complete is set when the broker has taken over groups and transactions. Clients are served
	// only after that.
	Complete bool `json:"complete"`
	// Cluster is set if this broker is one of several that have continued Kafka's cluster.
	Cluster bool `json:"cluster,omitempty"`
	// Founding has the first records of the cluster, until Complete is set.
	Founding []byte `json:"founding,omitempty"`
	// State are the partitions of coordinators that this broker is taking over. Clients may have
	// changed the others.
	State   []string     `json:"state,omitempty"`
	SinceMs int64        `json:"since"` // when the broker began with this data
	Dirs    []notedDir   `json:"dirs"`
	Topics  []notedTopic `json:"topics"`
}

// notedDir is a directory in Kafka's log.dirs. Its place can change between two starts.
type notedDir struct {
	ID   string `json:"id"` // of Weir's directory below it
	Path string `json:"path"`
	// Mark changes when Kafka runs.
	Mark string `json:"mark"`
	// Killed is set if Kafka was not stopped properly. Then its snapshots of producers are old.
	Killed bool `json:"killed,omitempty"`
	// Ignored is set if the directory was missing at the first start, and nothing in it is served.
	Ignored bool `json:"ignored,omitempty"`
}

type notedTopic struct {
	Name       string           `json:"name"`
	ID         string           `json:"id"`
	Partitions []notedPartition `json:"partitions"`
}

// notedPartition is a partition that has a folder of Kafka.
type notedPartition struct {
	Index  int32                  `json:"index"`
	Dir    int                    `json:"dir"` // the index in Dirs
	Start  int64                  `json:"start"`
	End    int64                  `json:"end"`
	Epochs []partition.EpochStart `json:"epochs,omitempty"`
	// Indexed is the offset below which Kafka's indexes have all aborted transactions.
	Indexed int64 `json:"indexed,omitempty"`
	// Removed is the number of offsets before End whose records Kafka has removed or replaced when
	// it ran again.
	Removed int64 `json:"removed,omitempty"`
	// Open reports whether there were open transactions at End.
	Open bool `json:"open,omitempty"`
	// Aborted are the transactions that were open at End and that Weir has aborted. Their markers
	// are in Weir's log.
	Aborted []record.AbortedTxn `json:"aborted,omitempty"`
}

// partitions returns the partitions of the manifest by name.
func (n *note) partitions() map[directory.Partition]*notedPartition {
	all := map[directory.Partition]*notedPartition{}
	for _, t := range n.Topics {
		for i := range t.Partitions {
			all[directory.Partition{Topic: t.Name, Index: t.Partitions[i].Index}] = &t.Partitions[i]
		}
	}
	return all
}

// filesEnd returns the offset up to which Kafka's files still have the records of the partition.
func (p *notedPartition) filesEnd() int64 { return p.End - p.Removed }

// addAborted adds a transaction, and reports whether it was missing.
func (p *notedPartition) addAborted(t record.AbortedTxn) bool {
	if slices.ContainsFunc(p.Aborted, func(x record.AbortedTxn) bool {
		return x.ProducerID == t.ProducerID && x.FirstOffset == t.FirstOffset
	}) {
		return false
	}
	p.Aborted = append(slices.Clip(p.Aborted), t)
	return true
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// save writes the note durably.
func (n *note) save(fsys vfs.FS, dir string) error {
	text, err := json.Marshal(n)
	if err != nil {
		return err
	}
	text = append(fmt.Appendf(nil, noteHeader, crc32.Checksum(text, castagnoli)), text...)
	return vfs.ReplaceFile(fsys, filepath.Join(dir, noteName), text, 0o644)
}

// loadNote reads the note of an earlier start. It returns nil if there is none.
func loadNote(fsys vfs.FS, dir string) (*note, error) {
	path := filepath.Join(dir, noteName)
	data, err := vfs.ReadFile(fsys, path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		if info, failed := fsys.Stat(path); failed == nil && info.IsDir() { // the user's; any error: err says more
			return nil, nil
		}
		return nil, err
	}
	line, text, _ := bytes.Cut(data, []byte("\n"))
	want := fmt.Sprintf(noteHeader, crc32.Checksum(text, castagnoli))
	n := &note{}
	if string(line)+"\n" != want {
		return nil, fmt.Errorf("%s: %w: checksum mismatch, or the file was written by a newer version "+
			"of Weir", path, protocol.ErrMalformed)
	}
	if err := json.Unmarshal(text, n); err != nil {
		return nil, fmt.Errorf("%s: %w: %w", path, protocol.ErrMalformed, err)
	}
	return n, n.check(path)
}

// check returns an error if the note refers to directories or topics that it does not have.
func (n *note) check(path string) error {
	for i := range n.Topics {
		t := &n.Topics[i]
		_, err := protocol.ParseUUID(t.ID)
		for _, p := range t.Partitions {
			if p.Dir < 0 || p.Dir >= len(n.Dirs) || p.Index < 0 || p.Start < 0 || p.End < p.Start ||
				p.Removed < 0 {
				err = protocol.ErrMalformed
			}
		}
		if err != nil {
			return fmt.Errorf("%s: topic %s: %w", path, t.Name, err)
		}
	}
	return nil
}
