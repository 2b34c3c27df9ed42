package brokertest_test

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net/http"
	"reflect"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/broker/control"
	"weir/internal/testkit/testwait"
)

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want an error with %q", err, want)
	}
}

// wantTimeout runs a wait that cannot succeed. On a busy machine it may time out before it has seen
// the expected state, so it is repeated.
func wantTimeout(t *testing.T, want string, wait func(context.Context) (*control.Group, error)) {
	t.Helper()
	testwait.Condition(t, "a wait reports "+want, func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		g, err := wait(ctx)
		if err == nil {
			t.Fatalf("the wait has ended: %v", g)
		}
		return strings.Contains(err.Error(), want)
	})
}

func keysOf(records []brokertest.Record) (keys string) {
	for _, r := range records {
		keys += string(r.Key)
	}
	return keys
}

func TestRecords(t *testing.T) {
	t.Parallel()
	c := brokertest.Control(t, brokertest.Start(t,
		brokertest.Set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer")))
	c.CreateTopic(brokertest.Topic{Name: "orders", Partitions: 7})
	headers := []brokertest.Header{{Key: "a", Value: []byte{0xff}}, {Key: "a"}}
	large := make([]byte, 500_000)
	c.Produce("orders", brokertest.NewRecord{Key: []byte{}, Headers: headers, Timestamp: new(int64(5)), Partition: new(int32(2))},
		brokertest.NewRecord{Value: large, Timestamp: new(int64(6)), Partition: new(int32(2))})
	want := []brokertest.Record{
		{Topic: "orders", Partition: 2, Timestamp: 5, Key: []byte{}, Headers: headers},
		{Topic: "orders", Partition: 2, Offset: 1, Timestamp: 6, Value: large, Headers: []brokertest.Header{}},
	}
	if got := c.Records("orders"); !reflect.DeepEqual(got, want) {
		t.Errorf("got %.300s", fmt.Sprint(got))
	}
	key := []byte("17")
	for by, want := range map[control.Partitioner]int{
		control.Murmur2: kgo.StickyKeyPartitioner(nil).ForTopic("").Partition(&kgo.Record{Key: key}, 7),
		control.CRC32:   int(crc32.ChecksumIEEE(key) % 7),
	} {
		got, err := c.API.Write(t.Context(), "orders", by, []brokertest.NewRecord{{Key: key}})
		if err != nil || int(got[0].Partition) != want {
			t.Errorf("%s: got %v, %v, want partition %d", by, got, err, want)
		}
	}
	noise := make([]byte, 2<<20) // gzip does not make it fit
	if _, err := rand.NewChaCha8([32]byte{}).Read(noise); err != nil {
		t.Fatal(err)
	}
	_, err := c.API.Write(t.Context(), "orders", "", []brokertest.NewRecord{
		{Partition: new(int32(0))}, {Partition: new(int32(1)), Value: noise},
	})
	wantError(t, err, "MESSAGE_TOO_LARGE")
	wantError(t, err, "1 of 2 records were already written")
	_, err = c.API.Read(t.Context(), brokertest.Query{Topic: "orders.dlq"})
	wantError(t, err, `topic "orders.dlq" does not exist`)
	if got := c.Read(brokertest.Query{Topic: "orders.dlq", MissingOK: true}); len(got) > 0 {
		t.Errorf("got %v", got)
	}
}

func TestCreateTopicThatAClientHasCreated(t *testing.T) {
	t.Parallel()
	c := brokertest.Control(t, brokertest.Start(t))
	c.Produce("empty")
	c.Produce("used", order("tea"))
	c.CreateTopic(brokertest.Topic{Name: "empty", Partitions: 3, Config: map[string]string{"cleanup.policy": "compact"}})
	_, err := c.API.Write(t.Context(), "empty", "", []brokertest.NewRecord{{Partition: new(int32(2))}})
	wantError(t, err, "INVALID_RECORD") // a compacted topic needs keys
	wantError(t, c.API.CreateTopic(t.Context(), brokertest.Topic{Name: "empty"}), "already exists")
	wantError(t, c.API.CreateTopic(t.Context(), brokertest.Topic{Name: "used"}), "already exists")
}

func TestClean(t *testing.T) {
	t.Parallel()
	c := brokertest.Control(t, brokertest.Start(t))
	keyed := func(key, value string, ms int64) brokertest.NewRecord {
		return brokertest.NewRecord{Key: []byte(key), Value: []byte(value), Timestamp: &ms}
	}
	now := time.Now().UnixMilli()
	c.CreateTopic(brokertest.Topic{Name: "state", Config: map[string]string{"cleanup.policy": "compact", "delete.retention.ms": "0"}})
	c.Produce("state", keyed("a", "1", now-9), keyed("b", "1", now-9), keyed("c", "1", now-9))
	c.Produce("state", keyed("a", "2", now-9))
	c.Produce("state", brokertest.NewRecord{Key: []byte("c"), Timestamp: new(now - 9)})
	c.Clean("state")
	if got := keysOf(c.Records("state")); got != "bac" {
		t.Errorf("after compaction: %s", got)
	}
	testwait.Condition(t, "the tombstone is removed", func() bool {
		c.Clean("state")
		return keysOf(c.Records("state")) == "ba"
	})

	c.Produce("events", keyed("a", "", 1))
	c.Clean("events")
	c.Produce("events", keyed("b", "", now))
	c.Clean("events")
	if got := keysOf(c.Records("events")); got != "b" {
		t.Errorf("after retention: %s", got)
	}
}

func TestTransactions(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t)
	c := brokertest.Control(t, b)
	c.CreateTopic(brokertest.Topic{Name: "orders"})
	producer := newClient(t, b.Addr(), kgo.TransactionalID("shop"), kgo.DefaultProduceTopic("orders"))
	for i := range 20 { // a read follows the commit immediately, before its markers are written
		transact(t, producer, "aborted", kgo.TryAbort)
		transact(t, producer, "tea", kgo.TryCommit)
		if got := c.Records("orders"); len(got) != i+1 || string(got[i].Value) != "tea" {
			t.Fatalf("after %d commits: %v", i+1, got)
		}
	}
	consumer := newConsumer(t, b.Addr(), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	for range 20 {
		if err := consumer.CommitRecords(t.Context(), receive(t, consumer, "tea")); err != nil {
			t.Fatal(err)
		}
	}
	if g := c.WaitCaughtUp("billing"); g.Partitions[0].Lag != 1 { // the last marker
		t.Errorf("got %v", g)
	}

	if err := producer.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	if err := producer.ProduceSync(t.Context(), kgo.StringRecord("open")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	wantTimeout(t, "a transaction is open", func(ctx context.Context) (*control.Group, error) {
		return c.API.WaitCaughtUp(ctx, "billing", 0)
	})
	wantError(t, c.API.Fence(t.Context(), "typo"), `no producer has the transactional id "typo"`)
	c.FenceProducer("shop")
	c.WaitCaughtUp("billing")
	if err := producer.EndTransaction(t.Context(), kgo.TryCommit); !errors.Is(err, kerr.ProducerFenced) {
		t.Errorf("the commit of the fenced producer returned %v", err)
	}
	if got := c.Records("orders"); len(got) != 20 {
		t.Errorf("the topic has %d records", len(got))
	}
}

// An assignment is not a position, and neither is the Fetch of another group with the same client id.
func TestWaitPositions(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t)
	c := brokertest.Control(t, b)
	wait := func(ctx context.Context) (*control.Group, error) { return c.API.WaitPositions(ctx, "billing", 1) }
	wantTimeout(t, `group "billing" does not exist`, wait)
	c.CreateTopic(brokertest.Topic{Name: "orders", Partitions: 2})
	atEnd := kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd())
	newConsumer(t, b.Addr(), atEnd, kgo.ConsumerGroup("audit"))
	c.WaitPositions("audit")

	slow := c.Inject(brokertest.Fault{Keys: []string{"ListOffsets"}, Delay: time.Hour})
	consumer := newConsumer(t, b.Addr(), atEnd)
	slow.Wait(1)
	wantTimeout(t, `only 1 of the 2 consumers with client id "kgo"`, wait)
	slow.Remove()
	c.WaitPositions("billing")
	c.Produce("orders", order("tea"))
	receive(t, consumer, "tea")
	wantTimeout(t, "orders-0: no committed offset, end 1, lag 1", func(ctx context.Context) (*control.Group, error) {
		return c.API.WaitCaughtUp(ctx, "billing", 0)
	})
}

func TestChangeGroups(t *testing.T) {
	t.Parallel()
	for kind, ctx := range map[string]context.Context{
		"classic":  context.Background(),
		"consumer": context.WithValue(context.Background(), "opt_in_kafka_next_gen_balancer_beta", true), //nolint:staticcheck // franz-go's key
	} {
		b := brokertest.Start(t, brokertest.Set("group.consumer.min.heartbeat.interval.ms", "50"),
			brokertest.Set("group.consumer.heartbeat.interval.ms", "50"),
			brokertest.Set("group.consumer.assignment.interval.ms", "0"))
		c := brokertest.Control(t, b)
		c.Produce("orders", order("tea"), order("coffee"))
		assigned := make(chan struct{}, 100)
		consumer := newConsumer(t, b.Addr(), kgo.WithContext(ctx), kgo.Balancers(kgo.RangeBalancer()),
			kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, added map[string][]int32) {
				if len(added) > 0 {
					assigned <- struct{}{}
				}
			}))
		receive(t, consumer, "tea")
		if err := consumer.CommitRecords(t.Context(), receive(t, consumer, "coffee")); err != nil {
			t.Fatal(err)
		}
		if g := c.WaitCaughtUp("billing"); g.Type != kind {
			t.Fatalf("got %v", g)
		}
		wantError(t, c.API.Evict(t.Context(), "billing", "typo"), `client id "kgo"`)
		wantError(t, c.API.Rewind(t.Context(), brokertest.Rewinding{Group: "billing", Offset: new(int64(3))}), "offsets 0 to 2")
		for _, change := range []func(){
			func() { c.Rebalance("billing") },
			func() { c.Evict("billing", "kgo") },
			func() { c.Rewind(brokertest.Rewinding{Group: "billing", Offset: new(int64(1))}) },
		} {
			for len(assigned) > 0 {
				<-assigned
			}
			change()
			testwait.Condition(t, "the member joins again", func() bool { return len(assigned) > 0 })
			c.WaitPositions("billing")
		}
		receive(t, consumer, "coffee")
	}
}

