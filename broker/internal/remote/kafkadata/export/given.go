package export

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"weir/broker/internal/remote/kafkadata/directory"
	"weir/broker/internal/remote/kafkadata/metadata"
	"weir/controller"
	"weir/wal/vfs"
)

// ReadGiven returns the metadata that another node of the cluster has exported to dir. own is the
// metadata of this node.
func ReadGiven(fsys vfs.FS, dir, clusterID string, own *controller.Image) (*controller.Image, error) {
	given, err := metadata.ReadDir(fsys, dir)
	if err != nil {
		return nil, err
	}
	// The cluster id is in the parent directory, which need not have been copied.
	parent, err := directory.Read(fsys, filepath.Join(dir, ".."))
	if err == nil && parent != nil && parent.Owner.ClusterID != clusterID {
		return nil, fmt.Errorf("%s belongs to cluster %s, but this node belongs to cluster %s: use the export "+
			"of a node of this cluster", dir, parent.Owner.ClusterID, clusterID)
	}
	if err := checkNewer(given, own); err != nil {
		return nil, fmt.Errorf("%s %w", dir, err)
	}
	return given, nil
}

// checkNewer returns an error if given cannot be a later state of own.
func checkNewer(given, own *controller.Image) error {
	switch {
	case given.Epoch < own.Epoch, given.Epoch == own.Epoch && given.Offset < own.Offset:
		return errors.New("is older than this node's metadata: export this node first, and pass its metadata " +
			"to the others")
	case given.NextProducerID() < own.NextProducerID():
		// Kafka's metadata from before the migration has offsets and epochs of its own.
		return errors.New("is not from an export of this cluster: use the directory that weir export has " +
			"written on another node, not Kafka's original one")
	}
	return nil
}

// MissingTopics returns a line for each topic of this node that the given metadata lacks.
func MissingTopics(given, own *controller.Image) (lines []string) {
	for t := range own.Topics() {
		if given.TopicByID(t.ID) == nil {
			lines = append(lines, "topic "+t.Name+": it is not in the other node's metadata")
		}
	}
	slices.Sort(lines)
	return lines
}
