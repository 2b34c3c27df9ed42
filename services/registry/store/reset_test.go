package store

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/internal/testkit/testwait"
	"weir/proxy"
	"weir/proxy/filter"
	"weir/schema/state"
	"weir/services/registry"
)

// subjects returns the subjects that a registry knows.
func (s *Store) subjects() (names []string) {
	s.Read(func(all *state.State) { names = all.Subjects(state.WithDeleted) })
	return names
}

// register registers a schema, and returns its id.
func (s *Store) register(t *testing.T, subject, text string) (id int32) {
	t.Helper()
	for {
		if _, err := s.Leader(t.Context()); err != nil {
			t.Fatal(err)
		}
		err := s.Change(t.Context(), func(all *state.State) ([]state.Record, error) {
			registered, records, err := all.Register(state.Version{Subject: subject, Text: text}, false)
			if err == nil {
				id = registered.ID
			}
			return records, err
		})
		if err == nil {
			return id
		}
		// After a reset of the broker, registries elect their leader again.
		if !errors.Is(err, registry.ErrNotLeader) {
			t.Fatal(err)
		}
		<-time.After(10 * time.Millisecond)
	}
}

// listTopics asks with a new client, because an old one may remember topics.
func listTopics(t *testing.T, broker string) []string {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(broker))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	topics, err := kadm.NewClient(client).ListTopics(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return topics.Names()
}

// After a reset of the broker, a registry has the schemas of the fixtures, or none.
func TestReset(t *testing.T) {
	for _, lines := range []string{"", `{"subject": "a", "schema": "\"int\""}` + "\n" + `{"subject": "b", "schema": "\"long\""}`} {
		var first []string
		folder := t.TempDir()
		if lines != "" {
			first = []string{"a", "b"}
			if err := os.WriteFile(filepath.Join(folder, "schemas.jsonl"), []byte(lines), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		b := brokertest.Start(t, brokertest.Fixtures(folder), brokertest.Set("group.initial.rebalance.delay.ms", "0"))
		s := startNode(t, b.Addr()).store
		if got := s.subjects(); !slices.Equal(got, first) {
			t.Fatalf("the registry begins with %q, want %q", got, first)
		}
		for round := range 3 {
			// Clients that stay connected remember the ids of before.
			if id := s.register(t, "c", `"string"`); id != int32(len(first)+1+round) {
				t.Errorf("the next schema has the id %d after %q and %d resets", id, first, round)
			}
			brokertest.Reset(t, b)
			if err := s.Reset(t.Context()); err != nil {
				t.Fatal(err)
			}
			if got := s.subjects(); !slices.Equal(got, first) {
				t.Errorf("after a reset, the registry has %q, want %q", got, first)
			}
			if topics := listTopics(t, b.Addr()); slices.Contains(topics, "_schemas") != (first != nil) {
				t.Errorf("after a reset with %q, the topics are %q", first, topics)
			}
		}
	}
}

// The registry that knew the ids has ended before the reset.
func TestIDsAfterAResetAndARestart(t *testing.T) {
	data := brokertest.Set("log.dirs", t.TempDir())
	for round, subject := range []string{"a", ":.team:a", "a"} {
		b := brokertest.Start(t, data, brokertest.Set("group.initial.rebalance.delay.ms", "0"))
		t.Run(subject, func(t *testing.T) {
			if id := startNode(t, b.Addr()).store.register(t, subject, `"int"`); id != int32(round+1) {
				t.Errorf("the id is %d after %d resets", id, round)
			}
		})
		brokertest.Reset(t, b)
		if err := b.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// cut is a filter that can pretend once that the topic was cut off after its first schema.
type cut struct{ due, asked atomic.Bool }

func (c *cut) Hooks() []filter.Hook {
	return []filter.Hook{
		filter.OnResponse(func(_ *filter.Exchange, r *kmsg.FetchResponse) error {
			if len(r.Topics) > 0 && len(r.Topics[0].Partitions[0].RecordBatches) > 0 && c.due.Swap(false) {
				r.Topics[0].Partitions[0].ErrorCode = kerr.FencedLeaderEpoch.Code
				r.Topics[0].Partitions[0].RecordBatches = nil
			}
			return nil
		}),
		filter.OnResponse(func(_ *filter.Exchange, r *kmsg.OffsetForLeaderEpochResponse) error {
			r.Topics[0].Partitions[0].EndOffset = 2
			c.asked.Store(true)
			return nil
		}),
	}
}

// After an unclean election, the topic can lack its latest records. The registry keeps the schemas
// that are still there.
func TestTopicIsCutOff(t *testing.T) {
	b := brokertest.Start(t, brokertest.Set("group.initial.rebalance.delay.ms", "0"))
	c := &cut{}
	p, err := proxy.Start(proxy.Config{Clusters: []proxy.Cluster{{
		Upstream: []string{b.Addr()}, Listen: "127.0.0.1:0", BasePort: -1, Filters: []filter.Filter{c},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	s := startNode(t, p.Addr()).store
	s.register(t, "a", `"int"`)
	s.register(t, "b", `"string"`)
	c.due.Store(true)
	s.register(t, "c", `"long"`)
	if got := s.subjects(); !c.asked.Load() || !slices.Equal(got, []string{"a", "b", "c"}) {
		t.Errorf("the registry has %q", got)
	}
}

// A registry in another process is not told of the reset. It notices that the topic begins again.
func TestTopicBeginsAgain(t *testing.T) {
	folder := t.TempDir()
	if err := os.WriteFile(filepath.Join(folder, "schemas.jsonl"), []byte(`{"subject": "a", "schema": "\"int\""}`), 0o600); err != nil {
		t.Fatal(err)
	}
	b := brokertest.Start(t, brokertest.Fixtures(folder), brokertest.Set("group.initial.rebalance.delay.ms", "0"))
	s := startNode(t, b.Addr()).store
	s.register(t, "b", `"string"`)
	brokertest.Reset(t, b)
	testwait.Condition(t, "the registry has dropped the schema from before the reset", func() bool {
		return !slices.Contains(s.subjects(), "b")
	})
	if got := s.subjects(); !slices.Equal(got, []string{"a"}) {
		t.Errorf("the registry has %q", got)
	}
}
