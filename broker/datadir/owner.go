package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"

	"weir/broker/internal/cluster/lineage"
	"weir/config"
	"weir/controller"
	"weir/internal/sys/direntry"
	"weir/internal/text/remedy"
	"weir/protocol"
	"weir/wal/vfs"
)

// ownerName is the file that names the owner of a directory. The name and the keys of the file are
// Kafka's, except for originKey.
const ownerName = direntry.MetaProperties

// owner is the content of meta.properties, version 1.
type owner struct {
	ClusterID   string
	NodeID      int32
	DirectoryID protocol.UUID
	Origin      controller.Origin // zero if unknown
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
		return o, false, damagedOwner(fmt.Errorf("%s: %w", ownerName, err))
	}
	if v, err := strconv.Atoi(src.Values["version"]); err == nil && v > 1 {
		return o, false, remedy.With(fmt.Errorf("%s has version=%d: it was written by a newer version of Weir, and this "+
			"version cannot read it: start the newer version again", ownerName, v), remedy.ForNewerData...)
	}
	o.ClusterID = src.Values["cluster.id"]
	id, err := strconv.ParseInt(src.Values["node.id"], 10, 32)
	if err != nil || o.ClusterID == "" || src.Values["version"] != "1" {
		return o, false, damagedOwner(fmt.Errorf("%s must have version=1, cluster.id and node.id", ownerName))
	}
	o.NodeID = int32(id)
	if o.DirectoryID, err = protocol.ParseUUID(src.Values["directory.id"]); err != nil {
		return o, false, damagedOwner(fmt.Errorf("%s: directory.id: %w", ownerName, err))
	}
	o.Origin = parseStamp(src.Values[originKey])
	return o, true, nil
}

func damagedOwner(err error) error {
	return remedy.With(fmt.Errorf("%w: restore or correct the file, or empty the directory, which deletes its records", err),
		remedy.Run{When: "To correct the file", Command: []string{"sh"}}, remedy.StartEmpty)
}

// writeOwner writes a directory's meta.properties durably.
func writeOwner(f vfs.FS, dir string, o owner) error {
	text := fmt.Sprintf("version=1\ncluster.id=%s\nnode.id=%d\ndirectory.id=%s\n", o.ClusterID,
		o.NodeID, o.DirectoryID) + stampLine(o.Origin)
	return vfs.ReplaceFile(f, filepath.Join(dir, ownerName), []byte(text), 0o644)
}

// check returns an error if this node cannot use a directory of owner o. An unknown cluster id
// matches any cluster.
func (o owner) check(dir, clusterID string, nodeID int32) error {
	const (
		swapBack = "if volumes or disks are swapped, swap them back. Otherwise "
		orEmpty  = ", or empty the directory, which deletes its records"
	)
	if o.NodeID != nodeID {
		return remedy.With(fmt.Errorf("log directory %s belongs to broker %d, but node.id is %d: "+swapBack+
			"set node.id=%[2]d"+orEmpty, dir, o.NodeID, nodeID),
			swapVolumes(fmt.Sprintf("nodes %d and %d", nodeID, o.NodeID)),
			remedy.Set{When: "If this node's id has changed, use the old id in any list of voters", Key: "node.id", Value: fmt.Sprint(o.NodeID)},
			remedy.Empty{When: "If no other node uses this volume, and you do not need its data"})
	}
	if clusterID != "" && !lineage.IsSameCluster(o.ClusterID, clusterID) {
		return remedy.With(fmt.Errorf("log directory %s belongs to cluster %s, but this broker belongs to %s: "+swapBack+
			"set cluster.id=%[2]s and use only that cluster's directories"+orEmpty, dir, o.ClusterID, clusterID),
			swapVolumes("the two clusters"),
			remedy.Set{When: "If this node's cluster id has changed", Key: "cluster.id", Value: o.ClusterID}, remedy.StartEmpty)
	}
	return nil
}

// swapVolumes comes before the remedies that fit one node to the volume, which would cost another node its own.
func swapVolumes(whose string) remedy.Advice {
	return remedy.Advice("If the volumes of " + whose + " are swapped, swap them back, and run docker compose up -d.")
}
