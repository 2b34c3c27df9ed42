package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/protocol"
	"weir/security/acl"
)

// DescribeTopicPartitions (75), v0. Answered by any broker.
//
// Versions: 0 flexible (KIP-966).
// Needs: DESCRIBE on Topic.
// Differs from Kafka: A request with one of Weir's tagged fields gets the findings or the producers of topics instead.

func describeTopicPartitions(
	s *Server, c *Call, q *kmsg.DescribeTopicPartitionsRequest,
) (Response, error) {
	if resp := s.onDescribeTopicPartitions(c, q); resp != nil {
		return resp, nil
	}
	resp := q.ResponseKind().(*kmsg.DescribeTopicPartitionsResponse)
	switch {
	case !cursorValid(q):
		return nothingDescribed(q, resp, protocol.InvalidRequest), nil
	case slices.ContainsFunc(q.Topics, func(t kmsg.DescribeTopicPartitionsRequestTopic) bool {
		return t.Topic == "" && (q.Cursor == nil || q.Cursor.Topic == "")
	}):
		// for an empty name Kafka throws an exception without a code, unless the cursor skips it
		return nothingDescribed(q, resp, protocol.UnknownServerError), nil
	}
	d := describePage{s: s, who: c.Session, img: s.Image(), resp: resp}
	limit := min(int64(q.ResponsePartitionLimit), s.Config.Int64("max.request.partition.size.limit"))
	d.left = int(max(limit, 1))
	if err := c.reserveAnswer(d.estimateSize(q)); err != nil {
		return nil, err
	}
	from := ""
	if q.Cursor != nil {
		from = q.Cursor.Topic
		d.first = int(q.Cursor.Partition)
		d.firstTopic = from
	}
	if len(q.Topics) == 0 {
		for t := range d.img.TopicsFrom(from) {
			if d.s.allows(d.who, acl.Describe, acl.Topic, t.Name) && !d.add(t.Name) {
				break
			}
		}
		return resp, nil
	}
	var denied []kmsg.DescribeTopicPartitionsResponseTopic
	for _, name := range sortedNames(q, from) {
		if !s.mayTopic(c.Session, acl.Describe, name) {
			// Do not look up the topic: the response must not tell whether it exists.
			t := kmsg.NewDescribeTopicPartitionsResponseTopic()
			t.ErrorCode = int16(protocol.TopicAuthorizationFailed)
			t.Topic = &name
			t.AuthorizedOperations = unknownOperations
			denied = append(denied, t)
			continue
		}
		// As in Kafka, denied topics are also reported beyond the end of the page.
		if resp.NextCursor == nil {
			d.add(name)
		}
	}
	resp.Topics = append(resp.Topics, denied...)
	return resp, nil
}

// nothingDescribed answers every topic with the same code, in the order of the request.
func nothingDescribed(
	q *kmsg.DescribeTopicPartitionsRequest, resp *kmsg.DescribeTopicPartitionsResponse,
	code protocol.Code,
) Response {
	for i := range q.Topics {
		t := kmsg.NewDescribeTopicPartitionsResponseTopic()
		t.ErrorCode = int16(code)
		t.Topic = &q.Topics[i].Topic
		t.AuthorizedOperations = unknownOperations
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}

// cursorValid reports whether the cursor names a requested topic.
func cursorValid(q *kmsg.DescribeTopicPartitionsRequest) bool {
	if q.Cursor == nil {
		return true
	}
	listed := slices.ContainsFunc(q.Topics, func(t kmsg.DescribeTopicPartitionsRequestTopic) bool {
		return t.Topic == q.Cursor.Topic
	})
	return q.Cursor.Partition >= 0 && (len(q.Topics) == 0 || listed)
}

// sortedNames returns the requested topics that are not less than from, sorted and without
// repetitions.
func sortedNames(q *kmsg.DescribeTopicPartitionsRequest, from string) []string {
	names := make([]string, 0, len(q.Topics))
	for i := range q.Topics {
		if q.Topics[i].Topic >= from {
			names = append(names, q.Topics[i].Topic)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// describePage adds partitions to a response, up to its limit.
type describePage struct {
	s          *Server
	who        *Session
	img        *controller.Image
	resp       *kmsg.DescribeTopicPartitionsResponse
	left       int    // the remaining number of partitions
	firstTopic string // the first partition of the cursor's topic
	first      int
}

// estimateSize estimates the memory for the page.
func (d *describePage) estimateSize(q *kmsg.DescribeTopicPartitionsRequest) int {
	topics, partitions := len(q.Topics), 0
	if topics == 0 {
		topics, partitions = min(d.img.NumTopics(), d.left), d.img.NumPartitions()
	}
	for i := range q.Topics {
		if t := d.img.Topic(q.Topics[i].Topic); t != nil {
			partitions += len(t.Partitions)
		}
	}
	return topics*topicCost + min(partitions, d.left)*partitionCost
}

// add describes a topic, or as much of it as fits. If the page is full, it sets the cursor to the
// next partition and returns false.
func (d *describePage) add(name string) bool {
	if d.left == 0 {
		d.setCursor(name, 0)
		return false
	}
	t := kmsg.NewDescribeTopicPartitionsResponseTopic()
	t.Topic = &name
	t.IsInternal = isInternal(name)
	t.AuthorizedOperations = d.s.authorizedOperations(d.who, acl.Topic, name)
	topic := d.img.Topic(name)
	if topic == nil {
		t.ErrorCode = int16(protocol.UnknownTopicOrPartition)
		if topicNameProblem(name) != "" {
			t.ErrorCode = int16(protocol.InvalidTopicException)
		}
		d.resp.Topics = append(d.resp.Topics, t)
		return true
	}
	t.TopicID = topic.ID
	begin := 0
	if name == d.firstTopic {
		begin = min(d.first, len(topic.Partitions))
	}
	end := min(len(topic.Partitions), begin+d.left)
	for i := begin; i < end; i++ {
		t.Partitions = append(t.Partitions, d.partition(i, topic.Partitions[i]))
	}
	d.resp.Topics = append(d.resp.Topics, t)
	d.left -= end - begin
	if end < len(topic.Partitions) {
		d.setCursor(name, end)
		return false
	}
	return true
}

func (d *describePage) setCursor(topic string, partition int) {
	c := kmsg.NewDescribeTopicPartitionsResponseNextCursor()
	c.Topic = topic
	c.Partition = int32(partition)
	d.resp.NextCursor = &c
}

// partition describes one partition. As in Kafka, it has no error code: a missing leader is -1.
func (d *describePage) partition(
	i int, p *controller.Partition,
) kmsg.DescribeTopicPartitionsResponseTopicPartition {
	rp := kmsg.NewDescribeTopicPartitionsResponseTopicPartition()
	rp.Partition = int32(i)
	rp.LeaderID = -1
	rp.LeaderEpoch = p.LeaderEpoch
	rp.Replicas = p.Replicas
	rp.ISR = p.ISR
	rp.OfflineReplicas = offlineReplicas(d.img, d.who.ListenerName, p)
	rp.EligibleLeaderReplicas = notNull(p.ELR)
	rp.LastKnownELR = notNull(p.LastKnownELR())
	if leader := d.img.Broker(p.Leader); leader != nil {
		if _, ok := leader.Endpoint(d.who.ListenerName); ok {
			rp.LeaderID = p.Leader
		}
	}
	return rp
}

// notNull returns an empty list for nil. Tools print null and an empty list differently.
func notNull(ids []int32) []int32 {
	if ids == nil {
		return []int32{}
	}
	return ids
}
