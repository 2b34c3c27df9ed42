package store

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/internal/testkit/testwait"
	"weir/schema/state"
)

// TestLateBatch sends a batch of a leader after another registry has taken over, as a connection
// does that was stalled for longer than the session.
func TestLateBatch(t *testing.T) {
	b := brokertest.Start(t, brokertest.Set("group.initial.rebalance.delay.ms", "0"))
	old := startNode(t, b.Addr())
	if _, err := old.register("first", field("a")); err != nil {
		t.Fatal(err)
	}
	late := old.store.writer
	old.stop()

	next := startNode(t, b.Addr())
	id, err := next.register("second", field("b"))
	if err != nil {
		t.Fatal(err)
	}
	record := state.Record{
		Key: []byte(`{"keytype":"SCHEMA","subject":"late","version":1,"magic":1}`),
		Value: []byte(`{"subject":"late","version":1,` + strings.Trim(id, "{}") +
			`,"schema":"\"string\"","deleted":false}`),
	}
	late.client = next.store.client
	late.leader = nil
	if _, err := late.append(t.Context(), []state.Record{record}); !errors.Is(err,
		kerr.InvalidProducerEpoch) {
		t.Errorf("the late batch: %v, want InvalidProducerEpoch", err)
	}
	if !isFenced(kerr.InvalidProducerEpoch) {
		t.Error("the registry would not ask for the new leader")
	}
	again, err := next.register("second", field("b"))
	if err != nil || again != id {
		t.Errorf("the schema has the id %s, %v, want %s", again, err, id)
	}
}

// TestHighestIDAfterRestart deletes the schema with the highest id for good, and removes its
// records as compaction does.
func TestHighestIDAfterRestart(t *testing.T) {
	b := brokertest.Start(t, brokertest.Set("group.initial.rebalance.delay.ms", "0"))
	n := startNode(t, b.Addr())
	for _, name := range []string{"a", "b"} {
		if _, err := n.register(name, field(name)); err != nil {
			t.Fatal(err)
		}
	}
	for _, path := range []string{"/subjects/b", "/subjects/b?permanent=true"} {
		if err := n.delete(path); err != nil {
			t.Fatal(err)
		}
	}
	var compacted []state.Record
	latest := map[string]int{}
	for _, r := range readRecords(t, b.Addr()) {
		if i, found := latest[string(r.Key)]; found {
			compacted[i] = state.Record{}
		}
		latest[string(r.Key)] = len(compacted)
		compacted = append(compacted, r)
	}
	restarted := state.New(n.store.Formats)
	for _, r := range compacted {
		if r.Value == nil {
			continue
		}
		if err := restarted.Apply(r); err != nil {
			t.Fatal(err)
		}
	}
	if highest := restarted.HighestID("c"); highest != 2 {
		t.Errorf("after a restart, the highest id is %d, want 2", highest)
	}
}

// readRecords returns all records of the topic.
func readRecords(t *testing.T, broker string) []state.Record {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.ConsumeTopics("_schemas"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	ends, err := kadm.NewClient(client).ListEndOffsets(t.Context(), "_schemas")
	if err != nil {
		t.Fatal(err)
	}
	end, _ := ends.Lookup("_schemas", 0)
	var records []state.Record
	for len(records) < int(end.Offset) {
		fetches := client.PollFetches(testwait.Context(t))
		if err := fetches.Err(); err != nil {
			t.Fatal(err)
		}
		for r := range fetches.RecordsAll() {
			records = append(records, state.Record{Key: r.Key, Value: r.Value})
		}
	}
	return records
}