func TestControlOfACluster(t *testing.T) {
	t.Parallel()
	cluster := brokertest.StartCluster(t, 3)
	first, addresses := cluster.Broker(1), cluster.Addrs()
	c := brokertest.Control(t, cluster)
	c.CreateTopic(brokertest.Topic{Name: "orders", ReplicationFactor: 3})
	c.CreateTopic(brokertest.Topic{Name: "single", ReplicationFactor: 1})
	c.Produce("single", order("tea"))
	c.MoveLeader("single", 0, 3)
	c.MoveLeader("single", 0, 2)
	c.MoveLeader("orders", 0, 1)

	c.Crash(1)
	c.Produce("orders", order("tea"))
	_, err := c.API.MoveLeader(t.Context(), "orders", 0, new(int32(1)))
	wantError(t, err, "it is stopped")
	c.Stop(3)
	if got := c.Records("single"); len(got) != 1 { // only broker 2 runs
		t.Errorf("got %v", got)
	}
	c.Stop(2)
	_, err = c.API.Read(t.Context(), brokertest.Query{Topic: "orders"})
	wantError(t, err, "all brokers are stopped")
	c.Start(1)
	if got := c.API.Brokers(); got[0].State != control.Starting {
		t.Errorf("without a majority: %v", got)
	}
	c.Start(brokertest.AllBrokers)
	if got := c.Records("orders"); len(got) != 1 || !reflect.DeepEqual(cluster.Addrs(), addresses) {
		t.Errorf("after the restart: %v at %v, before at %v", got, cluster.Addrs(), addresses)
	}
	c.Stop(1)
	brokertest.Reset(t, first)
	if got := cluster.Addrs(); len(got) != 3 {
		t.Errorf("after a reset: %v", got)
	}
}

