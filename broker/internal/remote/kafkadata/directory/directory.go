package directory

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"

	"weir/config"
	"weir/internal/sys/direntry"
	"weir/protocol"
	"weir/wal/vfs"
)

// MetadataFolder is the folder in which Kafka keeps the metadata of a cluster without ZooKeeper.
const MetadataFolder = direntry.Metadata + "-0"

// Directory is one of the directories in Kafka's log.dirs.
type Directory struct {
	Path  string
	Owner Owner
	// Partitions are the partitions that Kafka serves from here, sorted by topic and number.
	Partitions []Partition
	// HasMetadata reports whether the directory has the metadata of a cluster without ZooKeeper.
	HasMetadata bool
	// CleanlyStopped reports whether Kafka was stopped, and not killed.
	CleanlyStopped bool
}

// Owner says to whom a directory belongs. Before version 2.4, Kafka wrote no cluster id, and before
// 3.7 no directory id.
type Owner struct {
	ClusterID   string // may be empty
	NodeID      int32
	DirectoryID protocol.UUID // may be zero
	// ZooKeeper reports whether the metadata of the cluster is in ZooKeeper.
	ZooKeeper bool
}

// Read reads a directory. It returns nil if Kafka has no data there. A directory that was only
// formatted has none.
func Read(fsys vfs.FS, path string) (*Directory, error) {
	l, err := List(fsys, path)
	if err != nil || !l.HasOwner || len(l.Partitions) == 0 && !l.HasMetadata {
		return nil, err
	}
	l.Owner, err = readOwner(fsys, filepath.Join(path, direntry.MetaProperties))
	return &l.Directory, err
}

// Listing is what the names in a directory show. Its Owner is not set.
type Listing struct {
	Directory
	HasOwner bool // there is a meta.properties
	HasOurs  bool // Weir has used the directory
	// SetAside names the directories of partitions that Kafka keeps, but does not serve.
	SetAside []string
}

// List lists a directory, which need not exist.
func List(fsys vfs.FS, path string) (*Listing, error) {
	entries, err := fsys.ReadDir(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	d := &Listing{Directory: Directory{Path: path}}
	for _, e := range entries {
		name := e.Name()
		p, isPartition := ParsePartition(name)
		switch {
		case name == direntry.MetaProperties:
			d.HasOwner = true
		case name == direntry.CleanShutdown:
			d.CleanlyStopped = true
		case name == MetadataFolder:
			d.HasMetadata = true
		case IsOurs(name):
			d.HasOurs = true
		case isPartition && !e.Type().IsRegular():
			d.Partitions = append(d.Partitions, p)
		case strings.HasSuffix(name, "-stray"), strings.HasSuffix(name, "-future"):
			d.SetAside = append(d.SetAside, name)
		}
	}
	sortPartitions(d.Partitions)
	return d, nil
}

// readOwner reads meta.properties, in the versions 0 (with ZooKeeper) and 1.
func readOwner(fsys vfs.FS, name string) (o Owner, err error) {
	text, err := vfs.ReadFile(fsys, name)
	if err != nil {
		return o, err
	}
	src, err := config.FromProperties(name, text)
	if err != nil {
		return o, err
	}
	key := "node.id"
	switch src.Values["version"] {
	case "0":
		key = "broker.id"
		o.ZooKeeper = true
	case "1":
	default:
		return o, fmt.Errorf("%s has version=%s, and this version of Weir reads 0 and 1: use a newer "+
			"version of Weir", name, src.Values["version"])
	}
	id, err := strconv.ParseInt(src.Values[key], 10, 32)
	if err != nil {
		return o, fmt.Errorf("%s has no %s: Kafka would not start with it either", name, key)
	}
	o.NodeID = int32(id)
	o.ClusterID = src.Values["cluster.id"]
	if text := src.Values["directory.id"]; text != "" {
		if o.DirectoryID, err = protocol.ParseUUID(text); err != nil {
			return o, fmt.Errorf("%s: directory.id: %w", name, err)
		}
	}
	return o, nil
}
