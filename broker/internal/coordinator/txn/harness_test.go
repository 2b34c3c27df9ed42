package txn

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/machinetest"
	"weir/protocol"
)

// testConfig has Kafka's defaults.
func testConfig() *Config {
	return &Config{MaxTimeoutMs: 900_000, AbortCheckMs: 10_000, ExpirationMs: 7 * 24 * 3600 * 1000, ExpirationCheckMs: 3_600_000, Version: 2}
}

// testMetadata has the leaders of each topic's partitions, or -1 for none.
type testMetadata map[string][]int32

func (m testMetadata) Leader(topic string, partition int32) (int32, bool) {
	if leaders := m[topic]; partition >= 0 && int(partition) < len(leaders) {
		return leaders[partition], true
	}
	return -1, false
}

// with returns metadata in which the topic has these leaders. Without leaders, the topic is
// deleted.
func (m testMetadata) with(topic string, leaders ...int32) testMetadata {
	n := testMetadata{}
	for k, v := range m {
		n[k] = v
	}
	if n[topic] = leaders; len(leaders) == 0 {
		delete(n, topic)
	}
	return n
}

var defaultMetadata = testMetadata{"t": {1, 2, 1, 2}, "u": {2, 1}, offsetsTopic: {1, 1, 1}}

// harness runs a machine in virtual time, as the runtime does. It appends records to a log and
// replays them at once. After each operation it checks that the operation itself has not changed
// hard state. It also checks that new machines reach the same state from the log, both as it is and
// compacted. And a machine that loads any part of the log must be able to continue.
type harness struct {
	t       testing.TB
	m       *Machine
	cfg     *Config
	md      testMetadata
	epoch   int32
	now     int64
	log     machinetest.Log
	timers  machinetest.Timers
	replies []coordinator.Reply
	sends   []coordinator.Send // without a response
	sent    []coordinator.Send // of the last operation
	written []coordinator.Record
	nextID  int64 // next producer id to allocate
	block   int64
	manual  bool // the test allocates producer ids itself
	every   int  // number of operations between full checks; 0 for no checks
	ops     int
}

func newHarness(t testing.TB, cfg *Config) *harness {
	h := &harness{t: t, cfg: cfg, md: defaultMetadata, epoch: 1, now: 1_000_000, timers: machinetest.Timers{}, nextID: 1000, block: 1000, every: 1}
	h.m = New(cfg, h.md, h.epoch)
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
	h.written, h.sent = h.written[:0], nil
	e := op(h.m)
	if check {
		if after := hardState(h.m); after != before {
			h.t.Fatalf("the operation changed hard state:\n%s\nbefore:\n%s", after, before)
		}
	}
	from := len(h.log)
	h.apply(e)
	if check && len(h.log) > from {
		h.checkReplay()
		for n := from + 1; n <= len(h.log); n++ {
			h.checkGoesOn(h.log[:n])
		}
	}
	h.allocate()
}

func (h *harness) apply(e coordinator.Effects) {
	h.t.Helper()
	for _, r := range e.Records {
		at := coordinator.Position{Offset: int64(len(h.log)), ProducerID: -1}
		h.written = append(h.written, h.log.Append(h.t, h.m, at, r))
	}
	h.replies = append(h.replies, e.Replies...)
	h.sends = append(h.sends, e.Sends...)
	h.sent = append(h.sent, e.Sends...)
	h.timers.Set(e.Timers)
}

// allocate answers requests for producer ids, unless the test does so itself.
func (h *harness) allocate() {
	for i := 0; !h.manual && i < len(h.sends); i++ {
		if _, ok := h.sends[i].Request.(AllocateIDs); !ok {
			continue
		}
		h.sends = slices.Delete(h.sends, i, i+1)
		h.giveIDs(h.block)
		i = -1
	}
}

// giveIDs answers an AllocateIDs request. Requests that wait for it continue.
func (h *harness) giveIDs(n int64) {
	b := IDs{h.nextID, n}
	h.nextID += n
	written, sent := h.written, h.sent
	h.do(func(m *Machine) coordinator.Effects { return m.Answered(h.now, idsKey{}, b, nil) })
	h.written, h.sent = append(slices.Clone(written), h.written...), append(sent, h.sent...)
}

