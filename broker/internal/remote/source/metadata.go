package source

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// Cluster is what the source says of itself.
type Cluster struct {
	ID     string  // empty if the source does not say
	Topics []Topic // ordered by name
}

// Topic is a topic of the source that the user may describe.
type Topic struct {
	Name     string
	ID       protocol.UUID // zero before Kafka 2.8
	Internal bool
	Replicas int  // the replication factor
	CanRead  bool // false only if the source says that the user may not read the topic
	// Partitions has the leader of each partition, by number.
	Partitions []Leader
}

// Leader is the broker that leads a partition.
type Leader struct {
	Broker int32 // -1 if the partition has no leader
	Epoch  int32 // -1 before Kafka 2.1
}

// TopicPartition names a partition.
type TopicPartition struct {
	Topic     string
	Partition int32
}

// ReadCluster reads the metadata of all topics. It does not try again: its error says why each
// broker did not answer.
func (c *Client) ReadCluster(ctx context.Context) (*Cluster, error) {
	resp, err := c.requestFromAny(ctx, func() kmsg.Request { return newMetadataRequest() })
	if err != nil {
		return nil, err
	}
	response := resp.(*kmsg.MetadataResponse)
	if code := protocol.Code(response.ErrorCode); code != protocol.None {
		return nil, fmt.Errorf("read the metadata: %w", code)
	}
	s := &Cluster{}
	if response.ClusterID != nil {
		s.ID = *response.ClusterID
	}
	for i := range response.Topics {
		topic, err := readTopic(response, &response.Topics[i])
		if err != nil {
			return nil, err
		}
		if topic != nil {
			s.Topics = append(s.Topics, *topic)
		}
	}
	slices.SortFunc(s.Topics, func(a, b Topic) int { return strings.Compare(a.Name, b.Name) })
	topics := make(map[string]*Topic, len(s.Topics))
	for i := range s.Topics {
		topics[s.Topics[i].Name] = &s.Topics[i]
	}
	c.setBrokers(response.Brokers)
	c.mu.Lock()
	c.topics = topics
	c.mu.Unlock()
	return s, nil
}

// newMetadataRequest returns a request for all topics. It must not create topics.
func newMetadataRequest() *kmsg.MetadataRequest {
	q := kmsg.NewPtrMetadataRequest()
	q.AllowAutoTopicCreation = false
	q.IncludeTopicAuthorizedOperations = true
	return q
}

// readOperation is the bit of READ in the operations that a user may do (AclOperation).
const readOperation = 1 << 3

// noOperations means that the source does not say which operations a user may do.
const noOperations = -1 << 31

// internalTopics are the topics of the brokers themselves. The source may be too old to know that
// one of them is internal, and Kafka never says so of that of tiered storage.
var internalTopics = []string{
	"__consumer_offsets", "__transaction_state", "__share_group_state", "__cluster_metadata",
	"__remote_log_metadata",
}

// readTopic reads a topic of a Metadata response. It returns nil for a topic with an error.
func readTopic(r *kmsg.MetadataResponse, t *kmsg.MetadataResponseTopic) (*Topic, error) {
	// Without a leader for some partitions, old releases return an error for the whole topic.
	code := protocol.Code(t.ErrorCode)
	if code != protocol.None && code != protocol.LeaderNotAvailable || t.Topic == nil {
		return nil, nil
	}
	topic := &Topic{
		Name:       *t.Topic,
		ID:         t.TopicID,
		Internal:   t.IsInternal || slices.Contains(internalTopics, *t.Topic),
		CanRead:    true,
		Partitions: make([]Leader, len(t.Partitions)),
	}
	if r.Version >= 8 && t.AuthorizedOperations != noOperations {
		topic.CanRead = t.AuthorizedOperations&readOperation != 0
	}
	for i := range topic.Partitions {
		topic.Partitions[i].Broker = -1
	}
	for i := range t.Partitions {
		p := &t.Partitions[i]
		if p.Partition < 0 || int(p.Partition) >= len(topic.Partitions) {
			return nil, fmt.Errorf("%w: topic %s has %d partitions, and one with the number %d",
				protocol.ErrMalformed, topic.Name, len(t.Partitions), p.Partition)
		}
		topic.Partitions[p.Partition] = Leader{p.Leader, p.LeaderEpoch}
		topic.Replicas = max(topic.Replicas, len(p.Replicas))
	}
	return topic, nil
}

