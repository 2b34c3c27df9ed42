package node_test

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/internal/node"
	"weir/config"
)

// After a restart the state of each coordinator is loaded once. The first image of a starting
// broker names it as the leader already, but it leads only from its registration on.
func TestLoadOnceAfterRestart(t *testing.T) {
	source, err := config.FromSets([]string{"log.dirs=" + t.TempDir(), "listeners=PLAINTEXT://127.0.0.1:0", "offsets.topic.num.partitions=2"})
	if err != nil {
		t.Fatal(err)
	}
	settings, _, err := config.Resolve(source)
	if err != nil {
		t.Fatal(err)
	}
	start := func(log *slog.Logger) *broker.Broker {
		b, err := broker.Start(t.Context(), broker.Config{Settings: settings, Logger: log})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { b.Close() })
		return b
	}
	loaded := func(b *broker.Broker) {
		if err := errors.Join(node.Of(b).Groups().Wait(t.Context(), 0), node.Of(b).Groups().Wait(t.Context(), 1)); err != nil {
			t.Fatal(err)
		}
	}
	b := start(nil)
	q := kmsg.NewPtrCreateTopicsRequest()
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = "__consumer_offsets", 2, 1
	q.Topics = append(q.Topics, topic)
	if _, err := node.Of(b).Raft().Submit(t.Context(), q); err != nil {
		t.Fatal(err)
	}
	loaded(b)
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	var log bytes.Buffer
	again := start(slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})))
	loaded(again)
	again.Close()
	if n := strings.Count(log.String(), "loaded the coordinator"); n != 2 {
		t.Errorf("2 partitions were loaded %d times:\n%s", n, log.String())
	}
}
