package api

import (
	"cmp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/internal/report/scrub"
	"weir/protocol"
	"weir/security/acl"
)

// DescribeLogDirs (35), v1-5. Answered by this broker for its own directories.
//
// Versions: 2 flexible · 3 an error for the whole request · 4 sizes of the volumes (KIP-827) · 5
// cordoned directories (KIP-1066).
// Needs: DESCRIBE on Cluster; ALTER for the tagged field of weir cluster scrub.
// Differs from Kafka:
//   - Topics and partitions are sorted.
//   - The sizes count the log's own framing, which takes a few bytes for each batch.

func describeLogDirs(s *Server, c *Call, q *kmsg.DescribeLogDirsRequest) (Response, error) {
	resp := q.ResponseKind().(*kmsg.DescribeLogDirsResponse)
	if start, ok := scrub.ParseRequest(q); ok {
		return describeScrub(s, c, start, resp)
	}
	if !s.mayCluster(c.Session, acl.Describe) {
		resp.ErrorCode = int16(protocol.ClusterAuthorizationFailed)
		return resp, nil
	}
	wanted := wantedLogs(q)
	img := s.Image()
	dirs := s.Replicas.Dirs(true)
	logs := 0
	for i := range dirs {
		logs += len(dirs[i].Logs)
	}
	if wanted != nil {
		logs = min(logs, len(wanted))
	}
	if err := c.reserveAnswer(logs*partitionCost + min(logs, img.NumTopics())*topicCost); err != nil {
		return nil, err
	}
	for _, dir := range dirs {
		d := kmsg.NewDescribeLogDirsResponseDir()
		d.Dir = dir.Path
		d.ErrorCode = int16(dir.Code)
		d.IsCordoned = dir.Cordoned && img.Cordons()
		if dir.Code == protocol.None {
			d.TotalBytes, d.UsableBytes = dir.TotalBytes, dir.UsableBytes
			d.Topics = logsByTopic(img, dir.Logs, wanted)
		}
		resp.Dirs = append(resp.Dirs, d)
	}
	return resp, nil
}

// describeScrub serves weir cluster scrub.
func describeScrub(s *Server, c *Call, start bool, resp *kmsg.DescribeLogDirsResponse) (Response, error) {
	if !s.mayCluster(c.Session, acl.Alter) {
		resp.ErrorCode = int16(protocol.ClusterAuthorizationFailed)
		return resp, nil
	}
	if s.Scrub == nil {
		return resp, nil
	}
	report := s.Scrub(start)
	report.AddTo(resp)
	return resp, nil
}

// namedPartition identifies a partition as requests do.
type namedPartition struct {
	topic string
	index int32
}

// wantedLogs returns the requested partitions, or nil for all. A request may name a topic twice.
func wantedLogs(q *kmsg.DescribeLogDirsRequest) map[namedPartition]bool {
	if q.Topics == nil {
		return nil
	}
	wanted := make(map[namedPartition]bool)
	for i := range q.Topics {
		for _, p := range q.Topics[i].Partitions {
			wanted[namedPartition{q.Topics[i].Topic, p}] = true
		}
	}
	return wanted
}

// logsByTopic describes the logs of one directory. It omits logs of deleted topics, which have no
// name anymore.
func logsByTopic(
	img *controller.Image, logs []partition.LogInfo, wanted map[namedPartition]bool,
) []kmsg.DescribeLogDirsResponseDirTopic {
	byTopic := make(map[protocol.UUID]*kmsg.DescribeLogDirsResponseDirTopic)
	for i := range logs {
		l := &logs[i]
		topic := img.TopicByID(l.ID.Topic)
		if topic == nil || wanted != nil && !wanted[namedPartition{topic.Name, l.ID.Partition}] {
			continue
		}
		t := byTopic[l.ID.Topic]
		if t == nil {
			t = &kmsg.DescribeLogDirsResponseDirTopic{Topic: topic.Name}
			byTopic[l.ID.Topic] = t
		}
		part := kmsg.NewDescribeLogDirsResponseDirTopicPartition()
		part.Partition = l.ID.Partition
		part.Size = l.Size
		part.OffsetLag = l.OffsetLag
		part.IsFuture = l.Future
		t.Partitions = append(t.Partitions, part)
	}
	out := make([]kmsg.DescribeLogDirsResponseDirTopic, 0, len(byTopic))
	for _, t := range byTopic {
		slices.SortFunc(t.Partitions, func(a, b kmsg.DescribeLogDirsResponseDirTopicPartition) int {
			return cmp.Compare(a.Partition, b.Partition)
		})
		out = append(out, *t)
	}
	slices.SortFunc(out, func(a, b kmsg.DescribeLogDirsResponseDirTopic) int {
		return strings.Compare(a.Topic, b.Topic)
	})
	return out
}
