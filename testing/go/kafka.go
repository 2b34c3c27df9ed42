package weirtest

import (
	"encoding/json"
	"fmt"
	"os"
	"sync/atomic"
	"testing"
	"time"
)

// Kafka is a broker as one test uses it. An error fails the test and ends its goroutine, so call the
// methods on that goroutine. [Broker.Call] returns errors instead.
type Kafka struct {
	*Broker
	Timeout time.Duration // of each operation; 30 seconds by default

	t        testing.TB
	logStart int // the position in the log at which the test has begun
	isShown  atomic.Bool
}

// Start starts a broker, and stops it when the test ends.
func Start(t testing.TB, o Options) *Kafka {
	t.Helper()
	b, err := Launch(o)
	if err != nil {
		t.Fatalf("weirtest: %v", err)
	}
	t.Cleanup(func() {
		if err := b.Close(); err != nil {
			t.Errorf("weirtest: the broker has failed: %v\n%s", err, b.Log())
		}
	})
	return b.use(t, 0)
}

// Use gives a test a shared broker, without a reset. If the test fails, its output has the broker's log
// and summary.
func (b *Broker) Use(t testing.TB) *Kafka {
	_, position := b.log.since(0)
	return b.use(t, position)
}

func (b *Broker) use(t testing.TB, position int) *Kafka {
	k := &Kafka{Broker: b, Timeout: 30 * time.Second, t: t, logStart: position}
	t.Cleanup(transport.CloseIdleConnections)
	t.Cleanup(k.showFailure)
	return k
}

// Fields are the fields of a request to the control API.
type Fields map[string]any

// Do is [Broker.Call], for the operations and fields that have no method.
func (k *Kafka) Do(operation string, fields, result any) {
	k.t.Helper()
	if err := k.Call(operation, k.Timeout, fields, result); err != nil {
		k.t.Fatalf("weirtest: %v", err)
	}
}

// Reset removes all topics, records and faults, starts stopped brokers, and restores the fixtures.
func (k *Kafka) Reset() {
	k.t.Helper()
	k.reset("")
}

// ResetAllMembers is Reset, and also removes the group members that are still connected.
func (k *Kafka) ResetAllMembers() {
	k.t.Helper()
	k.reset("?members=all")
}

// reset shows the summary of a failed test first, because it removes the evidence.
func (k *Kafka) reset(query string) {
	k.t.Helper()
	if k.ResetURL == "" {
		k.t.Fatal("weirtest: this broker cannot be reset: it has no reset_url")
	}
	k.showFailure()
	if err := post(k.ResetURL+query, time.Minute, nil, nil); err != nil {
		k.t.Fatalf("weirtest: cannot reset the broker: %v", err)
	}
}

// Topic is a topic to create. Zero values stand for the broker's defaults.
type Topic struct {
	Name              string            `json:"topic"`
	Partitions        int32             `json:"partitions"`
	ReplicationFactor int16             `json:"replication_factor"`
	Config            map[string]string `json:"config"`
}

// CreateTopic creates a topic.
func (k *Kafka) CreateTopic(topic Topic) {
	k.t.Helper()
	k.Do("topics/create", topic, nil)
}

// Header is a header of a record.
type Header struct {
	Key   string
	Value []byte `json:"value_base64"`
}

// NewRecord is a record to write. By default, its key chooses the partition as in franz-go and Java.
type NewRecord struct {
	Key, Value []byte
	Headers    []Header
	Partition  *int32
	Timestamp  *int64 // in milliseconds since 1970

	// ReadableValue replaces Value, and is encoded from its JSON with the topic's schema. So is
	// ReadableKey, if the topic has a schema for keys.
	ReadableKey, ReadableValue any
}

// Written is the position of a record.
type Written struct {
	Partition int32
	Offset    int64
}

// Produce writes records in one request, and returns their positions in the same order. Plain text for a topic
// with a schema logs a warning.
func (k *Kafka) Produce(topic string, records ...NewRecord) []Written {
	k.t.Helper()
	if len(records) == 0 {
		return nil
	}
	var all []Fields
	request := Fields{"topic": topic}
	for _, r := range records {
		headers := []Fields{}
		for _, h := range r.Headers {
			headers = append(headers, Fields{"name": h.Key, "valueBase64": h.Value})
		}
		record := Fields{"key_base64": r.Key, "value_base64": r.Value, "headerList": headers,
			"partition": r.Partition, "timestamp": r.Timestamp}
		for name, data := range (Fields{"key": r.ReadableKey, "value": r.ReadableValue}) {
			if data != nil {
				record[name], request["form"] = data, "readable"
				delete(record, name+"_base64")
			}
		}
		all = append(all, record)
	}
	request["records"] = all
	var result struct {
		Records  []Written
		Warnings []string
	}
	k.Do("records/write", request, &result)
	for _, text := range result.Warnings {
		k.t.Logf("weirtest: warning: %s", text)
	}
	return result.Records
}

