package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/protocol"
)

// ServedEarly reports whether a Server with the field Starting can handle an API key.
func ServedEarly(key int16) bool {
	switch kmsg.Key(key) {
	case kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.Metadata, kmsg.DescribeCluster:
		return true
	}
	return false
}

// listedNodes returns the brokers of a Metadata or DescribeCluster response.
//
// Differs from Kafka: if all brokers are fenced, as after a recovery, a broker lists itself. Kafka lists none, and
// librdkafka then never reconnects.
func (s *Server) listedNodes(img *controller.Image, listener string, fenced bool) []node {
	if s.Starting == nil {
		listed := nodes(img, listener, fenced)
		if len(listed) == 0 {
			listed = slices.DeleteFunc(nodes(img, listener, true), func(n node) bool { return n.ID != s.NodeID })
		}
		return listed
	}
	e, _ := s.Starting.Endpoint(listener) // the request has arrived on it
	return []node{{Broker: s.Starting, host: e.Host, port: e.Port}}
}

// withoutLeaders removes from topics what outdated metadata cannot prove, so that clients retry. They give up on an
// absent or denied topic, and ignore leader epochs below one that they have seen.
func withoutLeaders(self int32, add func(kmsg.MetadataResponseTopic)) func(kmsg.MetadataResponseTopic) {
	return func(t kmsg.MetadataResponseTopic) {
		if code := protocol.Code(t.ErrorCode); code != protocol.None && code != protocol.InvalidTopicException {
			t.ErrorCode = int16(protocol.LeaderNotAvailable)
		}
		for i := range t.Partitions {
			p := &t.Partitions[i]
			p.ErrorCode, p.Leader, p.LeaderEpoch = int16(protocol.LeaderNotAvailable), -1, -1
			// An offline replica on a listed broker means that its directory is missing.
			p.OfflineReplicas = slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return id == self })
		}
		add(t)
	}
}
