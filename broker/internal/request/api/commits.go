package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/protocol"
	"weir/security/acl"
)

// commits builds the response to an OffsetCommit or a TxnOffsetCommit. It has the partitions that
// are refused at once first, then those that the group coordinator answers. Each topic appears
// once.
type commits struct {
	topics  []kmsg.OffsetCommitResponseTopic
	places  topicPlaces
	dropped []commitPlace // see commitFilter
}

// commitPlace has the indexes of a partition in commits.topics.
type commitPlace struct{ topic, partition int }

// topic returns a topic of the response, and adds it if needed.
func (c *commits) topic(name string, id [16]byte) *kmsg.OffsetCommitResponseTopic {
	i := c.places.indexOf(name, id, len(c.topics))
	if i == len(c.topics) {
		t := kmsg.NewOffsetCommitResponseTopic()
		t.Topic = name
		t.TopicID = id
		c.topics = append(c.topics, t)
	}
	return &c.topics[i]
}

// add sets the result of a partition.
func (c *commits) add(name string, id [16]byte, partition int32, code protocol.Code) {
	t := c.topic(name, id)
	t.Partitions = append(t.Partitions, kmsg.OffsetCommitResponseTopicPartition{
		Partition: partition,
		ErrorCode: int16(code),
	})
}

// markDropped makes rejectDropped apply to the partition that was last added to a topic.
func (c *commits) markDropped(name string, id [16]byte) {
	i := c.places.indexOf(name, id, len(c.topics))
	c.dropped = append(c.dropped, commitPlace{i, len(c.topics[i].Partitions) - 1})
}

// rejectDropped gives the dropped partitions an error that applies to the whole request.
func (c *commits) rejectDropped(code protocol.Code) {
	for _, at := range c.dropped {
		c.topics[at.topic].Partitions[at.partition].ErrorCode = int16(code)
	}
}

// refuseOffsets refuses all partitions of an OffsetCommit.
func (c *commits) refuseOffsets(topics []kmsg.OffsetCommitRequestTopic, code protocol.Code) {
	for i := range topics {
		t := &topics[i]
		c.topic(t.Topic, t.TopicID)
		for j := range t.Partitions {
			c.add(t.Topic, t.TopicID, t.Partitions[j].Partition, code)
		}
	}
}

// refuseTxnOffsets refuses all partitions of a TxnOffsetCommit.
func (c *commits) refuseTxnOffsets(topics []kmsg.TxnOffsetCommitRequestTopic, code protocol.Code) {
	for i := range topics {
		t := &topics[i]
		c.topic(t.Topic, t.TopicID)
		for j := range t.Partitions {
			c.add(t.Topic, t.TopicID, t.Partitions[j].Partition, code)
		}
	}
}

// offsets returns the response to an OffsetCommit.
func (c *commits) offsets(q *kmsg.OffsetCommitRequest) *kmsg.OffsetCommitResponse {
	resp := q.ResponseKind().(*kmsg.OffsetCommitResponse)
	resp.Topics = c.topics
	return resp
}

// txnOffsets returns the response to a TxnOffsetCommit.
func (c *commits) txnOffsets(q *kmsg.TxnOffsetCommitRequest) *kmsg.TxnOffsetCommitResponse {
	resp := q.ResponseKind().(*kmsg.TxnOffsetCommitResponse)
	for _, t := range c.topics {
		out := kmsg.NewTxnOffsetCommitResponseTopic()
		out.Topic, out.TopicID = t.Topic, t.TopicID
		for _, p := range t.Partitions {
			out.Partitions = append(out.Partitions, kmsg.TxnOffsetCommitResponseTopicPartition(p))
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

// resolveCommitTopic finds a topic by its name or id, and sets the missing one of the two. The code
// says why offsets of the topic cannot be committed.
func (s *Server) resolveCommitTopic(
	who *Session, img *controller.Image, name *string, id *[16]byte, byID bool,
) (*controller.Topic, protocol.Code) {
	var topic *controller.Topic
	if byID {
		if topic = img.TopicByID(*id); topic == nil {
			return nil, protocol.UnknownTopicID
		}
		*name = topic.Name
	} else if topic = img.Topic(*name); topic != nil {
		*id = topic.ID
	}
	switch {
	case !s.mayTopic(who, acl.Read, *name):
		return topic, protocol.TopicAuthorizationFailed
	case topic == nil:
		return nil, protocol.UnknownTopicOrPartition
	}
	return topic, protocol.None
}

// knownPartitions returns the partitions of a request that exist, and refuses the others. number
// returns the number of a partition.
func knownPartitions[P any](c *commits, topic *controller.Topic, all []P, number func(*P) int32) []P {
	if !slices.ContainsFunc(all, func(p P) bool { return topic.Partition(number(&p)) == nil }) {
		return all
	}
	var known []P
	for i := range all {
		if n := number(&all[i]); topic.Partition(n) == nil {
			c.add(topic.Name, topic.ID, n, protocol.UnknownTopicOrPartition)
		} else {
			known = append(known, all[i])
		}
	}
	return known
}
