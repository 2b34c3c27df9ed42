package broker

import (
	"context"

	"weir/broker/internal/node"
	"weir/broker/internal/remote/kafkadata/export"
)

// Export says where Config.Export writes the data of a broker.
type Export struct {
	Directory string // a new or an empty directory
	// MoreDirectories keep the layout of a broker with several directories. Together with Directory
	// there is one for each of log.dirs, and then one for a separate metadata.log.dir. Without them,
	// Directory gets everything.
	MoreDirectories []string
	// Metadata is the directory __cluster_metadata-0 in the export of another node. The controllers
	// of a cluster must begin with the same metadata. It is "" for the first node.
	Metadata string
	// Progress is called now and then, from any goroutine, with the bytes that were copied and
	// those in the logs of this broker. It may be nil.
	Progress func(done, total int64)
}

// HandOver gives an export to the owner of the broker's data.
func HandOver(dir, like string) (user int, err error) { return export.HandOver(dir, like) }

// Exported describes a finished export.
type Exported struct {
	ClusterID          string
	NodeID             int32
	Topics, Partitions int
	Bytes              int64
	Nodes              int      // in the cluster
	LeftOut            []string // what Apache Kafka does not get, such as unknown configs, a line each
	// Configs are those with which Kafka starts on the export, as name=value.
	Configs []string
	// MetadataDir is the directory __cluster_metadata-0 in the export.
	MetadataDir string
	// NeedsVoters is set if Kafka starts only with controller.quorum.voters, which the settings of
	// the broker lack.
	NeedsVoters bool
}

// Export writes the data of a broker that does not run as Apache Kafka 4.4 stores it. Kafka starts
// on the directory with the same node id. After an error, nothing is left there.
func (c Config) Export(ctx context.Context, to Export) (*Exported, error) {
	out, err := nodeConfig(c).Export(ctx, node.Export(to))
	return (*Exported)(out), err
}
