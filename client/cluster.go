package client

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/text/lazyregexp"
	"weir/protocol"
)

// Node is a broker.
type Node struct {
	ID   int32
	Host string
	Port int32
	Rack *string
}

// String returns the broker as Kafka prints it.
func (n Node) String() string {
	rack := "null"
	if n.Rack != nil {
		rack = *n.Rack
	}
	return fmt.Sprintf("%s:%d (id: %d rack: %s isFenced: false)", n.Host, n.Port, n.ID, rack)
}

// Topic is a topic with its partitions in order.
type Topic struct {
	Name       string
	ID         protocol.UUID
	Internal   bool
	Partitions []Partition
}

// Partition is the state of a partition. The eligible leader replicas (ELR) are only known if the
// brokers have the API DescribeTopicPartitions.
type Partition struct {
	Partition, Leader int32 // Leader is -1 if there is none
	Replicas, ISR     []int32
	HasELR            bool
	ELR, LastELR      []int32
}

// Topics returns the metadata of all topics.
func (c *Client) Topics(ctx context.Context) ([]kmsg.MetadataResponseTopic, error) {
	resp, err := c.Call(ctx, "listTopics", kmsg.NewPtrMetadataRequest())
	if err != nil {
		return nil, err
	}
	topics := resp.(*kmsg.MetadataResponse).Topics
	return slices.DeleteFunc(topics, func(t kmsg.MetadataResponseTopic) bool { return t.Topic == nil }), nil
}

// Brokers returns the running brokers, sorted by id.
func (c *Client) Brokers(ctx context.Context) ([]Node, error) {
	if c.Controllers() {
		return c.controllers(ctx)
	}
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{}
	resp, err := c.Call(ctx, "listNodes", req)
	if err != nil {
		return nil, err
	}
	var nodes []Node
	for _, broker := range resp.(*kmsg.MetadataResponse).Brokers {
		nodes = append(nodes, Node{
			ID:   broker.NodeID,
			Host: broker.Host,
			Port: broker.Port,
			Rack: broker.Rack,
		})
	}
	slices.SortFunc(nodes, func(a, b Node) int { return int(a.ID) - int(b.ID) })
	return nodes, nil
}

// TopicOfMetadata returns the topic of a Metadata response.
func TopicOfMetadata(m kmsg.MetadataResponseTopic) Topic {
	t := Topic{Name: *m.Topic, ID: m.TopicID, Internal: m.IsInternal}
	for _, p := range m.Partitions {
		t.Partitions = append(t.Partitions,
			Partition{Partition: p.Partition, Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR})
	}
	t.sort()
	return t
}

func (t *Topic) sort() {
	slices.SortFunc(t.Partitions, func(a, b Partition) int { return int(a.Partition) - int(b.Partition) })
}

// DescribeTopics returns the topics of these names. limit is the number of partitions that a
// response may have.
func (c *Client) DescribeTopics(ctx context.Context, names []string, limit int32) ([]Topic, error) {
	var topics []Topic
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	req.ResponsePartitionLimit = limit
	for _, name := range names {
		topic := kmsg.NewDescribeTopicPartitionsRequestTopic()
		topic.Topic = name
		req.Topics = append(req.Topics, topic)
	}
	for {
		answer, err := c.Call(ctx, "describeTopics", req)
		var e *Exception
		if errors.As(err, &e) && e.Code == protocol.UnsupportedVersion {
			return c.describeOld(ctx, names)
		}
		if err != nil {
			return nil, err
		}
		resp := answer.(*kmsg.DescribeTopicPartitionsResponse)
		for _, responseTopic := range resp.Topics {
			if err := Failure(responseTopic.ErrorCode, nil); err != nil {
				return nil, err
			}
			if n := len(topics); n == 0 || topics[n-1].Name != *responseTopic.Topic {
				topics = append(topics,
					Topic{Name: *responseTopic.Topic, ID: responseTopic.TopicID, Internal: responseTopic.IsInternal})
			}
			last := &topics[len(topics)-1]
			for _, p := range responseTopic.Partitions {
				last.Partitions = append(last.Partitions,
					Partition{
						Partition: p.Partition,
						Leader:    p.LeaderID,
						Replicas:  p.Replicas,
						ISR:       p.ISR,
						HasELR:    true,
						ELR:       p.EligibleLeaderReplicas,
						LastELR:   p.LastKnownELR,
					})
			}
			last.sort()
		}
		if resp.NextCursor == nil {
			return topics, nil
		}
		next := kmsg.NewDescribeTopicPartitionsRequestCursor()
		next.Topic, next.Partition = resp.NextCursor.Topic, resp.NextCursor.Partition
		req.Cursor = &next
	}
}

// describeOld asks a broker that lacks DescribeTopicPartitions.
func (c *Client) describeOld(ctx context.Context, names []string) ([]Topic, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation = false
	req.Topics = []kmsg.MetadataRequestTopic{}
	for _, name := range names {
		topic := kmsg.NewMetadataRequestTopic()
		topic.Topic = kmsg.StringPtr(name)
		req.Topics = append(req.Topics, topic)
	}
	resp, err := c.Call(ctx, "describeTopics", req)
	if err != nil {
		return nil, err
	}
	var topics []Topic
	for _, responseTopic := range resp.(*kmsg.MetadataResponse).Topics {
		if err := Failure(responseTopic.ErrorCode, nil); err != nil {
			return nil, err
		}
		topics = append(topics, TopicOfMetadata(responseTopic))
	}
	return topics, nil
}

// DeleteTopics deletes topics. failed has the errors of the topics that were not deleted.
func (c *Client) DeleteTopics(ctx context.Context, names []string) (failed map[string]error, err error) {
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.TimeoutMillis = 30000
	req.TopicNames = names
	for _, name := range names {
		topic := kmsg.NewDeleteTopicsRequestTopic()
		topic.Topic = kmsg.StringPtr(name)
		req.Topics = append(req.Topics, topic)
	}
	resp, err := c.Call(ctx, "deleteTopics", req)
	if err != nil {
		return nil, err
	}
	failed = map[string]error{}
	for _, r := range resp.(*kmsg.DeleteTopicsResponse).Topics {
		if err := Failure(r.ErrorCode, r.ErrorMessage); err != nil && r.Topic != nil {
			failed[*r.Topic] = err
		}
	}
	return failed, nil
}

var legalTopic = lazyregexp.New(`^[a-zA-Z0-9._-]+$`)

// CheckTopicName returns an error if a topic cannot have this name.
func CheckTopicName(name string) error {
	reason := ""
	switch {
	case name == "":
		reason = "the empty string is not allowed"
	case name == "." || name == "..":
		reason = "'" + name + "' is not allowed"
	case len(name) > 249:
		reason = "the length of '" + name + "' is longer than the max allowed length 249"
	case !legalTopic().MatchString(name):
		reason = "'" + name + "' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'"
	default:
		return nil
	}
	return errors.New("Topic name is invalid: " + reason)
}
