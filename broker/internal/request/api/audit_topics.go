package api

import (
	"bytes"
	"cmp"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/internal/report/balance"
	"weir/protocol"
	"weir/security/acl"
)

func topicTarget(name string) target { return target{kind: "Topic", name: name} }

func partitionTarget(topic string, partition int32) target {
	return target{kind: "Topic", name: topic, part: "partition=" + strconv.Itoa(int(partition))}
}

// auditedTopic returns the name of a topic that a message gives by name or by id.
func auditedTopic(img *controller.Image, name string, id protocol.UUID) string {
	if name != "" || id == (protocol.UUID{}) {
		return name
	}
	if t := img.TopicByID(id); t != nil {
		return t.Name
	}
	return id.String()
}

func textOr(s *string, null string) string {
	if s == nil {
		return null
	}
	return *s
}

func auditCreateTopics(x *changes, q *kmsg.CreateTopicsRequest) func(*kmsg.CreateTopicsResponse) {
	for _, t := range q.Topics {
		at := topicTarget(t.Topic)
		x.add(at, "")
		if t.NumPartitions != -1 {
			x.add(at, "partitions=%d", t.NumPartitions)
		}
		if t.ReplicationFactor != -1 {
			x.add(at, "replicas=%d", t.ReplicationFactor)
		}
		for _, c := range t.Configs {
			x.add(at, "set=%s", c.Name)
		}
	}
	return func(r *kmsg.CreateTopicsResponse) {
		for _, t := range r.Topics {
			x.settle(topicTarget(t.Topic), t.ErrorCode)
		}
	}
}

// submitAutoCreation creates topics as a side effect of a request. who and quota are nil for topics
// that the broker itself needs.
func (s *Server) submitAutoCreation(
	cause kmsg.Key, who *Session, quota *controller.Client, q *kmsg.CreateTopicsRequest,
) (*kmsg.CreateTopicsResponse, error) {
	resp, err := submit[*kmsg.CreateTopicsResponse](s.Controller, s.forwardTimeout(), addClient(quota, q))
	if x := s.beginChanges(who, "AutoCreateTopics"); x != nil {
		x.event.Request = cause.Name() // the creation can outlast it
		if settle := auditCreateTopics(x, q); err == nil {
			settle(resp)
		}
		x.end(s.submitErrorCode(err))
	}
	return resp, err
}

func auditDeleteTopics(x *changes, q *kmsg.DeleteTopicsRequest) func(*kmsg.DeleteTopicsResponse) {
	img := x.s.Image()
	for _, name := range q.TopicNames {
		x.add(topicTarget(name), "")
	}
	for _, t := range q.Topics {
		x.add(topicTarget(auditedTopic(img, textOr(t.Topic, ""), t.TopicID)), "")
	}
	return func(r *kmsg.DeleteTopicsResponse) {
		for _, t := range r.Topics {
			if t.Topic != nil { // perhaps only the controller knew the name
				x.drop(topicTarget(protocol.UUID(t.TopicID).String()))
			}
			x.settle(topicTarget(auditedTopic(img, textOr(t.Topic, ""), t.TopicID)), t.ErrorCode)
		}
	}
}

func auditCreatePartitions(x *changes, q *kmsg.CreatePartitionsRequest) func(*kmsg.CreatePartitionsResponse) {
	for _, t := range q.Topics {
		x.add(topicTarget(t.Topic), "partitions=%d", t.Count)
	}
	return func(r *kmsg.CreatePartitionsResponse) {
		for _, t := range r.Topics {
			x.settle(topicTarget(t.Topic), t.ErrorCode)
		}
	}
}

func auditDeleteRecords(x *changes, q *kmsg.DeleteRecordsRequest) func(*kmsg.DeleteRecordsResponse) {
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			x.add(partitionTarget(t.Topic, p.Partition), "offset=%d", p.Offset)
		}
	}
	return func(r *kmsg.DeleteRecordsResponse) {
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				x.settle(partitionTarget(t.Topic, p.Partition), p.ErrorCode)
			}
		}
	}
}

func auditLogDirs(x *changes, q *kmsg.AlterReplicaLogDirsRequest) func(*kmsg.AlterReplicaLogDirsResponse) {
	for _, d := range q.Dirs {
		for _, t := range d.Topics {
			for _, p := range t.Partitions {
				x.add(partitionTarget(t.Topic, p), "dir=%.255s", d.Dir)
			}
		}
	}
	return func(r *kmsg.AlterReplicaLogDirsResponse) {
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				x.settle(partitionTarget(t.Topic, p.Partition), p.ErrorCode)
			}
		}
	}
}

func auditElections(x *changes, q *kmsg.ElectLeadersRequest) func(*kmsg.ElectLeadersResponse) {
	kind := "preferred"
	if q.ElectionType != 0 {
		kind = "unclean"
	}
	if q.Topics == nil {
		x.add(clusterTarget("partitions=all"), "type=%s", kind)
	}
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			x.add(partitionTarget(t.Topic, p), "type=%s", kind)
		}
	}
	return func(r *kmsg.ElectLeadersResponse) {
		x.code = r.ErrorCode
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				x.settle(partitionTarget(t.Topic, p.Partition), cmp.Or(p.ErrorCode, r.ErrorCode))
			}
		}
	}
}

func auditReassignments(x *changes, q *kmsg.AlterPartitionAssignmentsRequest) func(*kmsg.AlterPartitionAssignmentsResponse) {
	if c, err := balance.Attached[balance.Command](&q.UnknownTags); err == nil && c != nil {
		for _, id := range c.Remove {
			x.add(nodeTarget(id), "drain=start")
		}
		for _, id := range c.Keep {
			x.add(nodeTarget(id), "drain=cancel")
		}
		if len(x.order) > 0 { // the controller ignores the partitions
			return func(r *kmsg.AlterPartitionAssignmentsResponse) { x.code = r.ErrorCode }
		}
	}
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			if at := partitionTarget(t.Topic, p.Partition); p.Replicas == nil {
				x.add(at, "cancel")
			} else {
				x.add(at, "replicas=%v", p.Replicas)
			}
		}
	}
	return func(r *kmsg.AlterPartitionAssignmentsResponse) {
		x.code = r.ErrorCode
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				x.settle(partitionTarget(t.Topic, p.Partition), cmp.Or(p.ErrorCode, r.ErrorCode))
			}
		}
	}
}

// isNotFromCoordinator tells an administrator's markers from those that end each transaction. Any
// client can choose a broker's client id, so that alone is not enough.
func isNotFromCoordinator(s *Server, c *Call) bool {
	id := c.Header.ClientID
	return !bytes.HasPrefix(id, []byte("broker-")) || !bytes.HasSuffix(id, []byte("-markers")) ||
		!s.allows(c.Session, acl.ClusterAction, acl.Cluster, acl.ClusterName)
}

func auditTxnMarkers(x *changes, q *kmsg.WriteTxnMarkersRequest) func(*kmsg.WriteTxnMarkersResponse) {
	at := func(topic string, partition int32, producer int64) target {
		return target{kind: "Topic", name: topic, part: fmt.Sprintf("partition=%d producer=%d", partition, producer)}
	}
	for _, m := range q.Markers {
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				x.add(at(t.Topic, p, m.ProducerID), "commit=%t", m.Committed)
			}
		}
	}
	return func(r *kmsg.WriteTxnMarkersResponse) {
		for _, m := range r.Markers {
			for _, t := range m.Topics {
				for _, p := range t.Partitions {
					x.settle(at(t.Topic, p.Partition, m.ProducerID), p.ErrorCode)
				}
			}
		}
	}
}
