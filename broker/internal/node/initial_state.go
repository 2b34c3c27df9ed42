package node

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"time"

	"weir/broker/fixtures"
	"weir/broker/partition"
	"weir/broker/replica"
	"weir/config"
	"weir/controller"
	"weir/protocol"
)

// initialState is the state that a reset restores.
type initialState struct {
	dir      string // the folder of the fixtures, or ""
	fixtures *fixtures.Set
}

// readFixtures reads the folder of fixtures, so that a mistake in it is found before anything else
// happens.
func (s *initialState) readFixtures(settings *config.Static, now time.Time, log *slog.Logger) error {
	s.fixtures = &fixtures.Set{}
	if s.dir = settings.String("fixtures"); s.dir == "" {
		return nil
	}
	set, err := fixtures.Read(os.DirFS(s.dir), fixtures.Defaults{
		Partitions: int32(settings.Int("num.partitions")),
		NowMs:      now.UnixMilli(),
	})
	if err != nil {
		return fmt.Errorf("fixtures in %s: %w", s.dir, err)
	}
	s.fixtures = set
	for _, warning := range set.Warnings {
		log.Warn("a fixture record may be wrong", "fixtures", s.dir, "reason", warning)
	}
	if set.ACLs && settings.String("authorizer.class.name") == "" {
		log.Warn("the fixtures contain ACLs, but they are not enforced: authorizer.class.name is "+
			"not set", "fixtures", s.dir)
	}
	return nil
}

// refused returns the error for a line of the fixtures that the broker has refused.
func (s *initialState) refused(place string, code protocol.Code, message string) error {
	if message == "" {
		message = code.Error()
	}
	return fmt.Errorf("fixtures in %s: %s: %s", s.dir, place, message)
}

// completeMetadata completes the first start, or a reset that was interrupted. It creates all
// topics with their records. If unfinished is true, completeGroups has to do the rest.
func (n *Node) completeMetadata(ctx context.Context) (unfinished bool, err error) {
	unfinished, err = n.storage.dirs.ResetUnfinished()
	if err != nil {
		return false, err
	}
	if !unfinished {
		// other clusters have loaded no fixtures
		if n.cfg.Peers != nil || n.requireAllNodes([]*Node{n}) == nil {
			n.storage.replicas.KeepInitialRecords(n.initial.recordEnds(n.cluster.raft.Image()))
		}
		return false, nil
	}
	// the first start of an earlier version can leave this state
	if err := n.requireAllNodes([]*Node{n}); err != nil {
		n.log.Warn("the fixtures were not loaded, or a reset was not completed", "reason", err.Error())
		return false, n.storage.dirs.EndReset()
	}
	alone := []*Node{n}
	if err := n.restoreMetadata(ctx, alone, true); err != nil {
		return true, err
	}
	return true, n.initial.appendRecords(ctx, n.cluster.raft.Image(), alone)
}

// completeGroups stores the offsets of the source's groups, which completes the first start or a
// reset. The coordinators must be running.
func (n *Node) completeGroups(ctx context.Context) error {
	if err := n.storage.source.restoreOffsets(ctx, n.serving.api); err != nil {
		return err
	}
	return n.storage.dirs.EndReset()
}

// restoreMetadata removes all metadata, and creates the topics of the source, and the topics, users
// and access control entries of the fixtures. It returns when all brokers have the new metadata. If
// the coordinators are running, they remove their own state.
func (n *Node) restoreMetadata(ctx context.Context, all []*Node, coordinators bool) error {
	set := n.initial.fixtures
	topics, end, err := n.storage.source.beginReset()
	if err != nil {
		return err
	}
	defer end()
	r, err := n.resetMetadata(ctx, all, &controller.ResetRequest{Then: slices.Concat(set.Requests, topics), Coordinators: coordinators})
	if err != nil {
		return err
	}
	if r.Code != protocol.None {
		return n.initial.refused(set.Places[r.Failed], r.Code, r.Message)
	}
	if r.Branch != nil && coordinators { // the first start
		logLeftOut(n.log, r.Branch)
	}
	return nil
}

// recordEnds returns the offset after the records of the fixtures for each partition that has some.
func (s *initialState) recordEnds(img *controller.Image) map[partition.ID]int64 {
	ends := map[partition.ID]int64{}
	for i := range s.fixtures.Batches {
		batch := &s.fixtures.Batches[i]
		if topic := img.Topic(batch.Topic); topic != nil {
			ends[partition.ID{Topic: topic.ID, Partition: batch.Partition}] += batch.Count()
		}
	}
	return ends
}

// appendRecords appends the records of the fixtures to the partitions of these brokers.
func (s *initialState) appendRecords(
	ctx context.Context, img *controller.Image, all []*Node,
) error {
	var buf []byte // a copy, because the log changes the records
	leaders := map[int32]*replica.Manager{}
	ends := s.recordEnds(img)
	for _, b := range all {
		leaders[b.nodeID] = b.storage.replicas
		b.storage.replicas.KeepInitialRecords(ends)
	}
	for i := range s.fixtures.Batches {
		batch := &s.fixtures.Batches[i]
		buf = append(buf[:0], batch.Records...)
		topic := img.Topic(batch.Topic)
		var res partition.AppendResult
		leaders[topic.Partitions[batch.Partition].Leader].Append(
			partition.ID{Topic: topic.ID, Partition: batch.Partition},
			&partition.AppendRequest{Version: 12, Acks: 1, Records: buf}, &res)
		if res.Ack != nil {
			select {
			case <-res.Ack.Done():
				res.Code = res.Ack.Code()
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
		if res.Code != protocol.None {
			return s.refused(batch.Place, res.Code, res.Message)
		}
	}
	return nil
}
