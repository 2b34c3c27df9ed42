package test

import (
	"encoding/json"
	"fmt"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	weirtest "weir/testing/go"
)

var shared *weirtest.Broker

func TestMain(m *testing.M) {
	var err error
	if shared, err = weirtest.Launch(weirtest.Options{}); err != nil {
		log.Fatal(err)
	}
	defer shared.Close()
	m.Run()
}

func use(t testing.TB) *weirtest.Kafka {
	kafka := shared.Use(t)
	kafka.ResetAllMembers()
	kafka.CreateTopic(weirtest.Topic{Name: "orders"})
	return kafka
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantText(t *testing.T, got any, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(fmt.Sprint(got), part) {
			t.Errorf("got %v, want %q", got, part)
		}
	}
}

func newClient(t *testing.T, b *weirtest.Broker, opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(b.Addrs()...), kgo.DefaultProduceTopic("orders"),
		kgo.MetadataMinAge(10*time.Millisecond), kgo.HeartbeatInterval(100*time.Millisecond))...)
	must(t, err)
	t.Cleanup(client.Close)
	return client
}

// recorder is a test whose failure is expected.
type recorder struct {
	testing.TB
	output   string
	failed   bool
	cleanups []func()
}

func (r *recorder) Failed() bool              { return r.failed }
func (r *recorder) Cleanup(f func())          { r.cleanups = append(r.cleanups, f) }
func (r *recorder) Logf(f string, a ...any)   { r.output += fmt.Sprintf(f, a...) + "\n" }
func (r *recorder) Errorf(f string, a ...any) { r.Logf(f, a...); r.failed = true }
func (r *recorder) Fatalf(f string, a ...any) { r.Errorf(f, a...); runtime.Goexit() }

func outputOf(t *testing.T, test func(testing.TB)) string {
	r, done := &recorder{TB: t}, make(chan struct{})
	go func() {
		defer close(done)
		test(r)
	}()
	<-done
	for _, cleanup := range slices.Backward(r.cleanups) {
		cleanup()
	}
	return r.output
}

func TestRecords(t *testing.T) {
	kafka := use(t)
	headers := []weirtest.Header{{Key: "id", Value: []byte{0xff}}, {Key: "none"}}
	kafka.Produce("orders", weirtest.NewRecord{Key: []byte{}, Headers: headers, Timestamp: new(int64(5))})
	want := []weirtest.Record{{Key: []byte{}, Headers: headers, Timestamp: 5}}
	if got := kafka.Records("orders"); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	kafka.Clean("orders")
	wantText(t, len(kafka.Records("orders")), "0")
	wantText(t, kafka.Produce("orders", weirtest.NewRecord{}), "[{0 1}]")
	kafka.Reset()
	wantText(t, len(kafka.Read(weirtest.Query{Topic: "orders", MissingOK: true})), "0")
}

func TestSkipAndCount(t *testing.T) {
	kafka := use(t)
	kafka.Inject(weirtest.Fault{Keys: []string{"EndTxn"}, Count: true}).Remove()
	requests := kafka.Inject(weirtest.Fault{Keys: []string{"Produce"}, Count: true})
	fault := kafka.Inject(weirtest.Fault{Keys: []string{"Produce"}, Skip: 1, LoseResponse: true, Delay: time.Microsecond})
	producer := newClient(t, shared)
	for _, hits := range []string{"[1 0]", "[3 1]"} {
		must(t, producer.ProduceSync(t.Context(), kgo.StringRecord("tea")).FirstErr())
		wantText(t, []int{requests.Hits(), fault.Hits()}, hits)
	}
}