// Wait and Close of the first Broker stand for its successors.
func TestRestartOfASingleBroker(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, brokertest.Set("node.id", "5"))
	ended := make(chan error, 1)
	go func() { ended <- b.Wait() }()
	c := brokertest.Control(t, b)
	wantError(t, c.API.Stop(t.Context(), new(int32(1)), false), "its brokers are [5]")
	addr := b.Addr()
	c.Stop(5)
	brokertest.Reset(t, b)
	c.Produce("orders", order("tea"))
	if len(ended) > 0 || b.Addr() != addr {
		t.Fatalf("%d waits have ended; the broker is at %s, and was at %s", len(ended), b.Addr(), addr)
	}
	if err := errors.Join(b.Close(), <-ended); err != nil || b.CheckReady() == nil {
		t.Errorf("Close has not closed the restarted broker: %v", err)
	}
	wantError(t, c.API.Start(t.Context(), nil), "closed")
}

// A stop comes before or after a reset, and never makes it fail.
func TestStopDuringAReset(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t)
	c := brokertest.Control(t, b)
	for range 3 {
		c.Stop(brokertest.AllBrokers)
		var isReset atomic.Bool
		stopped := make(chan error, 1)
		go func() {
			for c.API.Brokers()[0].State == control.Stopped && !isReset.Load() {
				runtime.Gosched()
			}
			stopped <- c.API.Stop(t.Context(), nil, true)
		}()
		err := b.Reset(t.Context())
		isReset.Store(true)
		if err = errors.Join(err, <-stopped); err != nil {
			t.Fatal(err)
		}
	}
}