var errGone = errors.New("the broker is gone")

// answerMarkers answers the i-th waiting request. The function code returns the result for each
// partition. If it is nil, there is no response.
func (h *harness) answerMarkers(i int, code func(node int32, topic string, n int32, m *kmsg.WriteTxnMarkersRequestMarker) protocol.Code) {
	h.t.Helper()
	q := h.sends[i]
	h.sends = slices.Delete(h.sends, i, i+1)
	if code == nil {
		h.do(func(m *Machine) coordinator.Effects { return m.Answered(h.now, q.Key, nil, errGone) })
		return
	}
	resp := writeMarkers(q, code)
	h.do(func(m *Machine) coordinator.Effects { return m.Answered(h.now, q.Key, resp, nil) })
}

// writeMarkers acts as a broker. For NetworkException it leaves the partition out of the response.
func writeMarkers(q coordinator.Send, code func(node int32, topic string, n int32, m *kmsg.WriteTxnMarkersRequestMarker) protocol.Code) *kmsg.WriteTxnMarkersResponse {
	req := q.Request.(*kmsg.WriteTxnMarkersRequest)
	resp := req.ResponseKind().(*kmsg.WriteTxnMarkersResponse)
	for i := range req.Markers {
		m := &req.Markers[i]
		out := kmsg.WriteTxnMarkersResponseMarker{ProducerID: m.ProducerID}
		for _, t := range m.Topics {
			topic := kmsg.WriteTxnMarkersResponseMarkerTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				if c := code(q.Node, t.Topic, p, m); c != protocol.NetworkException {
					topic.Partitions = append(topic.Partitions, kmsg.WriteTxnMarkersResponseMarkerTopicPartition{Partition: p, ErrorCode: int16(c)})
				}
			}
			out.Topics = append(out.Topics, topic)
		}
		resp.Markers = append(resp.Markers, out)
	}
	return resp
}

