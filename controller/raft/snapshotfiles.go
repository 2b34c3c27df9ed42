package raft

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"hash/crc64"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"
)

// raft.FileSnapshotStore keeps each snapshot in a directory TERM-INDEX-TIME with two files. It
// skips a snapshot that it cannot read, and writes to the disk when it is opened, so recovery reads
// the files itself.
const (
	snapshotsName    = "snapshots"
	snapshotMetaName = "meta.json"
	snapshotDataName = "state.bin"
)

// storedSnapshot is the directory of a snapshot.
type storedSnapshot struct {
	path        string
	term, index uint64
}

// listSnapshots returns the complete snapshots of a node, the newest first.
func listSnapshots(dir string) ([]storedSnapshot, error) {
	return listSnapshotsIn(filepath.Join(dir, snapshotsName))
}

func listSnapshotsIn(dir string) ([]storedSnapshot, error) {
	entries, err := awaitDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var list []storedSnapshot
	for _, e := range entries {
		s := storedSnapshot{path: filepath.Join(dir, e.Name())}
		_, err := fmt.Sscanf(e.Name(), "%d-%d-", &s.term, &s.index)
		if err == nil && e.IsDir() && filepath.Ext(e.Name()) == "" {
			list = append(list, s)
		}
	}
	slices.SortFunc(list, func(a, b storedSnapshot) int {
		return cmp.Or(cmp.Compare(b.term, a.term), cmp.Compare(b.index, a.index),
			cmp.Compare(b.path, a.path))
	})
	return list, nil
}

// snapshotContent is a verified snapshot.
type snapshotContent struct {
	raft.SnapshotMeta
	CRC  []byte // of data
	data []byte
}

// read returns the content of a snapshot, or its damage.
func (s storedSnapshot) read(durable position) (*snapshotContent, *Damage, error) {
	metaPath := filepath.Join(s.path, snapshotMetaName)
	dataPath := filepath.Join(s.path, snapshotDataName)
	c := new(snapshotContent)
	meta, err := awaitFile(metaPath)
	if err == nil {
		c.data, err = awaitFile(dataPath)
	}
	var missing *fs.PathError
	if errors.Is(err, fs.ErrNotExist) && errors.As(err, &missing) {
		return nil, fileDamage(missing.Path, "the file is missing"), nil
	}
	if err != nil {
		return nil, nil, err
	}
	if json.Unmarshal(meta, c) != nil || c.Version != raft.SnapshotVersionMax ||
		c.ID != filepath.Base(s.path) || c.Index != s.index || c.Term != s.term ||
		c.Index == durable.Snapshot &&
			configurationSum(c.Configuration, c.ConfigurationIndex) != durable.SnapshotSum {
		return nil, fileDamage(metaPath, "the file is corrupt"), nil
	}
	sum := crc64.Checksum(c.data, crc64.MakeTable(crc64.ECMA))
	if c.Size != int64(len(c.data)) || !bytes.Equal(c.CRC, binary.BigEndian.AppendUint64(nil, sum)) {
		why := "the file does not have the size and checksum that " + snapshotMetaName + " specifies"
		return nil, fileDamage(dataPath, why), nil
	}
	return c, nil, nil
}

// configurationSum returns the checksum of a configuration and of the entry that introduced it.
func configurationSum(c raft.Configuration, index uint64) uint32 {
	b := binary.BigEndian.AppendUint64(nil, index)
	for _, s := range c.Servers {
		b = fmt.Appendf(b, "%d %q %q", s.Suffrage, s.ID, s.Address)
	}
	return crc32.Checksum(b, castagnoli)
}
