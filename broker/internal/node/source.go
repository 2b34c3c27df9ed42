package node

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/broker/internal/request/api"
	"weir/controller"
	"weir/controller/raft"
)

// stateSource is where a node's first state comes from. Kafka's data and a source cluster keep records for
// the node, so they stay its source at later starts.
type stateSource interface {
	// open prepares the first metadata. The directories are locked, and the quorum has not started.
	open(s *startup) error
	// complete is called at each start, when the topics exist and the coordinators have not started.
	complete(ctx context.Context, cl *cluster) error
	close() error

	traits() sourceTraits
	// apply is a raft.Subscriber. It gets each image before the replica manager, which asks for remote logs.
	apply(old, img *controller.Image, d *controller.Delta)
	// remoteLog returns the records of a partition that the source keeps, or nil.
	remoteLog(topic string, id partition.ID) remotelog.Part
	// counter returns api.Server.OlderRecords, which is nil if the source does not count its records.
	counter(image func() *controller.Image) recordCounter

	// beginReset returns the requests that create the source's topics, at the first start and in a reset.
	// The caller calls end after them.
	beginReset() (requests []kmsg.Request, end func(), err error)
	// restoreOffsets commits the offsets of the source's groups, after its topics have been created.
	restoreOffsets(ctx context.Context, to *api.Server) error
	// unchangedBelow returns the offset and the leader epoch below which a reset keeps a partition's records.
	unchangedBelow(topic string, index int32) (offset int64, epoch int32)
}

type recordCounter = func(topic string) (source string, all, here int64)

// sourceTraits restrict a node. Each reason is empty if its restriction does not apply.
type sourceTraits struct {
	isKafka                           bool
	whyAlone, whyNoAside, whyNoResets string
}

// chooseSource decides where the first state comes from. The last three sources add their topics to that
// of the metadata, which they embed.
func (st *storage) chooseSource(how raft.Founding) (stateSource, error) {
	var s stateSource
	switch {
	case st.dirs.HasMetadata():
		s = ownData{}
	case how == raft.Never:
		s = peers{}
	default:
		s = bootstrapped{}
	}
	restores, err := st.needsRestore()
	switch {
	case err != nil:
		return s, err
	case st.kafka != nil:
		return &kafkaData{stateSource: s, data: st.kafka, restores: restores}, nil
	case st.isBranch():
		s = &branched{stateSource: s}
	}
	if restores {
		s = &restored{stateSource: s}
	}
	return s, nil
}

// ownData is the source of a node that has metadata.
type ownData struct{ noTopics }

func (ownData) open(s *startup) error {
	if s.initial.dir != "" {
		s.log.Info("not loading the fixtures until a reset: the data directory is not empty", "fixtures", s.initial.dir)
	}
	return nil
}

// peers is the source of a node that a cluster has admitted. The active controller sends the metadata.
type peers struct{ noTopics }

func (peers) open(s *startup) error {
	if s.initial.dir != "" && s.cfg.Peers == nil { // otherwise the first broker has loaded them
		s.log.Warn("not loading the fixtures: only a broker that bootstraps a new cluster alone loads them")
	}
	return nil
}

// bootstrapped is the source of a node that bootstraps a new cluster, alone or with the other voters.
type bootstrapped struct{ noTopics }

func (bootstrapped) open(s *startup) (err error) {
	if s.firstRecords, err = readFormatRecords(s.storage.dirs); err != nil {
		return err
	}
	if s.initial.dir != "" && s.discovered.How == raft.Alone {
		return s.storage.dirs.BeginReset()
	}
	return peers{}.open(s)
}

// planTopics makes the first start create a source's topics as a reset does. If the process is killed
// meanwhile, the next start begins again. ifNotAlone is the error for a node of a larger cluster.
func (s *startup) planTopics(ifNotAlone string) error {
	switch {
	case s.storage.dirs.HasMetadata():
		return nil
	case s.discovered.How != raft.Alone:
		return errors.New(ifNotAlone)
	}
	return s.storage.dirs.BeginReset()
}

// noTopics completes a source that provides only metadata.
type noTopics struct{}

func (noTopics) complete(context.Context, *cluster) error          { return nil }
func (noTopics) close() error                                      { return nil }
func (noTopics) traits() sourceTraits                              { return sourceTraits{} }
func (noTopics) apply(_, _ *controller.Image, _ *controller.Delta) {}
func (noTopics) remoteLog(string, partition.ID) remotelog.Part     { return nil }
func (noTopics) counter(func() *controller.Image) recordCounter    { return nil }
func (noTopics) beginReset() ([]kmsg.Request, func(), error)       { return nil, func() {}, nil }
func (noTopics) restoreOffsets(context.Context, *api.Server) error { return nil }
func (noTopics) unchangedBelow(string, int32) (int64, int32)       { return 0, 0 }
