package group

import (
	"fmt"
	"iter"
	"slices"
	"sort"
	"strings"
	"testing"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/machinetest"
	"weir/protocol"
)

// testConfig has Kafka's defaults.
func testConfig() *Config {
	return &Config{
		MinSessionMs: 6000, MaxSessionMs: 1800000, InitialRebalanceDelayMs: 3000, MaxSize: 1<<31 - 1,
		OffsetMetadataMaxBytes: 4096, OffsetsRetentionMs: 7 * 24 * 3600 * 1000, OffsetsRetentionCheckMs: 600000,
		ConsumerMaxSize: 1<<31 - 1, ConsumerAssignors: []string{"uniform", "range"}, ConsumerMigrationPolicy: "bidirectional", ConsumerRegexRefreshMs: 600000,
		ShareMaxSize: 200, ShareRetryMs: 30000, ShareAssignors: []string{"simple"},
		StreamsMaxSize: 1<<31 - 1,
		Group: func(string) GroupConfig {
			return GroupConfig{ConsumerSessionMs: 45000, ConsumerHeartbeatMs: 5000, ShareSessionMs: 45000, ShareHeartbeatMs: 5000, ShareAssignmentMs: 1000,
				Streams: StreamsConfig{SessionMs: 45000, HeartbeatMs: 5000, AssignmentMs: 1000, InitialDelayMs: 3000, TaskOffsetMs: 60000, RecoveryLag: 10000}}
		},
	}
}

// testMetadata is metadata that a script can change.
type testMetadata struct {
	version int64
	topics  map[string]testTopic
}

type testTopic struct {
	id    protocol.UUID
	parts int32
	racks map[int32][]string
}

func newTestMetadata() *testMetadata { return &testMetadata{topics: map[string]testTopic{}} }

// with returns metadata with one more topic. With no partitions, the topic is deleted.
func (m *testMetadata) with(name string, id byte, parts int32) *testMetadata {
	n := &testMetadata{version: m.version + 1, topics: map[string]testTopic{}}
	for k, v := range m.topics {
		n.topics[k] = v
	}
	if n.topics[name] = (testTopic{id: protocol.UUID{15: id}, parts: parts}); parts == 0 {
		delete(n.topics, name)
	}
	return n
}

func (m *testMetadata) Version() int64 { return m.version }

func (m *testMetadata) TopicID(name string) (protocol.UUID, bool) {
	t, ok := m.topics[name]
	return t.id, ok
}

func (m *testMetadata) TopicName(id protocol.UUID) (string, bool) {
	for name, t := range m.topics {
		if t.id == id {
			return name, true
		}
	}
	return "", false
}

func (m *testMetadata) Partitions(name string) int32 { return m.topics[name].parts }

func (m *testMetadata) Racks(name string, partition int32) []string {
	return m.topics[name].racks[partition]
}

func (m *testMetadata) Topics() iter.Seq[string] {
	var names []string
	for name := range m.topics {
		names = append(names, name)
	}
	sort.Strings(names)
	return slices.Values(names)
}

// harness runs a machine in virtual time, as the runtime does. It appends records to a log and
// replays them at once, and keeps replies and timers. After each operation it checks that the
// operation itself has not changed hard state. It also checks that new machines reach the same
// state from the log, both as it is and compacted.
type harness struct {
	t       testing.TB
	m       *Machine
	cfg     *Config
	md      *testMetadata
	now     int64
	next    int64 // next offset
	log     machinetest.Log
	timers  machinetest.Timers
	replies []coordinator.Reply
	sends   []coordinator.Send
	written []coordinator.Record // of the last operation
	every   int                  // the checks run after this many operations; 0: never
	ops     int
	history testHistory
}

func newHarness(t testing.TB, cfg *Config) *harness {
	h := &harness{t: t, cfg: cfg, md: newTestMetadata(), now: 1_000_000, timers: machinetest.Timers{}, every: 1}
	cfg.History = &h.history
	h.m = New(cfg, h.md)
	h.apply(h.m.Elected(h.now))
	return h
}

// do runs one operation.
func (h *harness) do(op func(m *Machine) coordinator.Effects) {
	h.t.Helper()
	h.ops++
	check := h.every > 0 && h.ops%h.every == 0
	var before string
	if check {
		before = hardState(h.m)
	}
	if check {
		defer h.checkRebalances(h.epochs(), len(h.history.ended))
	}
	e := op(h.m)
	if check {
		if after := hardState(h.m); after != before {
			h.t.Fatalf("the operation changed hard state:\n%s\nbefore:\n%s", after, before)
		}
	}
	h.apply(e)
	if check {
		h.checkReplay()
		h.checkTypes()
	}
}

