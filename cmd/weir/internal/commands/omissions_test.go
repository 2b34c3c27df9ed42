package commands

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/internal/testkit/testwait"
)

func (s shell) contains(got string, wants ...string) {
	s.Helper()
	for _, want := range wants {
		if !strings.Contains(got, want) {
			s.Errorf("got:\n%s\nwant it to contain: %s", got, want)
		}
	}
}

func (s shell) with(properties string) shell {
	s.Config = filepath.Join(s.TempDir(), "client.properties")
	if err := os.WriteFile(s.Config, []byte(properties), 0o600); err != nil {
		s.Fatal(err)
	}
	return s
}

func (s shell) client(opts ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(opts, kgo.SeedBrokers(s.Server))...)
	if err != nil {
		s.Fatal(err)
	}
	s.Cleanup(c.Close)
	return c
}

// produce returns the warnings and the error of weir produce.
func (s shell) produce(input string, what Writing) string {
	var errs strings.Builder
	err := ProduceLines(testwait.Context(s), s.Options, Streams{strings.NewReader(input), io.Discard, &errs}, what)
	return fmt.Sprintf("%serror: %v", errs.String(), err)
}

func (s shell) consume(what Reading) (records, warnings string) {
	s.Helper()
	var out, errs strings.Builder
	if err := Consume(testwait.Context(s), s.Options, Streams{nil, &out, &errs}, what); err != nil {
		s.Fatal(err)
	}
	return strings.Join(strings.Fields(out.String()), " "), errs.String()
}

// transaction writes a record in a transaction, and leaves that open.
func (s shell) transaction(id, value string) *kgo.Client {
	s.Helper()
	c := s.client(kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute))
	if err := c.BeginTransaction(); err != nil {
		s.Fatal(err)
	}
	if err := c.ProduceSync(s.Context(), &kgo.Record{Topic: "t", Value: []byte(value)}).FirstErr(); err != nil {
		s.Fatal(err)
	}
	return c
}

func TestConsumeTransactions(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	sh.produce("before\n", Writing{Topic: "t"})
	aborter := sh.transaction("a", "aborted")
	if err := aborter.EndTransaction(t.Context(), kgo.TryAbort); err != nil {
		t.Fatal(err)
	}
	sh.await("the abort marker", func() bool {
		ends, _ := kadm.NewClient(aborter).ListCommittedOffsets(t.Context(), "t")
		return ends["t"][0].Offset == 3
	})
	sh.writeAt("t", 0, "committed", 1)
	sh.transaction("b", "open")
	sh.produce("later\n", Writing{Topic: "t"})
	for _, what := range []Reading{{Topic: "t", StableOnly: true}, {Topic: "t", Last: new(5), StableOnly: true}} {
		records, warnings := sh.consume(what)
		sh.want(records, "before committed")
		sh.contains(warnings, "1 aborted record skipped")
	}
	records, warnings := sh.with("isolation.level=read_uncommitted").consume(Reading{Topic: "t"})
	sh.want(records, "before aborted committed open later")
	sh.want(warnings, sh.Server+": 5 records of topic t\n")
}

func TestProduceJSON(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	asJSON := sh.with("compression.type=none")
	asJSON.JSON = true
	large := `{"value":"` + strings.Repeat("x", 2<<20) + `"}`
	for i, c := range []struct {
		input, records string
		says           []string
	}{
		{"\ufeff" + `{"value":"a"}` + "\r\n\r\n", "a", []string{"error: <nil>"}},
		{`[{"value":"a"},{"value":"b"}]`, "a b", []string{"error: <nil>"}},
		{`{"value":"a"}` + "\n" + `{"value":"b","x":1}`, "a", []string{`error: line 2: unknown field "x"`, "omit the acknowledged", "1 record written"}},
		{`{"value":"a","ts":1769857200}`, "", []string{"not seconds", "--current-time", "--keep-time", "0 records written"}},
		{`{"id":1,"item":"tea"}`, "", []string{"omit --json: weir produce t4", "acknowledged: none"}},
		{`{"key":"anna","vaule":"tea"}`, "", []string{`line 1: unknown field "vaule"`}},
		{"{\"value\":\"Z\xfcrich\"}", "", []string{"line 1: the text is not UTF-8"}},
		{`{"value":{"n":1},"valueSchema":1}`, "", []string{"add --encode"}},
		{"{\"value\":1}\n{\"value\":2}\n{\n{\"value\":4}", "1 2",
			[]string{"line 3: ", "acknowledged: lines 1-2\n", "not written: lines 3 to the end", "written): none"}},
		{`[{"value":1},{"value":]`, "1", []string{"element 2: ", "acknowledged: element 1\n"}},
		{`{"value":1}` + "\n" + large, "1", []string{"line 2 was rejected: too large", "acknowledged: line 1\n", "not written: line"}},
	} {
		topic := fmt.Sprint("t", i)
		sh.create(topic, 1)
		sh.contains(asJSON.produce(c.input, Writing{Topic: topic}), c.says...)
		records, _ := sh.consume(Reading{Topic: topic})
		sh.want(records, c.records)
	}
	const old = `{"value":"a","time":"2020-01-01T00:00:00Z"}`
	for _, topic := range []string{"t0", "created"} {
		sh.contains(asJSON.produce(old, Writing{Topic: topic}), "older than the topic's retention.ms", "0 records written")
	}
	sh.contains(asJSON.produce("{\"offset\":0,\"payload\":\"\xc8\"}", Writing{Topic: "created"}), "error: <nil>")
	sh.produce("Z\xfcrich\n\n[1]", Writing{Topic: "plain"})
	sh.want(sh.run("", func(ctx context.Context, o Options, s Streams) error {
		return Consume(ctx, o, s, Reading{Topic: "plain"})
	}), "Z\xfcrich\n\n[1]\n")

	const placed = `{"key":"k","value":"a","partition":0}` + "\n" + `{"key":"k","value":"b","partition":1}` + "\n"
	sh.create("kept", 2)
	sh.contains(asJSON.produce(placed+`{"value":"c","partition":2}`, Writing{Topic: "kept", KeepPartitions: true}),
		"line 3: topic kept has no partition 2")
	records, _ := sh.consume(Reading{Topic: "kept", Keys: true, Partitions: []int32{1}})
	sh.want(records, "k b")
	sh.contains(asJSON.produce(placed, Writing{Topic: "t0"}), "2 records written", "<nil>")
}

