package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/request/api"
	"weir/controller"
	"weir/protocol"
)

// Topic is a topic to create. Zero values stand for the broker's defaults.
type Topic struct {
	Name              string            `json:"topic"`
	Partitions        int32             `json:"partitions"`
	ReplicationFactor int16             `json:"replication_factor"`
	Config            map[string]string `json:"config"`
}

// CreateTopic creates a topic. A consumer that stays connected during a reset creates its topics again
// at once. So a topic that a client has created and that never had records gets the partitions and
// configs instead.
func (c *Control) CreateTopic(ctx context.Context, t Topic) error {
	if t.Name == "" {
		return invalid("topic is missing")
	}
	c.mu.Lock()
	isOwn := c.created[t.Name]
	c.mu.Unlock()
	err := c.retry(ctx, fmt.Sprintf("creating topic %q", t.Name), func() error {
		v, err := newView(ctx, c)
		if err != nil {
			return err
		}
		if err = v.create(ctx, t); errors.Is(err, protocol.TopicAlreadyExists) && !isOwn {
			return c.adopt(ctx, t, err)
		}
		return err
	})
	if err != nil {
		return err
	}
	c.mu.Lock()
	c.created[t.Name] = true
	c.mu.Unlock()
	return c.awaitMetadata(ctx)
}

func (v view) create(ctx context.Context, t Topic) error {
	topic := kmsg.CreateTopicsRequestTopic{
		Topic: t.Name, NumPartitions: cmp.Or(t.Partitions, -1), ReplicationFactor: cmp.Or(t.ReplicationFactor, -1),
	}
	for name, value := range t.Config {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	resp, err := v.askController(ctx,
		&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{topic}, TimeoutMillis: requestTimeoutMs}, 7)
	if resp != nil && err != nil {
		message := resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorMessage
		return withMessage(fmt.Errorf("cannot create topic %q: %w", t.Name, err), message)
	}
	return err
}

// adopt changes an existing topic to t, or returns exists if that would lose something.
func (c *Control) adopt(ctx context.Context, t Topic, exists error) error {
	v, err := newView(ctx, c)
	if err != nil {
		return err
	}
	old := v.Topic(t.Name)
	if old == nil {
		return notYet("%v", exists)
	}
	n := int32(len(old.Partitions))
	if t.Partitions != 0 && t.Partitions < n ||
		t.ReplicationFactor != 0 && int(t.ReplicationFactor) != len(old.Partitions[0].Replicas) {
		return exists
	}
	for p := range n {
		if end, err := v.listOffset(ctx, t.Name, p, latest, false); err != nil {
			return err
		} else if end > 0 {
			return exists
		}
	}
	if len(t.Config) > 0 {
		r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.Name}
		for name, value := range t.Config {
			r.Configs = append(r.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value})
		}
		resp, err := v.askController(ctx,
			&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{r}}, 1)
		if resp != nil {
			err = withMessage(err, resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorMessage)
		}
		if err != nil {
			return fmt.Errorf("cannot set the configs of topic %q: %w", t.Name, err)
		}
	}
	if t.Partitions > n {
		_, err := v.askController(ctx, &kmsg.CreatePartitionsRequest{
			Topics:        []kmsg.CreatePartitionsRequestTopic{{Topic: t.Name, Count: t.Partitions}},
			TimeoutMillis: requestTimeoutMs,
		}, 3)
		if errors.Is(err, protocol.InvalidPartitions) { // an earlier attempt has added them, or another client
			return notYet("topic %q has got more partitions meanwhile", t.Name)
		}
		if err != nil {
			return fmt.Errorf("cannot add partitions to topic %q: %w", t.Name, err)
		}
	}
	return nil
}

