package api

import (
	"context"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/config"
	"weir/controller"
	"weir/internal/report/status"
	"weir/internal/report/tagged"
	"weir/protocol"
	"weir/security/acl"
)

// Source knows the cluster that this one follows.
type Source interface {
	// SourceEnds asks that cluster where partitions end that this broker leads. A result has an
	// error code if the partition cannot follow. Its offset is then the last known end, or -1.
	SourceEnds(ctx context.Context, ids []partition.ID) []partition.OffsetResult
	// Status does not contact that cluster. The caller owns the result.
	Status() status.Mirror
}

// describeMirror adds the status of following to a response, without topics that the user may not see.
func (s *Server) describeMirror(who *Session, resp *kmsg.DescribeClusterResponse) {
	if !s.mayCluster(who, acl.DescribeConfigs) {
		resp.ErrorCode = int16(protocol.ClusterAuthorizationFailed)
		resp.ErrorMessage = text("the user lacks DescribeConfigs on the cluster")
		return
	}
	m := s.Source.Status()
	maps.DeleteFunc(m.Topics, func(name, _ string) bool { return !s.allows(who, acl.Describe, acl.Topic, name) })
	tagged.SetJSON(&resp.UnknownTags, protocol.MirrorTag, m)
}

// asksForSource reports whether a client asks where a partition ends in the followed cluster.
func (s *Server) asksForSource(
	topic *controller.Topic, p *kmsg.ListOffsetsRequestTopicPartition,
) bool {
	return p.Timestamp == protocol.SourceEnd && s.Source != nil && topic.Partition(p.Partition) != nil
}

// sourceEnds are the partitions of a request for which a client asks that.
type sourceEnds struct {
	ids     []partition.ID
	results []*kmsg.ListOffsetsResponseTopicPartition
}

func (x *sourceEnds) add(topic *controller.Topic, result *kmsg.ListOffsetsResponseTopicPartition) {
	x.ids = append(x.ids, partition.ID{Topic: topic.ID, Partition: result.Partition})
	x.results = append(x.results, result)
}

// find asks the source, and fills in the results.
func (x *sourceEnds) find(source Source, wait time.Duration) {
	if len(x.ids) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), wait)
	defer cancel()
	for i, end := range source.SourceEnds(ctx, x.ids) {
		x.results[i].Offset = end.Offset
		x.results[i].ErrorCode = int16(end.Code)
	}
}

// follows reports whether this cluster follows another one. It then creates no topics because
// clients use them: an empty topic would keep away the one of the other cluster.
func (s *Server) follows() bool {
	l := s.Image().Layers(s.Config, s.NodeID)
	return l.String(config.Follow) != ""
}