func TestGroup(t *testing.T) {
	kafka := use(t)
	consumer := newClient(t, shared, kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"))
	kafka.WaitPositions("billing")
	kafka.Produce("orders", weirtest.NewRecord{})
	must(t, consumer.CommitRecords(t.Context(), consumer.PollFetches(t.Context()).Records()...))
	kafka.WaitCaughtUp("billing")
	wantText(t, outputOf(t, func(t testing.TB) {
		impatient := shared.Use(t)
		impatient.Timeout = 200 * time.Millisecond
		impatient.WaitCaughtUp("billing", "typo")
	}), "timed out")
	kafka.Rebalance("billing")
	kafka.Evict("billing", "kgo")
	kafka.Rewind("billing")
}

func TestFailureShowsFindings(t *testing.T) {
	wantText(t, outputOf(t, func(failing testing.TB) {
		kafka := use(failing)
		kafka.Produce("orders", weirtest.NewRecord{})
		newClient(t, shared, kgo.ConsumerGroup("late"), kgo.ConsumeTopics("orders"),
			kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))
		kafka.WaitPositions("late")
		wantText(t, kafka.Findings(), "starts-at-end")
		kafka.Inject(weirtest.Fault{Keys: []string{"EndTxn"}, Disconnect: true})
	}), "never fired", "log of the Kafka broker", "summary of the Kafka broker", "starts-at-end", "nothing-committed")
}

func TestFailureShowsOneSummary(t *testing.T) {
	output := outputOf(t, func(failing testing.TB) {
		kafka := weirtest.Start(failing, weirtest.Options{Args: []string{"--override", "typo=1"}})
		defer kafka.Reset()
		kafka.Produce("orders", weirtest.NewRecord{Value: []byte("tea")})
		failing.Fatalf("on purpose")
	})
	wantText(t, output, "value tea", "unknown config typo")
	if strings.Count(output, "Clients: none") != 1 || strings.Count(output, "level=INFO") != 1 {
		t.Errorf("want one summary, and no routine line but the address:\n%s", output)
	}
}

func TestSecureCluster(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	t.Setenv("KAFKA_NUM_PARTITIONS", "invalid")
	kafka := weirtest.Start(t, weirtest.Options{Nodes: 3, Secure: "sasl"})
	wantText(t, kafka.Log(), "does not get the variable KAFKA_NUM_PARTITIONS")
	kafka.CreateTopic(weirtest.Topic{Name: "orders", ReplicationFactor: 3})
	kafka.MoveLeader("orders", 0, 2)
	kafka.CrashBroker(2)
	kafka.StartBroker(weirtest.AllBrokers)
	auth := plain.Auth{User: kafka.Security.Username, Pass: kafka.Security.Password}
	producer := newClient(t, kafka.Broker, kgo.SASL(auth.AsMechanism()), kgo.TransactionalID("shop"))
	must(t, producer.BeginTransaction())
	kafka.FenceProducer("shop")
	producer.Close()
	kafka.StopBroker(3)
	must(t, kafka.Close())
	if left, _ := filepath.Glob(filepath.Join(dir, "weir-*")); len(left) > 0 {
		t.Errorf("the broker has left %v", left)
	}
}

func TestLaunchErrors(t *testing.T) {
	for want, options := range map[string]weirtest.Options{
		"WEIR_BINARY":     {Binary: filepath.Join(os.TempDir(), "absent", "weir")},
		"another program": {Binary: "echo"},
		"num.partitions":  {Settings: map[string]string{"num.partitions": "many"}},

		"did you mean num.partitions?": {Settings: map[string]string{"num.partitons": "3"}},
	} {
		_, err := weirtest.Launch(options)
		wantText(t, err, want)
	}
}

func TestTimingReachesTheBroker(t *testing.T) {
	t.Setenv("WEIR_TEST_TIMING", "slow")
	_, err := weirtest.Launch(weirtest.Options{})
	wantText(t, err, "test.timing", "slow")
	if strings.Contains(fmt.Sprint(err), "does not get the variable WEIR_TEST_TIMING") {
		t.Errorf("got %v", err)
	}
}

func TestBrokerGetsTheLastPorts(t *testing.T) {
	var ports []string
	for port := range 4001 {
		ports = append(ports, fmt.Sprint(port+1))
	}
	program := filepath.Join(t.TempDir(), "weir")
	script := fmt.Sprintf("#!/bin/sh\necho \"<$WEIR_USED_PORTS>\" >&2\necho '{\"bootstrap_servers\": \"[::1]:%s\"}'\n",
		strings.Join(ports, ",[::1]:"))
	must(t, os.WriteFile(program, []byte(script), 0o700))
	for i, inherit := range []bool{false, false, true} {
		b, err := weirtest.Launch(weirtest.Options{Binary: program, InheritEnv: inherit})
		must(t, err)
		must(t, b.Close())
		if i > 0 && !strings.Contains(b.Log(), "<"+strings.Join(ports[1:], ",")+">") {
			t.Errorf("with InheritEnv %v, the broker got %.100s, want the ports 2 to 4001", inherit, b.Log())
		}
	}
}

