package brokertest

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/fault"
	"weir/internal/testkit/testwait"
	"weir/protocol"
	batch "weir/protocol/record"
)

func values(records []Record) (all []string) {
	for _, r := range records {
		all = append(all, fmt.Sprintf("%d:%s", r.Partition, r.Value))
	}
	return all
}

func wantValues(t *testing.T, records []Record, want ...string) {
	t.Helper()
	if got := values(records); !slices.Equal(got, want) {
		t.Fatalf("got the records %q, want %q", got, want)
	}
}

// produceToBoth writes a value to the partitions 0 and 1 of orders.
func produceToBoth(value string, acks int16) *kmsg.ProduceRequest {
	var b batch.Builder
	b.Add(1, nil, []byte(value))
	return &kmsg.ProduceRequest{Version: 9, Acks: acks, TimeoutMillis: 60_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic:      "orders",
		Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Bytes()}, {Partition: 1, Records: b.Bytes()}},
	}}}
}

func TestProduceFaults(t *testing.T) {
	t.Parallel()
	b := Start(t)
	c := Control(t, b)
	c.CreateTopic(Topic{Name: "orders", Partitions: 2})
	conn := dialPlain(t, b)
	inject := func(f Fault) {
		f.Keys, f.Topic, f.Partition = []string{"Produce"}, "orders", new(int32(1))
		c.Inject(f)
	}
	produce := func(value string, want protocol.Code) {
		t.Helper()
		topics := conn.call(produceToBoth(value, -1)).(*kmsg.ProduceResponse).Topics
		if len(topics) != 1 || len(topics[0].Partitions) != 2 {
			t.Fatalf("the response has %+v", topics)
		}
		for _, p := range topics[0].Partitions {
			if got := protocol.Code(p.ErrorCode); got != []protocol.Code{protocol.None, want}[p.Partition] {
				t.Errorf("%s: partition %d got %v", value, p.Partition, got)
			}
		}
	}
	inject(Fault{Error: "NOT_ENOUGH_REPLICAS", Times: 2})
	c.Produce("orders", NewRecord{Value: []byte("own"), Partition: new(int32(1))})
	produce("a", protocol.NotEnoughReplicas)
	produce("b", protocol.NotEnoughReplicas)
	inject(Fault{Error: "NOT_ENOUGH_REPLICAS_AFTER_APPEND"})
	produce("c", protocol.NotEnoughReplicasAfterAppend)
	produce("d", protocol.None)
	wantValues(t, c.Records("orders"), "0:a", "0:b", "0:c", "0:d", "1:own", "1:c", "1:d")

	for _, x := range []struct {
		fault Fault
		acks  int16
		want  []string
	}{
		{Fault{Disconnect: true}, -1, nil},
		{Fault{LoseResponse: true}, -1, []string{"0:x", "1:x"}},
		{Fault{Error: "MESSAGE_TOO_LARGE"}, 0, []string{"0:x"}},
	} {
		Reset(t, b)
		c.CreateTopic(Topic{Name: "orders", Partitions: 2})
		inject(x.fault)
		conn = dialPlain(t, b)
		conn.send(produceToBoth("x", x.acks))
		if rest, err := io.ReadAll(conn); err != nil || len(rest) > 0 {
			t.Errorf("%v: the connection ended with %q, %v", &x.fault, rest, err)
		}
		wantValues(t, c.Records("orders"), x.want...)
	}
}

// A delayed request is not overtaken. A removal ends its delay, and a reset closes its connection.
func TestDelay(t *testing.T) {
	t.Parallel()
	b := Start(t)
	c := Control(t, b)
	c.CreateTopic(Topic{Name: "orders", Partitions: 2})
	conn := dialPlain(t, b)
	delay := c.Inject(Fault{Topic: "orders", Delay: time.Hour})
	conn.send(produceToBoth("a", 0))
	conn.send(produceToBoth("b", 0))
	delay.Wait(1)
	wantValues(t, c.Records("orders"))
	delay.Remove()
	wantValues(t, c.Read(Query{Topic: "orders", Count: 4}), "0:a", "0:b", "1:a", "1:b")

	delay = c.Inject(Fault{Topic: "orders", Delay: time.Hour, After: true, Times: fault.Always})
	conn.send(produceToBoth("c", 0))
	delay.Wait(1)
	if got := c.Records("orders"); len(got) != 6 {
		t.Errorf("the work is not done before the delay: %q", values(got))
	}
	delay.Remove()
	conn.groups()

	delay = c.Inject(Fault{Topic: "orders", Delay: time.Hour})
	conn.send(produceToBoth("d", -1))
	delay.Wait(1)
	Reset(t, b)
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the previous test's request was not dropped: %v", err)
	}
	if left := c.API.Faults(); len(left) > 0 || delay.Hits() != 1 {
		t.Errorf("after a reset: %v, %d hits", left, delay.Hits())
	}
}