func written(int32, string, int32, *kmsg.WriteTxnMarkersRequestMarker) protocol.Code {
	return protocol.None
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

// reload starts a new coordinator on the same log. Requests that were sent get no answer.
func (h *harness) reload() {
	h.t.Helper()
	h.epoch++
	h.m = h.replay(h.log)
	clear(h.timers)
	h.sends, h.written, h.sent = nil, nil, nil
	h.apply(h.m.Elected(h.now))
}

func (h *harness) replay(log machinetest.Log) *Machine {
	h.t.Helper()
	m := New(h.cfg, h.md, h.epoch)
	log.Replay(h.t, m)
	return m
}

func (h *harness) checkReplay() {
	h.t.Helper()
	h.log.CheckReplay(h.t, hardState(h.m), func(log machinetest.Log) string { return hardState(h.replay(log)) })
}

// checkGoesOn checks a coordinator that was killed after the last record of log: the next one
// completes the prepared transactions, and producers can go on.
func (h *harness) checkGoesOn(log machinetest.Log) {
	h.t.Helper()
	g := &harness{t: h.t, cfg: h.cfg, md: h.md, epoch: h.epoch + 1, now: h.now, log: slices.Clone(log), timers: machinetest.Timers{}, nextID: 1 << 40, block: 10}
	g.m = g.replay(g.log)
	before := map[string]value{}
	for id, t := range g.m.txns {
		before[id] = t.value
	}
	g.apply(g.m.Elected(g.now))
	g.settle()
	id, err := decodeKey(log[len(log)-1].Record.Key)
	if err != nil {
		h.t.Fatal(err)
	}
	for id, v := range before {
		if t := g.m.txns[id]; v.state.isPreparing() {
			want := v.completed(g.now)
			if got := t.value; describe(&got) != describe(&want) {
				h.t.Fatalf("after a kill %s must be %s, and is %s", id, describe(&want), describe(&got))
			}
		} else if got := t.value; describe(&got) != describe(&v) {
			h.t.Fatalf("a load changed %s: %s, was %s", id, describe(&got), describe(&v))
		}
	}
	g.useAgain(string(id), before[string(id)])
}

// settle lets all brokers answer until no transaction is prepared.
func (h *harness) settle() {
	h.t.Helper()
	for range 1000 {
		for len(h.sends) > 0 {
			h.answerMarkers(0, written)
		}
		k := coordinator.TimerKey{Kind: timerMarkers}
		if _, ok := h.timers[k]; !ok {
			return
		}
		h.now = max(h.now, h.timers[k])
		// In the end all partitions have a leader.
		for topic, leaders := range h.md {
			leaders = slices.Clone(leaders)
			for i := range leaders {
				leaders[i] = max(leaders[i], 1)
			}
			h.md = h.md.with(topic, leaders...)
		}
		h.do(func(m *Machine) coordinator.Effects { return m.MetadataChanged(h.now, h.md) })
		delete(h.timers, k)
		h.do(func(m *Machine) coordinator.Effects { return m.Expired(h.now, k) })
	}
	h.t.Fatal("the markers are sent again without end")
}

// useAgain lets a new producer take over a transactional id and commit a transaction.
func (h *harness) useAgain(id string, was value) {
	h.t.Helper()
	init := kmsg.NewPtrInitProducerIDRequest()
	init.Version, init.TransactionalID, init.TransactionTimeoutMillis = 5, &id, 1000
	h.replies = nil
	var p *kmsg.InitProducerIDResponse
	for range 3 { // the first one aborts the open transaction
		h.do(func(m *Machine) coordinator.Effects { return m.InitProducerID(h.now, 1, init) })
		h.settle()
		if p = h.replies[len(h.replies)-1].Response.(*kmsg.InitProducerIDResponse); p.ErrorCode == 0 {
			break
		}
	}
	if p.ErrorCode != 0 || p.ProducerID == was.producerID && was.timeoutMs != 0 && p.ProducerEpoch <= was.epoch || p.ProducerEpoch > lastEpoch {
		h.t.Fatalf("a new producer cannot take over %s from %s: %s, %d/%d", id, describe(&was), protocol.Code(p.ErrorCode), p.ProducerID, p.ProducerEpoch)
	}
	add := kmsg.NewPtrAddPartitionsToTxnRequest()
	add.Version, add.TransactionalID, add.ProducerID, add.ProducerEpoch = 3, id, p.ProducerID, p.ProducerEpoch
	add.Topics = []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t", Partitions: []int32{1}}}
	h.do(func(m *Machine) coordinator.Effects { return m.AddPartitionsToTxn(h.now, 2, add) })
	end := kmsg.NewPtrEndTxnRequest()
	end.Version, end.TransactionalID, end.ProducerID, end.ProducerEpoch, end.Commit = 5, id, p.ProducerID, p.ProducerEpoch, true
	h.do(func(m *Machine) coordinator.Effects { return m.EndTxn(h.now, 3, end) })
	h.settle()
	if t := h.m.txns[id]; t.state != completeCommit {
		h.t.Fatalf("a producer that takes over %s cannot commit: %s", id, describe(&t.value))
	}
}

// describe returns a value as text, for comparisons.
func describe(v *value) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s %d/%d", v.state, v.producerID, v.epoch)
	if v.previousID != v.producerID {
		fmt.Fprintf(&b, " prev=%d", v.previousID)
	}
	if v.nextID != -1 {
		fmt.Fprintf(&b, " next=%d", v.nextID)
	}
	fmt.Fprintf(&b, " timeout=%d start=%d updated=%d client=%d", v.timeoutMs, v.startedAt, v.updatedAt, v.clientVersion)
	for _, p := range v.partitions {
		fmt.Fprintf(&b, " %s/%d", p.topic, p.number)
	}
	return b.String()
}

// hardState describes the state that must survive a load.
func hardState(m *Machine) string {
	var b strings.Builder
	for _, id := range m.sortedIDs(func(*txn) bool { return true }) {
		fmt.Fprintf(&b, "%s %s\n", id, describe(&m.txns[id].value))
	}
	return b.String()
}