func TestProduceMany(t *testing.T) {
	kafka := use(t)
	kafka.CreateTopic(weirtest.Topic{Name: "drinks", Partitions: 2})
	first, second := weirtest.NewRecord{Partition: new(int32(0))}, weirtest.NewRecord{Partition: new(int32(1))}
	wantText(t, kafka.Produce("drinks", second, first, second), "[{1 0} {0 0} {1 1}]")
	wantText(t, kafka.Produce("drinks"), "[]")
}

func TestConnectionIsReusedUntilTheTestEnds(t *testing.T) {
	var connections, requests atomic.Int32
	closed := make(chan struct{}, 10)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		switch r.URL.Path {
		case "/rejected":
			http.Error(w, "no", http.StatusConflict)
		case "/lost":
			panic(http.ErrAbortHandler)
		default:
			fmt.Fprint(w, `{"records": []}`)
		}
	}))
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
		if state == http.StateClosed {
			closed <- struct{}{}
		}
	}
	server.Start()
	defer server.Close()

	t.Run("test", func(t *testing.T) {
		kafka := (&weirtest.Broker{ControlURL: server.URL}).Use(t)
		kafka.Clean("orders") // ignores the response
		wantText(t, kafka.Call("rejected", time.Minute, nil, nil), "409")
		kafka.Produce("orders", weirtest.NewRecord{}, weirtest.NewRecord{})
		wantText(t, kafka.Call("lost", time.Minute, nil, nil), "/lost")
		wantText(t, []int32{connections.Load(), requests.Load()}, "[1 4]")
		kafka.Clean("orders")
	})
	for range connections.Load() {
		select {
		case <-closed:
		case <-time.After(30 * time.Second):
			t.Fatal("a connection has outlived its test")
		}
	}
}

func TestConnect(t *testing.T) {
	line, err := json.Marshal(shared)
	must(t, err)
	t.Setenv("WEIR_ADDRESSES", string(line))
	b, err := weirtest.Connect()
	must(t, err)
	must(t, b.Close()) // leaves it running
	wantText(t, b.Call("faults/add", time.Minute, weirtest.Fields{"future": true}, nil), "older than this package")
}

// logging collects what a test logs.
type logging struct {
	testing.TB
	text string
}

func (l *logging) Logf(format string, args ...any) { l.text += fmt.Sprintf(format, args...) }

func TestReadableRecords(t *testing.T) {
	logged := &logging{TB: t}
	kafka := use(logged)
	const schema = `{"type": "record", "name": "Order", "fields": [{"name": "order_id", "type": "long"}]}`
	resp, err := http.Post(kafka.SchemaRegistryURL+"/subjects/orders-value/versions", "application/json",
		strings.NewReader(fmt.Sprintf(`{"schema": %q}`, schema)))
	must(t, err)
	must(t, resp.Body.Close())
	kafka.Produce("orders", weirtest.NewRecord{Key: []byte("a"), Value: []byte("replaced"), ReadableValue: map[string]int{"order_id": 7}},
		weirtest.NewRecord{Value: []byte("tea")})
	wantText(t, logged.text, "subject orders-value has a schema")
	r := kafka.Read(weirtest.Query{Topic: "orders", Form: "readable"})[0]
	wantText(t, fmt.Sprintf("%s %x %s", r.Key, r.Value[5:], r.ReadableValue), `a 0e {"order_id":7}`)
}

func TestToleratedConfigWarns(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "stderr"))
	must(t, err)
	defer file.Close()
	defer func(stderr *os.File) { os.Stderr = stderr }(os.Stderr)
	os.Stderr = file
	b, err := weirtest.Launch(weirtest.Options{Args: []string{"--override", "num.partitons=3"}})
	must(t, err)
	must(t, b.Close())
	text, err := os.ReadFile(file.Name())
	must(t, err)
	wantText(t, string(text), "did you mean num.partitions?")
}
