package datadir

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path/filepath"

	"weir/config"
	"weir/internal/sys/direntry"
	"weir/internal/text/remedy"
	"weir/protocol"
	"weir/wal/vfs"
)

// bootstrapName is the file with the first records of a new cluster. kafka-storage writes it into
// metadata.log.dir. It is a checksum (CRC-32C, big-endian) and a batch as package controller
// encodes it.
const bootstrapName = direntry.BootstrapRecords

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Files returns the file system for the directories that settings name.
func Files(s *config.Static) vfs.FS {
	if s.Bool("fsync.enable") {
		return vfs.OS
	}
	return vfs.Unsynced
}

// Format assigns a directory to a node before its first start. bootstrap is the first batch of the
// cluster's metadata. If it is nil, the node that founds the cluster creates the batch.
func Format(f vfs.FS, dir, clusterID string, nodeID int32, id protocol.UUID, bootstrap []byte) error {
	if err := f.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if bootstrap != nil {
		text := binary.BigEndian.AppendUint32(nil, crc32.Checksum(bootstrap, castagnoli))
		text = append(text, bootstrap...)
		if err := vfs.ReplaceFile(f, filepath.Join(dir, bootstrapName), text, vfs.PrivateFile); err != nil {
			return err
		}
	}
	// Last, because a directory with this file counts as formatted.
	return writeOwner(f, dir, owner{ClusterID: clusterID, NodeID: nodeID, DirectoryID: id})
}

// Bootstrap returns the first batch that Format was given for this node's cluster, or nil.
func (d *Dirs) Bootstrap() ([]byte, error) {
	name := filepath.Join(d.metadata.path, bootstrapName)
	text, err := vfs.ReadFile(d.cfg.FS, name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, err
	case len(text) < 4 || binary.BigEndian.Uint32(text) != crc32.Checksum(text[4:], castagnoli):
		return nil, remedy.With(fmt.Errorf("%s is corrupt: format the directory again with kafka-storage", name), remedy.StartEmpty)
	}
	return text[4:], nil
}