// Record is a record that was read.
type Record struct {
	Partition int32
	Offset    int64
	Timestamp int64  // in milliseconds since 1970
	Key       []byte `json:"key_base64"`
	Value     []byte `json:"value_base64"`
	Headers   []Header

	// With Query.Form, the JSON of a key or value that has a schema. Otherwise they are nil.
	ReadableKey   json.RawMessage `json:"key"`
	ReadableValue json.RawMessage `json:"value"`
}

// Query selects the records to read.
type Query struct {
	Topic       string `json:"topic"`
	Partition   *int32 `json:"partition"`   // nil for all
	Count       int    `json:"count"`       // wait until there are so many records
	Uncommitted bool   `json:"uncommitted"` // include aborted and open transactions
	MissingOK   bool   `json:"missing_ok"`  // a topic that does not exist has no records

	Form string `json:"form,omitempty"` // "readable" decodes keys and values with their schemas
}

// Records returns the committed records of a topic, by partition and offset.
func (k *Kafka) Records(topic string) []Record {
	k.t.Helper()
	return k.Read(Query{Topic: topic})
}

// Read is Records with options.
func (k *Kafka) Read(q Query) []Record {
	k.t.Helper()
	var result struct{ Records []Record }
	k.Do("records/read", q, &result)
	return result.Records
}

// Clean runs retention and compaction on a topic now.
func (k *Kafka) Clean(topic string) {
	k.t.Helper()
	k.Do("topics/clean", Fields{"topic": topic}, nil)
}

type waitRequest struct {
	Group  string   `json:"group"`
	Until  string   `json:"until"`
	Topics []string `json:"topics,omitempty"`
}

// WaitPositions waits until a group will receive all later records of its topics, or of the given ones.
func (k *Kafka) WaitPositions(group string, topics ...string) {
	k.t.Helper()
	k.Do("groups/wait", waitRequest{group, "positions", topics}, nil)
}

var hasShownHint atomic.Bool

// WaitCaughtUp waits until a group has committed all records of its topics, or of the given ones.
func (k *Kafka) WaitCaughtUp(group string, topics ...string) {
	k.t.Helper()
	var result struct{ Hint string }
	k.Do("groups/wait", waitRequest{group, "caught_up", topics}, &result)
	if result.Hint != "" && !hasShownHint.Swap(true) {
		// go test hides the log of a test that passes.
		fmt.Fprintf(os.Stderr, "weirtest: %s: %s\n", k.t.Name(), result.Hint)
	}
}

// Rebalance makes the members of a group join again.
func (k *Kafka) Rebalance(group string) {
	k.t.Helper()
	k.Do("groups/rebalance", Fields{"group": group}, nil)
}

// Evict removes the members with a member id, instance id or client id, or all members for "".
func (k *Kafka) Evict(group, member string) {
	k.t.Helper()
	k.Do("groups/evict", Fields{"group": group, "member": member}, nil)
}

// Rewind moves a group's offsets to the beginning, so that its records are delivered again.
func (k *Kafka) Rewind(group string) {
	k.t.Helper()
	k.Do("groups/rewind", Fields{"group": group}, nil)
}

// AllBrokers can be given instead of a node id.
const AllBrokers int32 = -1

func oneOrAll(broker int32) *int32 {
	if broker == AllBrokers {
		return nil
	}
	return &broker
}

// StopBroker stops a broker, or [AllBrokers].
func (k *Kafka) StopBroker(broker int32) {
	k.t.Helper()
	k.Do("brokers/stop", Fields{"broker": oneOrAll(broker)}, nil)
}

// CrashBroker is StopBroker without a controlled shutdown.
func (k *Kafka) CrashBroker(broker int32) {
	k.t.Helper()
	k.Do("brokers/stop", Fields{"broker": oneOrAll(broker), "crash": true}, nil)
}

// StartBroker starts a stopped broker, or [AllBrokers], with the same ports and data.
func (k *Kafka) StartBroker(broker int32) {
	k.t.Helper()
	k.Do("brokers/start", Fields{"broker": oneOrAll(broker)}, nil)
}

// MoveLeader makes a broker the leader of a partition.
func (k *Kafka) MoveLeader(topic string, partition, broker int32) {
	k.t.Helper()
	k.Do("leaders/move", Fields{"topic": topic, "partition": partition, "broker": broker}, nil)
}

// FenceProducer fences a transactional producer, and aborts its open transaction.
func (k *Kafka) FenceProducer(transactionalID string) {
	k.t.Helper()
	k.Do("producers/fence", Fields{"transactional_id": transactionalID}, nil)
}

// Finding is a problem of a client that the broker has detected.
type Finding struct{ Name, Severity, Group, Topic, TransactionalID, Evidence, Fix string }

// Findings returns the current findings. If some may be missing, it logs why.
func (k *Kafka) Findings() []Finding {
	k.t.Helper()
	var result struct {
		Findings []Finding
		Gaps     []string
	}
	k.Do("findings/list", nil, &result)
	for _, gap := range result.Gaps {
		k.t.Logf("weirtest: findings may be missing from %s", gap)
	}
	return result.Findings
}