func TestRemovedFaultSparesAWaitingRequest(t *testing.T) {
	t.Parallel()
	b := Start(t)
	c := Control(t, b)
	c.CreateTopic(Topic{Name: "orders"})
	c.Inject(Fault{Keys: []string{"Fetch"}, Topic: "other", Disconnect: true}).Optional = true
	lost := c.Inject(Fault{Keys: []string{"Fetch"}, LoseResponse: true})
	lost.Optional = true
	p := kmsg.NewFetchRequestTopicPartition()
	p.PartitionMaxBytes = 1 << 20
	q := kmsg.NewPtrFetchRequest()
	q.Version, q.ReplicaID, q.MinBytes, q.MaxWaitMillis = 12, -1, 1, 600_000
	q.Topics = []kmsg.FetchRequestTopic{{Topic: "orders", Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	conn := dialPlain(t, b)
	conn.send(q)
	testwait.Condition(t, "the Fetch has passed the first fault", func() bool {
		return strings.HasSuffix(c.API.Faults()[0].Description, "did not match: 1")
	})
	lost.Remove()
	c.Produce("orders", NewRecord{})
	if conn.receive(q); lost.Hits() > 0 {
		t.Error("the fault has fired after its removal")
	}
}

func TestFetchFaultInASession(t *testing.T) {
	t.Parallel()
	b := Start(t)
	c := Control(t, b)
	Reset(t, b) // an injected error must not count as a sign of this reset
	c.CreateTopic(Topic{Name: "orders", Partitions: 2})
	c.Produce("orders", NewRecord{}, NewRecord{Partition: new(int32(1))})
	conn := dialPlain(t, b)
	q := kmsg.NewPtrFetchRequest()
	q.Version, q.ReplicaID, q.SessionEpoch, q.MinBytes = 12, -1, 0, 1
	q.Topics = []kmsg.FetchRequestTopic{{Topic: "orders"}}
	for i := range int32(2) {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = i, 1, 1<<20
		q.Topics[0].Partitions = append(q.Topics[0].Partitions, p)
	}
	q.SessionID = conn.call(q).(*kmsg.FetchResponse).SessionID
	q.Topics, q.MaxWaitMillis = nil, 600_000
	fetch := func(want ...string) {
		t.Helper()
		q.SessionEpoch++
		resp := conn.call(q).(*kmsg.FetchResponse)
		got := []string{protocol.Code(resp.ErrorCode).String()}
		for _, topic := range resp.Topics {
			for _, p := range topic.Partitions {
				got = append(got, fmt.Sprint(p.Partition, " ", protocol.Code(p.ErrorCode), " ", len(p.RecordBatches) > 0))
			}
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
	}

	// A Fetch that waits while a fault is added gets no later record.
	begun := c.Inject(Fault{Keys: []string{"Fetch"}, Delay: time.Nanosecond})
	q.SessionEpoch++
	conn.send(q)
	begun.Wait(1)
	c.Inject(Fault{Keys: []string{"Fetch"}, Topic: "orders", Partition: new(int32(1)), Error: "NOT_LEADER_OR_FOLLOWER"})
	c.Produce("orders", NewRecord{}, NewRecord{Partition: new(int32(1))})
	for _, topic := range conn.receive(q).(*kmsg.FetchResponse).Topics {
		for _, p := range topic.Partitions {
			if len(p.RecordBatches) > 0 {
				t.Errorf("partition %d has records", p.Partition)
			}
		}
	}
	fetch("0 NONE true", "1 NOT_LEADER_OR_FOLLOWER false", "NONE")
	fetch("0 NONE true", "1 NONE true", "NONE")
	c.Inject(Fault{Keys: []string{"Fetch"}, Error: "INVALID_FETCH_SESSION_EPOCH"})
	fetch("INVALID_FETCH_SESSION_EPOCH")
}

func TestFaultPrecedesLaterRecords(t *testing.T) {
	t.Parallel()
	b := Start(t)
	c, conn, q := Control(t, b), dialPlain(t, b), idleFetch(time.Minute, 1)
	c.CreateTopic(Topic{Name: "a"})
	held := c.Inject(Fault{Keys: []string{"Fetch"}, Delay: time.Hour})
	conn.send(q)
	held.Wait(1)
	c.Inject(Fault{Keys: []string{"Fetch"}, Disconnect: true}).Optional = true
	c.Produce("a", NewRecord{})
	held.Remove()
	if p := conn.receive(q).(*kmsg.FetchResponse).Topics[0].Partitions[0]; len(p.RecordBatches) > 0 {
		t.Error("a Fetch that began before the fault has got a record from after it")
	}
}

func TestMetadataFault(t *testing.T) {
	t.Parallel()
	b := Start(t)
	c := Control(t, b)
	c.CreateTopic(Topic{Name: "orders"})
	c.CreateTopic(Topic{Name: "other"})
	c.Inject(Fault{Keys: []string{"Metadata"}, Topic: "orders", Error: "LEADER_NOT_AVAILABLE"})
	conn := dialPlain(t, b)
	conn.call(&kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{}})
	resp := conn.call(&kmsg.MetadataRequest{Version: 9}).(*kmsg.MetadataResponse)
	if len(resp.Brokers) != 1 || len(resp.Topics) != 2 {
		t.Fatalf("got %+v", resp)
	}
	for _, topic := range resp.Topics {
		if failed := topic.ErrorCode == int16(protocol.LeaderNotAvailable); failed != (*topic.Topic == "orders") {
			t.Errorf("topic %s has the error %d", *topic.Topic, topic.ErrorCode)
		}
	}
}

// cleanups is a test that collects its cleanups and errors.
type cleanups struct {
	testing.TB
	run    []func()
	errors []string
}

func (c *cleanups) Cleanup(f func()) { c.run = append(c.run, f) }
func (c *cleanups) Errorf(format string, args ...any) {
	c.errors = append(c.errors, fmt.Sprintf(format, args...))
}

func TestUnfiredFaultFailsTheTest(t *testing.T) {
	t.Parallel()
	b := Start(t)
	test := &cleanups{TB: t}
	c := Control(test, b)
	c.Inject(Fault{Keys: []string{"Produce"}, Topic: "typo", Disconnect: true})
	c.Inject(Fault{Keys: []string{"Heartbeat"}, Disconnect: true}).Optional = true
	dialPlain(t, b).call(produceToBoth("a", 1))
	for _, f := range test.run {
		f()
	}
	if len(test.errors) != 1 || !strings.Contains(test.errors[0], `topic="typo" disconnect): hits: 0, requests of this type that did not match: 1`) {
		t.Errorf("the test got the errors %q", test.errors)
	}
}

func TestCountInAFetchSession(t *testing.T) {
	t.Parallel()
	b := Start(t)
	c, conn := Control(t, b), dialPlain(t, b)
	c.CreateTopic(Topic{Name: "orders", Partitions: 2})
	all := c.Inject(Fault{Keys: []string{"Fetch"}, Count: true})
	orders := c.Inject(Fault{Keys: []string{"Fetch"}, Topic: "orders", Count: true})
	q := kmsg.NewPtrFetchRequest()
	q.Version, q.ReplicaID, q.SessionEpoch, q.MinBytes = 12, -1, 0, 1
	q.Topics = []kmsg.FetchRequestTopic{{Topic: "orders"}}
	for i := range int32(2) {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.PartitionMaxBytes = i, 1<<20
		q.Topics[0].Partitions = append(q.Topics[0].Partitions, p)
	}
	q.SessionID = conn.call(q).(*kmsg.FetchResponse).SessionID
	q.Topics, q.MaxWaitMillis, q.SessionEpoch = nil, 600_000, 1
	conn.send(q)
	orders.Wait(2)
	late := c.Inject(Fault{Keys: []string{"Fetch"}, Topic: "orders", Count: true})
	c.Produce("orders", NewRecord{})
	got := conn.receive(q).(*kmsg.FetchResponse).Topics
	if len(got) != 1 || len(got[0].Partitions) != 1 || len(got[0].Partitions[0].RecordBatches) == 0 {
		t.Errorf("the waiting Fetch got %v, want only the partition with the record", got)
	}
	conn.call(q) // rejected, because it repeats the epoch
	if all.Hits() != 3 || orders.Hits() != 2 || late.Hits() != 0 {
		t.Errorf("got %v, want 3, 2 and 0 hits", c.API.Faults())
	}
}