// setBrokers replaces the addresses of the brokers, and closes the connections to old addresses.
func (c *Client) setBrokers(all []kmsg.MetadataResponseBroker) {
	brokers := make(map[int32]string, len(all))
	for _, b := range all {
		brokers[b.NodeID] = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
	}
	c.mu.Lock()
	old := c.brokers
	c.brokers = brokers
	c.mu.Unlock()
	for id, address := range old {
		if brokers[id] != address {
			c.pool.Forget(id)
		}
	}
}

// Leader returns the leader of a partition according to the newest metadata that this Client has.
// The error is UNKNOWN_TOPIC_OR_PARTITION if there is no such partition, and
// TOPIC_AUTHORIZATION_FAILED if the last RefreshTopics has found that the source hides the topic.
func (c *Client) Leader(p TopicPartition) (Leader, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t := c.topics[p.Topic]
	if t == nil && c.denied[p.Topic] {
		return Leader{-1, -1}, protocol.TopicAuthorizationFailed
	}
	if t == nil || p.Partition < 0 || int(p.Partition) >= len(t.Partitions) {
		return Leader{-1, -1}, protocol.UnknownTopicOrPartition
	}
	return t.Partitions[p.Partition], nil
}

// RefreshTopics reads the metadata of some topics again, after an error that says that it is
// outdated. A topic that the source no longer has is then unknown to Leader.
func (c *Client) RefreshTopics(ctx context.Context, names []string) error {
	resp, err := c.requestFromAny(ctx, func() kmsg.Request { return newTopicsRequest(names) })
	if err != nil {
		return err
	}
	return c.updateTopics(resp.(*kmsg.MetadataResponse))
}

// ConfirmGone reports whether all brokers agree that a topic is gone. The response of one broker
// proves nothing, because a broker that has lost contact with the controller does not know new
// topics. isGone decides for each response, and gets nil if the broker does not know the name.
//
// The result is false if a broker in the metadata does not respond: it may be the only one that
// knows the topic. If a broker has the topic, its metadata replaces that of the Client.
func (c *Client) ConfirmGone(ctx context.Context, name string, isGone func(*Topic) bool) bool {
	allAgree := true
	responses := 0
	for _, broker := range c.anyBrokers() {
		resp, err := c.request(ctx, broker, newTopicsRequest([]string{name}))
		if err != nil {
			allAgree = allAgree && broker < 0 // a seed may have left the cluster for good
			continue
		}
		responses++
		r := resp.(*kmsg.MetadataResponse)
		if len(r.Topics) != 1 {
			return false
		}
		topic, err := readTopic(r, &r.Topics[0])
		code := protocol.Code(r.Topics[0].ErrorCode)
		switch {
		case err != nil, topic == nil && code != protocol.UnknownTopicOrPartition:
			allAgree = false
		case !isGone(topic):
			_ = c.updateTopics(r) // readTopic has accepted the only topic
			return false
		}
	}
	return allAgree && responses > 0
}

// newTopicsRequest returns a Metadata request for some topics.
func newTopicsRequest(names []string) *kmsg.MetadataRequest {
	q := newMetadataRequest()
	q.Topics = make([]kmsg.MetadataRequestTopic, len(names))
	for i := range names {
		q.Topics[i].Topic = &names[i]
	}
	return q
}

// updateTopics stores the brokers and the topics of a response.
func (c *Client) updateTopics(r *kmsg.MetadataResponse) error {
	c.setBrokers(r.Brokers)
	for i := range r.Topics {
		t := &r.Topics[i]
		if t.Topic == nil {
			continue
		}
		topic, err := readTopic(r, t)
		if err != nil {
			return err
		}
		code := protocol.Code(t.ErrorCode)
		c.mu.Lock()
		switch {
		case topic != nil:
			c.topics[*t.Topic] = topic
		case code == protocol.UnknownTopicOrPartition:
			delete(c.topics, *t.Topic)
		}
		if code == protocol.TopicAuthorizationFailed {
			c.denied[*t.Topic] = true
		} else {
			delete(c.denied, *t.Topic)
		}
		c.mu.Unlock()
	}
	return nil
}

// Topic returns a topic from the newest metadata that this Client has, or nil. The caller must not
// change it.
func (c *Client) Topic(name string) *Topic {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.topics[name]
}
