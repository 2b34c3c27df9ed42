package commands

import (
	"context"
	"fmt"
	"strings"
	"time"

	"weir/client"
	"weir/internal/text/cmdline"
	"weir/internal/text/spelling"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// unknownTopic is the error for a topic that does not exist.
type unknownTopic struct {
	name    string
	cluster cmdline.Target
	similar string // an existing topic that the user may have meant, or ""
}

// Error implements error.
func (u *unknownTopic) Error() string {
	text := fmt.Sprintf("topic %s does not exist at %s: ", u.name, u.cluster.Server)
	if u.similar != "" {
		text += fmt.Sprintf("did you mean %s? ", u.similar)
	}
	if strings.ContainsAny(u.name, "*?[|^$+") {
		text += "patterns are not supported; "
	}
	text += u.cluster.Command("topics") + " lists the topics"
	if client.CheckTopicName(u.name) != nil {
		return text
	}
	return text + ", and " + u.cluster.Command("topics", "create", u.name) + " creates it"
}

// noTopic returns the error for a topic that does not exist, with the name that the user may have
// meant.
func (s *Session) noTopic(ctx context.Context, name string) error {
	return &unknownTopic{name: name, cluster: s.cluster(), similar: s.similarTopic(ctx, name)}
}

// similarTopic returns the topic whose name differs least from a wrong name, or "" if all names are
// quite different.
func (s *Session) similarTopic(ctx context.Context, name string) string {
	topics, err := s.listTopics(ctx)
	if err != nil {
		return ""
	}
	return spelling.Similar(name, topics.Names())
}

// creation is how long a broker may need to create a topic.
var creation = 5 * time.Second

// letBrokerCreate asks the broker for a topic as producers do. If auto.create.topics.enable is set,
// the broker then creates it. It returns the number of partitions.
func (s *Session) letBrokerCreate(ctx context.Context, topic string) (int, error) {
	q := kmsg.NewPtrMetadataRequest()
	q.AllowAutoTopicCreation = true
	t := kmsg.NewMetadataRequestTopic()
	t.Topic = &topic
	q.Topics = append(q.Topics, t)
	for until := time.Now().Add(creation); ; {
		resp, err := q.RequestWith(ctx, s.kafka)
		if err != nil {
			return 0, err
		}
		err = kerr.UnknownTopicOrPartition
		if len(resp.Topics) == 1 {
			err = kerr.ErrorForCode(resp.Topics[0].ErrorCode)
		}
		if err == nil {
			return len(resp.Topics[0].Partitions), nil
		}
		if !kerr.IsRetriable(err) {
			return 0, fmt.Errorf("cannot create topic %s at %s: %w", topic, s.Server,
				s.denied(err, "Create on topic "+topic+" or on the cluster"))
		}
		if time.Now().After(until) {
			return 0, fmt.Errorf("topic %s does not exist at %s, and was not created automatically: %s creates it",
				topic, s.Server, s.commandLine("topics", "create", topic))
		}
		select {
		case <-time.After(creation / 50):
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}

// announceNewTopic tells the user that a topic does not exist yet. The name may be a mistake.
func (s *Session) announceNewTopic(u *unknownTopic) {
	text := fmt.Sprintf("%s: topic %s does not exist yet, so the first record creates it", s.Server, u.name)
	if u.similar != "" {
		text += fmt.Sprintf(". Did you mean %s?", u.similar)
	}
	fmt.Fprintln(s.Err, text)
}