// lines is an input without an end.
type lines struct{}

func (lines) Read(b []byte) (int, error) { return copy(b, "record\n"), nil }

type syncBuffer struct {
	mu sync.Mutex
	b  strings.Builder
}

func (s *syncBuffer) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(p)
}

func (s *syncBuffer) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}

// With more input than its buffer takes, produce warns and then fails. consume --follow warns.
func TestBrokerDies(t *testing.T) {
	if testing.Short() {
		t.Skip("waits until the commands warn")
	}
	t.Parallel()
	b := brokertest.Start(t)
	sh := shell{t, Options{Server: b.Addr()}}.with("delivery.timeout.ms=8000")
	sh.create("t", 1)
	var out, followed, warnings syncBuffer
	ctx, cancel := context.WithCancel(testwait.Context(t))
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { _ = Consume(ctx, sh.Options, Streams{nil, &out, &followed}, Reading{Topic: "t", Follow: true}) })
	first, rest := io.Pipe()
	running.Go(func() {
		defer rest.Close()
		_, _ = io.WriteString(rest, "first\n")
		for out.String() == "" && ctx.Err() == nil {
			<-time.After(10 * time.Millisecond)
		}
		_ = b.Close()
	})
	err := Produce(ctx, sh.Options, Streams{io.MultiReader(first, lines{}), nil, &warnings}, "t", false)
	sh.contains(warnings.String(), "records are not acknowledged", "unreachable")
	sh.contains(fmt.Sprint(err), "no acknowledgement for 8s", "to the end", "may or may not be written): lines ")
	sh.await("a warning of consume", func() bool { return strings.Contains(followed.String(), "broker 1 is unreachable") })
}

// After a reset, the offsets of a partition are used again.
func TestFollowAcrossReset(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "topics.jsonl"), []byte(`{"topic":"t"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	b := brokertest.Start(t, brokertest.Fixtures(dir))
	sh := shell{t, Options{Server: b.Addr()}}
	sh.produce("a\n", Writing{Topic: "t"})
	var out, warnings syncBuffer
	done := make(chan error, 1)
	go func() {
		done <- Consume(testwait.Context(t), sh.Options, Streams{nil, &out, &warnings},
			Reading{Topic: "t", Follow: true, Count: new(3)})
	}()
	sh.await("the first record", func() bool { return out.String() != "" })
	brokertest.Reset(t, b)
	sh.produce("b\nc\n", Writing{Topic: "t"})
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	sh.want(out.String(), "a\nb\nc\n")
	sh.contains(warnings.String(), "truncated from offset 1 to 0")
}

func TestGroupWithoutCommits(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t, brokertest.Set("group.initial.rebalance.delay.ms", "0")).Addr()}}
	sh.create("t", 2)
	sh.writeAt("t", 0, "a", 1)
	next := context.WithValue(t.Context(), "opt_in_kafka_next_gen_balancer_beta", true) //nolint:staticcheck // kgo's key
	for name, ctx := range map[string]context.Context{"classic": t.Context(), "consumer": next} {
		member := sh.client(kgo.WithContext(ctx), kgo.ConsumerGroup(name), kgo.ConsumeTopics("t"),
			kgo.DisableAutoCommit(), kgo.ClientID("worker"))
		if err := member.PollFetches(testwait.Context(t)).Err(); err != nil {
			t.Fatal(err)
		}
		show := func(ctx context.Context, s *Session) error { return s.Group(ctx, name) }
		sh.contains(sh.session(show), "2 partitions; no offset is committed for 1 partition with 2 offsets",
			"t      0          none       2    unknown\n", "t      1          none       0    0\n", "1 member\n", "worker",
			"t:0,1\n")
		asJSON := sh
		asJSON.JSON = true
		sh.contains(asJSON.session(show), `"committed": -1`, `"lag": -1`, `"clientId": "worker"`)
	}
	sh.contains(sh.session(func(ctx context.Context, s *Session) error { return s.Groups(ctx) }),
		"classic   Stable  unknown\nconsumer  Stable  unknown\n")
	sh.DryRun = true
	sh.contains(sh.try("", func(ctx context.Context, s *Session) error {
		return s.DeleteGroups(ctx, []string{"classic", "consumer"})
	}), "cannot delete group classic: NON_EMPTY_GROUP", "cannot delete group consumer: NON_EMPTY_GROUP")
}

func TestPlainLinesShareBlocks(t *testing.T) {
	var in input
	line := []byte("record")
	if allocs := testing.AllocsPerRun(10_000, func() { in.clone(line) }); allocs != 0 {
		t.Errorf("%v allocations for each line", allocs)
	}
	if empty := new(input).clone(line[:0]); empty == nil {
		t.Error("an empty line has become a tombstone")
	}
}
