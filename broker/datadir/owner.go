package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"

	"weir/config"
	"weir/protocol"
	"weir/wal/vfs"
)

// ownerName is the file that names the owner of a directory. The name and the keys of the file are
// Kafka's.
const ownerName = "meta.properties"

// owner is the content of meta.properties, version 1.
type owner struct {
	ClusterID   string
	NodeID      int32
	DirectoryID protocol.UUID
}

// readOwner reads a directory's meta.properties. ok is false if the file does not exist.
func readOwner(f vfs.FS, dir string) (o owner, ok bool, err error) {
	name := filepath.Join(dir, ownerName)
	text, err := vfs.ReadFile(f, name)
	if errors.Is(err, fs.ErrNotExist) {
		return o, false, nil
	}
	if err != nil {
		return o, false, err
	}
	src, err := config.FromProperties(name, text)
	if err != nil {
		return o, false, fmt.Errorf("%s: %w", ownerName, err)
	}
	if v, err := strconv.Atoi(src.Values["version"]); err == nil && v > 1 {
		return o, false, fmt.Errorf("%s has version=%d: it was written by a newer version of Weir, and this "+
			"version cannot read it", ownerName, v)
	}
	o.ClusterID = src.Values["cluster.id"]
	id, err := strconv.ParseInt(src.Values["node.id"], 10, 32)
	if err != nil || o.ClusterID == "" || src.Values["version"] != "1" {
		return o, false, fmt.Errorf("%s must have version=1, cluster.id and node.id", ownerName)
	}
	o.NodeID = int32(id)
	if o.DirectoryID, err = protocol.ParseUUID(src.Values["directory.id"]); err != nil {
		return o, false, fmt.Errorf("%s: directory.id: %w", ownerName, err)
	}
	return o, true, nil
}

// isSameCluster compares two cluster ids. Kafka writes an id in another way than the settings have
// it if the last character has bits that the id does not need, as in many compose files.
func isSameCluster(a, b string) bool {
	x, err := protocol.ParseUUID(a)
	if err != nil {
		return a == b
	}
	y, err := protocol.ParseUUID(b)
	return err == nil && x == y
}

// writeOwner writes a directory's meta.properties durably.
func writeOwner(f vfs.FS, dir string, o owner) error {
	text := fmt.Sprintf("version=1\ncluster.id=%s\nnode.id=%d\ndirectory.id=%s\n", o.ClusterID,
		o.NodeID, o.DirectoryID)
	return vfs.ReplaceFile(f, filepath.Join(dir, ownerName), []byte(text), 0o644)
}

// check returns an error if this node cannot use a directory of owner o. An unknown cluster id
// matches any cluster.
func (o owner) check(dir, clusterID string, nodeID int32) error {
	if o.NodeID != nodeID {
		return fmt.Errorf("log directory %s belongs to broker %d, but node.id is %d", dir,
			o.NodeID, nodeID)
	}
	if clusterID != "" && !isSameCluster(o.ClusterID, clusterID) {
		return fmt.Errorf("log directory %s belongs to cluster %s, but this broker belongs to %s", dir,
			o.ClusterID, clusterID)
	}
	return nil
}