// Clean starts a new segment in all running replicas of a topic, and runs retention and compaction.
func (c *Control) Clean(ctx context.Context, topic string) error {
	if err := c.awaitMetadata(ctx); err != nil { // the test may just have changed the topic's configs
		return err
	}
	return c.retry(ctx, fmt.Sprintf("cleaning topic %q", topic), func() error {
		v, err := newView(ctx, c)
		if err != nil {
			return err
		}
		t, err := v.topic(topic, nil)
		if err != nil {
			return err
		}
		for i, p := range t.Partitions {
			clean := func(ctx context.Context, s *api.Server) error {
				return s.Clean(ctx, partition.ID{Topic: t.ID, Partition: int32(i)})
			}
			// The leader comes last: it removes tombstones only after the followers have compacted.
			err := eachRunning(ctx, c, func(ctx context.Context, s *api.Server) error {
				if s.NodeID == p.Leader || !slices.Contains(p.Replicas, s.NodeID) {
					return nil
				}
				return clean(ctx, s)
			})
			if err == nil {
				err = v.atLeader(ctx, topic, int32(i), clean)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// MoveLeader makes a broker the leader of a partition, and returns its id. If to is nil, it chooses
// another running broker. A broker without a replica replaces the leader's.
func (c *Control) MoveLeader(ctx context.Context, topic string, partition int32, to *int32) (int32, error) {
	if to != nil {
		if _, err := c.selectBrokers(to); err != nil {
			return 0, err
		}
	}
	err := c.retry(ctx, fmt.Sprintf("moving the leader of %s-%d", topic, partition), func() error {
		v, err := newView(ctx, c)
		if err != nil {
			return err
		}
		t, err := v.topic(topic, &partition)
		if err != nil {
			return err
		}
		p := t.Partitions[partition]
		if to == nil {
			if to = c.otherBroker(p); to == nil {
				return fmt.Errorf("%s-%d cannot get another leader, because no other broker is running", topic, partition)
			}
		}
		if !slices.ContainsFunc(c.process.Brokers(), func(b Broker) bool { return b.ID == *to && b.State != Stopped }) {
			return fmt.Errorf("broker %d cannot lead %s-%d, because it is stopped", *to, topic, partition)
		}
		return v.stepToLeader(ctx, t, partition, *to)
	})
	if err != nil {
		return 0, err
	}
	return *to, c.awaitMetadata(ctx)
}

// otherBroker returns a running broker that is not the leader, preferably a replica, or nil.
func (c *Control) otherBroker(p *controller.Partition) (other *int32) {
	for _, b := range c.process.Brokers() {
		if b.State == Running && b.ID != p.Leader && (other == nil || slices.Contains(p.Replicas, b.ID)) {
			other = &b.ID
		}
	}
	return other
}

// stepToLeader takes the next step: it makes the broker the preferred replica, and then elects it.
func (v view) stepToLeader(ctx context.Context, t *controller.Topic, partition, to int32) (err error) {
	switch p := t.Partitions[partition]; {
	case len(p.Adding)+len(p.Removing) > 0:
		return notYet("its replicas are being reassigned: adding %v, removing %v", p.Adding, p.Removing)
	case p.Leader == to:
		return nil
	case p.Replicas[0] != to:
		replaced := slices.Index(p.Replicas, to)
		if replaced < 0 {
			replaced = max(slices.Index(p.Replicas, p.Leader), 0)
		}
		replicas := slices.Concat([]int32{to}, p.Replicas[:replaced], p.Replicas[replaced+1:])
		_, err = v.askController(ctx, &kmsg.AlterPartitionAssignmentsRequest{
			TimeoutMillis: requestTimeoutMs,
			Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{
				Topic:      t.Name,
				Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: partition, Replicas: replicas}},
			}},
		}, 0)
	case slices.Contains(p.ISR, to):
		_, err = v.askController(ctx, &kmsg.ElectLeadersRequest{
			TimeoutMillis: requestTimeoutMs,
			Topics:        []kmsg.ElectLeadersRequestTopic{{Topic: t.Name, Partitions: []int32{partition}}},
		}, 2)
	}
	if err != nil {
		return err
	}
	return notYet("broker %d is not the leader yet; the in-sync replicas are %v", to, t.Partitions[partition].ISR)
}