// ask runs one operation and returns its response.
func (h *harness) ask(op func(m *Machine) coordinator.Effects) any {
	h.t.Helper()
	h.replies = h.replies[:0]
	h.do(op)
	return h.replies[0].Response
}

// checkTypes fails if a group has two types.
func (h *harness) checkTypes() {
	h.t.Helper()
	for id, g := range h.m.groups {
		types := 0
		for _, is := range [4]bool{g.classic != nil, g.consumer != nil, g.share != nil, g.streams != nil} {
			if is {
				types++
			}
		}
		if types > 1 {
			h.t.Fatalf("group %s has %d types: %+v", id, types, g)
		}
	}
}

func (h *harness) apply(e coordinator.Effects) {
	h.t.Helper()
	h.written = h.written[:0]
	for _, r := range e.Records {
		at := coordinator.Position{Offset: h.next, ProducerID: -1}
		if e.Producer != nil {
			at.ProducerID, at.ProducerEpoch = e.Producer.ID, e.Producer.Epoch
		}
		h.next++
		h.written = append(h.written, h.log.Append(h.t, h.m, at, r))
	}
	h.replies = append(h.replies, e.Replies...)
	h.sends = append(h.sends, e.Sends...)
	h.timers.Set(e.Timers)
}

// marker ends a producer's transaction.
func (h *harness) marker(producer int64, commit bool) {
	e := machinetest.Entry{At: coordinator.Position{Offset: h.next, ProducerID: producer}, Marker: true, Commit: commit}
	h.next++
	h.log = append(h.log, e)
	h.m.ReplayMarker(e.At, commit)
	h.checkReplay()
}

// advance moves the clock and fires the timers.
func (h *harness) advance(ms int64, fired func(coordinator.TimerKey)) {
	h.t.Helper()
	h.timers.Advance(&h.now, h.now+ms, func(k coordinator.TimerKey) {
		h.do(func(m *Machine) coordinator.Effects { return m.Expired(h.now, k) })
		if fired != nil {
			fired(k)
		}
	})
}

// reload starts a new coordinator on the same log. The old one answers the requests that wait.
func (h *harness) reload() {
	h.t.Helper()
	h.replies = append(h.replies, h.m.Resigned(h.now)...)
	h.m = h.replay(h.log)
	h.sends = nil
	clear(h.timers)
	h.apply(h.m.Elected(h.now))
}

func (h *harness) replay(log machinetest.Log) *Machine {
	h.t.Helper()
	m := New(h.cfg, h.md)
	log.Replay(h.t, m)
	return m
}

func (h *harness) checkReplay() {
	h.t.Helper()
	h.log.CheckReplay(h.t, hardState(h.m), func(log machinetest.Log) string { return hardState(h.replay(log)) })
}

// hardState describes the state that must survive a load.
func hardState(m *Machine) string {
	var b strings.Builder
	for _, id := range m.groupIDs() {
		g := m.groups[id]
		if g.metadata == nil && g.consumer == nil && g.share == nil && g.streams == nil && g.offsets.empty() {
			continue // a group without records: a load does not bring it back
		}
		fmt.Fprintf(&b, "group %s %x", id, g.metadata)
		if g.consumer != nil {
			b.WriteString(hardConsumer(g.consumer))
		}
		if g.share != nil {
			b.WriteString(hardShare(g.share))
		}
		if g.streams != nil {
			b.WriteString(hardStreams(g.streams))
		}
		b.WriteByte('\n')
		for _, t := range g.offsets.topics {
			for _, c := range t.partitions {
				fmt.Fprintf(&b, "  %s/%d %+v\n", t.name.name, c.partition, c)
			}
		}
		for _, k := range g.offsets.openKeys() {
			fmt.Fprintf(&b, "  open %v %v\n", k, g.offsets.open[k])
		}
	}
	var producers []int64
	for p := range m.pending {
		producers = append(producers, p)
	}
	slices.Sort(producers)
	for _, p := range producers {
		for _, k := range sortedPending(m.pending[p]) {
			fmt.Fprintf(&b, "pending %d %v %+v\n", p, k, m.pending[p][k])
		}
	}
	return b.String()
}
