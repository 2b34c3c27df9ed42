package reset

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/clients"
)

// newClient returns a client that is not under test.
func (s *suite) newClient(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(s.broker.Address, ",")...),
		kgo.MetadataMinAge(10*time.Millisecond))...)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(client.Close)
	return client
}

// startTools starts an administrator, and a consumer without a group that has the same client id. The
// broker must not take the administrator's commits for that consumer's.
func (s *suite) startTools() {
	s.tools = s.newClient(kgo.ClientID("tools"))
	s.admin = kadm.NewClient(s.tools)
	reader := s.newClient(kgo.ClientID("tools"), kgo.ConsumeTopics(orders))
	go func() {
		for !reader.PollFetches(context.Background()).IsClientClosed() {
			continue
		}
	}()
}

// listTopics bypasses the administrator's metadata cache, which can outlast a short test and its reset.
func (s *suite) listTopics(ctx context.Context, topics ...string) (kadm.TopicDetails, error) {
	return s.admin.ListTopics(kadm.WithAuthorizedOps(ctx), topics...)
}

// connect starts the consumer of an existing topic, unless it is running.
func (s *suite) connect(topic string) {
	must := func(err error) {
		if err != nil {
			s.t.Fatalf("cannot start the clients of %s: %v", topic, err)
		}
	}
	var err error
	to, ctx := clients.Target{Bootstrap: s.broker.Address}, compat.WaitContext(s.t)
	if s.consumers[topic] != nil {
		return
	}
	if s.client.Share { // only for the start: later tests must not depend on a config that a reset removes
		must(s.setConfig(ctx, "group", topic, "share.auto.offset.reset", new("earliest")))
		compat.AwaitMetadata(s.t, s.tools)
		defer func() { must(s.setConfig(ctx, "group", topic, "share.auto.offset.reset", nil)) }()
	} else {
		clients.AwaitCoordinator(s.t, to, topic)
	}
	s.consumers[topic], err = s.client.Consumer(s.t, to, topic, topic)
	must(err)
	must(s.await(topic, "positions"))
}

// disconnect closes the producer, or the consumer of a topic. It may be broken, so errors do not matter.
func (s *suite) disconnect(name string) {
	if consumer := s.consumers[name]; consumer != nil {
		_ = consumer.Close()
		delete(s.consumers, name)
	} else if name == "producer" && s.producer != nil {
		_ = s.producer.Close()
		s.producer = nil
	}
}

// await waits for a condition of a topic's group.
func (s *suite) await(topic, until string) error {
	return s.control(fmt.Sprint("/groups/wait?timeout_ms=", s.limit.Milliseconds()),
		`{"group":%q,"topics":[%[1]q],"members":1,"until":%q}`, topic, until)
}

// receive adds a consumer's next records to s.received. It waits until there are n, or an error.
// An application continues after most errors, so these are only noted.
func (s *suite) receive(ctx context.Context, topic string, n int) error {
	records, err := s.consumers[topic].Read(ctx, n)
	s.received[topic] = append(s.received[topic], records...)
	if err == nil || ctx.Err() != nil || errors.Is(err, clients.ErrStopped) {
		return err
	}
	text, _, _ := strings.Cut(err.Error(), "\nthe end of its standard error")
	s.note("  the consumer of %s reports: %s", topic, text)
	if strings.Contains(text, "UNKNOWN_TOPIC_ID") {
		s.sinceProbe = append(s.sinceProbe, topic+" reports UNKNOWN_TOPIC_ID")
	}
	return nil
}

// consume waits until a topic's consumer has received the last record of each partition.
func (s *suite) consume(ctx context.Context, topic string) error {
	log, err := s.read(topic, 0)
	for i, last := range log {
		if i+1 < len(log) && log[i+1].Partition == last.Partition {
			continue
		}
		for err == nil && !slices.Contains(s.received[topic], last) {
			err = s.receive(ctx, topic, 1)
		}
	}
	return err
}

// read returns a topic's committed records, of which there must be at least n.
func (s *suite) read(topic string, n int) (log []clients.Record, err error) {
	var response struct {
		Records []struct {
			Partition int32
			Offset    int64
			Key       []byte `json:"key_base64"`
			Value     []byte `json:"value_base64"`
		}
	}
	body, err := s.broker.try("/records/read", fmt.Sprintf(`{"topic":%q,"count":%d}`, topic, n))
	if err == nil {
		err = json.Unmarshal(body, &response)
	}
	for _, r := range response.Records {
		log = append(log, clients.Record{Key: string(r.Key), Value: string(r.Value), Partition: r.Partition, Offset: r.Offset})
	}
	return log, err
}