func TestControlOverHTTP(t *testing.T) {
	t.Parallel()
	url := brokertest.Control(t, brokertest.Start(t)).URL()
	for _, x := range []struct {
		url, body, origin string
		status            int
		want              string
	}{
		{url + "x/brokers/list", "", "", 404, "not the control_url"},
		{url + "/brokers/stop", "", "http://127.0.0.1:1", 403, "cross-origin"},
		{url + "/nothing", "", "", 404, "/topics/create, "},
		{url + "/records/read", `{"topik": "t"}`, "", 400, "topik"},
		{url + "/records/read?timeout_ms=x", `{}`, "", 400, "timeout_ms"},
		{url + "/topics/create", `{"topic": "a b"}`, "", 409, "INVALID_TOPIC"},
		{url + "/topics/create", `{"topic": "t", "config": {"retention.ms": "-1"}}`, "", 200, "{}"},
		{url + "/records/write", `{"topic": "t", "records": [{"key": "17", "value_base64": "AAE=", "timestamp": 5,
			"headerList": [{"name": "h", "valueBase64": "/w=="}]}]}`, "", 200, `[{"partition":0,"offset":0}]`},
		{url + "/records/read", `{"topic": "t"}`, "", 200,
			`"timestamp":5,"key_base64":"MTc=","value_base64":"AAE=","headers":[{"key":"h","value_base64":"/w=="}]`},
		{url + "/records/read?timeout_ms=20", `{"topic": "t", "count": 2}`, "", 504, "timed out reading"},
		{url + "/topics/clean", `{"topic": "t"}`, "", 200, "{}"},
		{url + "/groups/wait", `{"group": "g", "until": "x"}`, "", 400, "positions or caught_up"},
		{url + "/groups/describe", `{"group": "g"}`, "", 404, "does not exist"},
		{url + "/faults/add", `{"delay": "5"}`, "", 400, "200ms"},
		{url + "/faults/add", `{"keys": ["Fetch"], "delay": "5ms", "broker": 1}`, "", 200, `"id":1,"hits":0`},
		{url + "/faults/list", "", "", 200, "broker=1 delay=5ms"},
		{url + "/faults/remove", `{"id": 1}`, "", 200, `"hits":0`},
		{url + "/faults/get", `{"id": 2}`, "", 404, "fault 2 does not exist"},
		{url + "/leaders/move", `{"topic": "t"}`, "", 409, "no other broker"},
		{url + "/brokers/restart", `{"crash": true}`, "", 200, `"state":"running"`},
	} {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, x.url, strings.NewReader(x.body))
		if err != nil {
			t.Fatal(err)
		}
		if x.origin != "" {
			req.Header.Set("Origin", x.origin)
		}
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || resp.StatusCode != x.status || !strings.Contains(string(got), x.want) {
			t.Errorf("%s %s: status %d, %s, %v", x.url, x.body, resp.StatusCode, got, err)
		}
	}
}
