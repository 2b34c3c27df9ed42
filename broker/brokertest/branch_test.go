package brokertest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker"
	"weir/config"
	"weir/internal/testkit/testenv"
)

// fill writes n records to each partition of a topic.
func fill(t testing.TB, b *broker.Broker, topic string, partitions int32, n int) {
	t.Helper()
	// franz-go measures the delivery time-out from the timestamp of a record on.
	c := client(t, b, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RecordDeliveryTimeout(0))
	var all []*kgo.Record
	for i := range n {
		for p := range partitions {
			all = append(all, &kgo.Record{Topic: topic, Partition: p, Key: fmt.Append(nil, "k", i%7), Value: fmt.Append(nil, i),
				Headers: []kgo.RecordHeader{{Key: "h", Value: []byte{byte(i)}}}, Timestamp: time.UnixMilli(1e12 + int64(i)*1000)})
		}
	}
	if err := c.ProduceSync(t.Context(), all...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

// transact writes n records in a transaction. It returns when the transaction has its marker in the
// log, which is a moment after the client hears that the transaction has ended.
func transact(t testing.TB, b *broker.Broker, topic, id string, n int, end kgo.TransactionEndTry) {
	t.Helper()
	c := client(t, b, kgo.TransactionalID(id), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err := c.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	for i := range n {
		write(t, c, topic, fmt.Sprint(id, i))
	}
	if err := c.EndTransaction(t.Context(), end); err != nil {
		t.Fatal(err)
	}
	a := kadm.NewClient(c)
	for until := time.Now().Add(timeout); ; {
		committed, err := a.ListCommittedOffsets(t.Context(), topic)
		ends, endsErr := a.ListEndOffsets(t.Context(), topic)
		if err := errors.Join(err, endsErr, committed.Error(), ends.Error()); err != nil {
			t.Fatal(err)
		}
		open := false
		ends.Each(func(o kadm.ListedOffset) {
			stable, _ := committed.Lookup(o.Topic, o.Partition)
			open = open || stable.Offset < o.Offset
		})
		if !open {
			return
		}
		if time.Now().After(until) {
			t.Fatalf("a transaction of %s has no marker: %v, %v", topic, committed, ends)
		}
	}
}

// everything reads all records of some topics, and describes each with all that clients can see.
func everything(t testing.TB, b *broker.Broker, level kgo.IsolationLevel, topics ...string) []string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	ends, err := kadm.NewClient(client(t, b)).ListCommittedOffsets(ctx, topics...)
	if err := errors.Join(err, ends.Error()); err != nil {
		t.Fatal(err)
	}
	left := map[string]int64{}
	ends.Each(func(o kadm.ListedOffset) {
		if o.Offset > 0 {
			left[fmt.Sprint(o.Topic, o.Partition)] = o.Offset
		}
	})
	c := client(t, b, kgo.ConsumeTopics(topics...), kgo.FetchIsolationLevel(level), kgo.KeepControlRecords())
	var lines []string
	for len(left) > 0 {
		fetches := c.PollFetches(ctx)
		if ctx.Err() != nil || len(fetches.Errors()) > 0 {
			t.Fatalf("%v before the ends %v", fetches.Errors(), left)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			lines = append(lines, fmt.Sprintf("%s-%d@%04d at %d: %s=%s %v, epoch %d, control %t", r.Topic, r.Partition, r.Offset,
				r.Timestamp.UnixMilli(), r.Key, r.Value, r.Headers, r.LeaderEpoch, r.Attrs.IsControl()))
			if name := fmt.Sprint(r.Topic, r.Partition); r.Offset+1 >= left[name] {
				delete(left, name)
			}
		})
	}
	slices.Sort(lines)
	return lines
}

func sameLines(t testing.TB, what string, got, want []string) {
	t.Helper()
	for i := range max(len(got), len(want)) {
		if i >= len(got) || i >= len(want) || got[i] != want[i] {
			t.Fatalf("%s: %d lines, want %d; from line %d on:\n%s\nwant\n%s", what, len(got), len(want), i,
				strings.Join(got[min(i, len(got)):min(i+3, len(got))], "\n"), strings.Join(want[min(i, len(want)):min(i+3, len(want))], "\n"))
		}
	}
}

// groupOffsets describes the committed offsets of all groups.
func groupOffsets(t testing.TB, b *broker.Broker) []string {
	t.Helper()
	a := kadm.NewClient(client(t, b))
	groups, err := a.ListGroups(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	for _, g := range groups.Groups() {
		offsets, err := a.FetchOffsets(t.Context(), g)
		if err != nil {
			t.Fatal(err)
		}
		offsets.Each(func(o kadm.OffsetResponse) {
			lines = append(lines, fmt.Sprintf("%s %s-%d@%d, epoch %d, %q", g, o.Topic, o.Partition, o.At, o.LeaderEpoch, o.Metadata))
		})
	}
	slices.Sort(lines)
	return lines
}

// sourceForBranches returns a cluster with transactions, gaps, two groups and a compacted topic.
func sourceForBranches(t testing.TB, opts ...Option) *broker.Broker {
	t.Helper()
	b := Start(t, opts...)
	a := kadm.NewClient(client(t, b))
	for topic, settings := range map[string]map[string]*string{
		"orders":   {"retention.ms": new("-1"), "min.insync.replicas": new("1")},
		"accounts": {"cleanup.policy": new("compact"), "retention.ms": new("-1")},
	} {
		if _, err := a.CreateTopic(t.Context(), 3, 1, settings, topic); err != nil {
			t.Fatal(err)
		}
	}
	fill(t, b, "orders", 3, 40)
	transact(t, b, "orders", "committed", 3, kgo.TryCommit)
	transact(t, b, "orders", "aborted", 3, kgo.TryAbort)
	fill(t, b, "accounts", 3, 20)
	offsets := kadm.Offsets{}
	offsets.Add(kadm.Offset{Topic: "orders", Partition: 0, At: 17, LeaderEpoch: 0, Metadata: "half"})
	offsets.Add(kadm.Offset{Topic: "orders", Partition: 2, At: 40, LeaderEpoch: -1})
	if err := a.CommitAllOffsets(t.Context(), "billing", offsets); err != nil {
		t.Fatal(err)
	}
	return b
}

// A branch has the same records as its source, at the same offsets. Neither changes the other.
func TestBranch(t *testing.T) {
	t.Parallel()
	source := sourceForBranches(t)
	b := Start(t, Branch(source.Addr()))
	topics := []string{"accounts", "orders"}
	if got := names(t, client(t, b)); !slices.Equal(got, topics) {
		t.Fatalf("the branch has the topics %q", got)
	}
	for _, level := range []kgo.IsolationLevel{kgo.ReadUncommitted(), kgo.ReadCommitted()} {
		sameLines(t, "the branch", everything(t, b, level, topics...), everything(t, source, level, topics...))
	}
	sameLines(t, "groups", groupOffsets(t, b), groupOffsets(t, source))

	before := everything(t, source, kgo.ReadUncommitted(), topics...)
	fill(t, b, "orders", 3, 5)
	transact(t, b, "orders", "here", 2, kgo.TryAbort)
	after := everything(t, b, kgo.ReadUncommitted(), topics...)
	if want := len(before) + 3*5 + 3; len(after) != want {
		t.Errorf("the branch has %d records after it has got more, want %d", len(after), want)
	}
	sameLines(t, "the source", everything(t, source, kgo.ReadUncommitted(), topics...), before)
}

// A group goes on exactly where it stands in the source.
func TestBranchGroup(t *testing.T) {
	t.Parallel()
	source := sourceForBranches(t)
	b := Start(t, Branch(source.Addr()))
	c := client(t, b, kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()),
		kgo.FetchMaxWait(100*time.Millisecond))
	first := map[int32]int64{}
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	for len(first) < 1 && ctx.Err() == nil {
		c.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			if _, ok := first[r.Partition]; !ok {
				first[r.Partition] = r.Offset
			}
		})
	}
	if first[0] != 17 {
		t.Errorf("the group goes on at %v, want 17 in partition 0", first)
	}
}

// A restart continues the branch, even if the source is gone.
func TestBranchAgain(t *testing.T) {
	t.Parallel()
	source := sourceForBranches(t)
	data := filepath.Join(t.TempDir(), "data")
	b := Start(t, Branch(source.Addr()), Set("log.dirs", data))
	fill(t, b, "orders", 3, 5)
	// A topic that was deleted in the branch does not come back.
	a := kadm.NewClient(client(t, b))
	if _, err := a.DeleteTopics(t.Context(), "accounts"); err != nil {
		t.Fatal(err)
	}
	if _, err := a.CreateTopic(t.Context(), 1, 1, nil, "accounts"); err != nil {
		t.Fatal(err)
	}
	want := everything(t, b, kgo.ReadUncommitted(), "orders", "accounts")
	if n := len(want); n != 3*45+8 {
		t.Errorf("the branch has %d records", n)
	}
	groups := groupOffsets(t, b)
	for _, settings := range [][]Option{{Branch(source.Addr())}, nil} {
		if err := b.Close(); err != nil {
			t.Fatal(err)
		}
		if settings == nil {
			if err := source.Close(); err != nil {
				t.Fatal(err)
			}
		}
		b = Start(t, append(settings, Set("log.dirs", data))...)
		sameLines(t, "after a restart", everything(t, b, kgo.ReadUncommitted(), "orders", "accounts"), want)
		sameLines(t, "groups after a restart", groupOffsets(t, b), groups)
	}
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ setting, value, want string }{
		{"branch.at", "2020-01-31", "contains a branch of " + source.Addr() + " as of"},
		{"branch.topics", "orders", "contains a branch of " + source.Addr() + " as of"},
	} {
		got := record(func(r *recorder) { Start(r, Branch(source.Addr()), Set("log.dirs", data), Set(c.setting, c.value)) })
		if !strings.Contains(got, c.want) {
			t.Errorf("with %s=%s: got %q, want %q", c.setting, c.value, got, c.want)
		}
	}
}

// A reset returns to the state that the source had when the branch began.
func TestBranchReset(t *testing.T) {
	t.Parallel()
	source := sourceForBranches(t)
	b := Start(t, Branch(source.Addr()))
	want := everything(t, b, kgo.ReadUncommitted(), "orders", "accounts")
	groups := groupOffsets(t, b)
	for range 2 {
		c := client(t, b, kgo.AllowAutoTopicCreation())
		a := kadm.NewClient(c)
		write(t, c, "new", "1")
		fill(t, b, "orders", 3, 5)
		offsets := kadm.Offsets{}
		offsets.Add(kadm.Offset{Topic: "orders", Partition: 0, At: 3})
		if err := a.CommitAllOffsets(t.Context(), "billing", offsets); err != nil {
			t.Fatal(err)
		}
		deleted := kadm.Offsets{}
		deleted.Add(kadm.Offset{Topic: "orders", Partition: 1, At: 12})
		if _, err := a.DeleteRecords(t.Context(), deleted); err != nil {
			t.Fatal(err)
		}
		if _, err := a.DeleteTopics(t.Context(), "accounts"); err != nil {
			t.Fatal(err)
		}
		Reset(t, b)
		if got := names(t, client(t, b)); !slices.Equal(got, []string{"accounts", "orders"}) {
			t.Errorf("after a reset, the branch has the topics %q", got)
		}
		got := everything(t, b, kgo.ReadUncommitted(), "orders", "accounts")
		sameLines(t, "after a reset", got, want)
		sameLines(t, "groups after a reset", groupOffsets(t, b), groups)
	}
}

// A start that is interrupted at any moment leaves nothing that the next start cannot complete.
func TestBranchInterrupted(t *testing.T) {
	t.Parallel()
	source := sourceForBranches(t)
	want := everything(t, source, kgo.ReadUncommitted(), "orders", "accounts")
	groups := groupOffsets(t, source)
	logger := logOnFailure(t)
	for after := time.Millisecond; ; after += after / time.Duration(testenv.IfShort(1, 4)) {
		data := filepath.Join(t.TempDir(), "data")
		ctx, cancel := context.WithTimeout(t.Context(), after)
		set := []string{"listeners=PLAINTEXT://127.0.0.1:0", "log.dirs=" + data, "branch=" + source.Addr(), "fsync.enable=false"}
		b, err := broker.Start(ctx, broker.Config{Settings: resolve(t, logger, set), Logger: logger})
		cancel()
		if err == nil {
			b.Close()
		}
		again := Start(t, Set("log.dirs", data), Branch(source.Addr()))
		sameLines(t, fmt.Sprint("interrupted after ", after), everything(t, again, kgo.ReadUncommitted(), "orders", "accounts"), want)
		sameLines(t, fmt.Sprint("groups, interrupted after ", after), groupOffsets(t, again), groups)
		again.Close()
		if err == nil {
			return
		}
	}
}

// A start that ended before it created the topics leaves a cache. The next start reads the source
// again, which can have other topics by then.
func TestBranchDiscardsItsCache(t *testing.T) {
	t.Parallel()
	source := sourceForBranches(t)
	data := filepath.Join(t.TempDir(), "data")
	b := Start(t, Branch(source.Addr()), Set("log.dirs", data))
	everything(t, b, kgo.ReadUncommitted(), "accounts", "orders")
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	files, err := os.ReadDir(data)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if !strings.HasPrefix(f.Name(), "branch-") && f.Name() != "meta.properties" {
			if err := os.RemoveAll(filepath.Join(data, f.Name())); err != nil {
				t.Fatal(err)
			}
		}
	}
	a := kadm.NewClient(client(t, source))
	if _, err := a.CreateTopic(t.Context(), 3, 1, nil, "a"); err != nil {
		t.Fatal(err)
	}
	fill(t, source, "a", 3, 30)
	topics := []string{"a", "accounts", "orders"}
	b = Start(t, Branch(source.Addr()), Set("log.dirs", data))
	sameLines(t, "the branch", everything(t, b, kgo.ReadUncommitted(), topics...), everything(t, source, kgo.ReadUncommitted(), topics...))
}

// The records of a branch are older than branch.at, and branch.topics chooses the topics.
func TestBranchAt(t *testing.T) {
	t.Parallel()
	source := sourceForBranches(t)
	at := time.UnixMilli(1e12 + 10_000)
	b := Start(t, Branch(source.Addr()), Set("branch.at", at.Format(time.RFC3339)), Set("branch.topics", "acc.*"))
	if got := names(t, client(t, b)); !slices.Equal(got, []string{"accounts"}) {
		t.Errorf("the branch has the topics %q", got)
	}
	if got := everything(t, b, kgo.ReadUncommitted(), "accounts"); len(got) != 3*10 {
		t.Errorf("the branch has %d records before %s, want 30", len(got), at)
	}
}

// A duration counts from the first start of a branch, so the broker can start again with it.
func TestBranchAtDuration(t *testing.T) {
	t.Parallel()
	source := sourceForBranches(t)
	old := len(everything(t, source, kgo.ReadUncommitted(), "accounts"))
	write(t, client(t, source, kgo.AllowAutoTopicCreation()), "late", "new")
	data := filepath.Join(t.TempDir(), "data")
	// At a later start, a time of today is neither another time than the branch's, nor in the future.
	for _, at := range []string{"1d12h", "1d12h", "23:59:59.999"} {
		b := Start(t, Branch(source.Addr()), Set("branch.at", at), Set("log.dirs", data))
		if got := everything(t, b, kgo.ReadUncommitted(), "accounts", "late"); len(got) != old {
			t.Errorf("the branch has %d records, want the %d old ones", len(got), old)
		}
		if err := b.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// closedAddress returns an address at which nothing listens until the test ends: that of a client.
// Another process could listen on a port that is free.
func closedAddress(t testing.TB) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	nc, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	return nc.LocalAddr().String()
}

func TestBranchErrors(t *testing.T) {
	t.Parallel()
	source := sourceForBranches(t)
	closed := closedAddress(t)
	normal := filepath.Join(t.TempDir(), "data")
	if err := Start(t, Set("log.dirs", normal)).Close(); err != nil {
		t.Fatal(err)
	}
	branched := filepath.Join(t.TempDir(), "data")
	if err := Start(t, Branch(source.Addr()), Set("log.dirs", branched)).Close(); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name string
		set  []Option
		want []string
	}{
		{"nothing listens", []Option{Branch(closed)}, []string{"cannot read the topics of " + closed, "connection refused", "weir doctor " + closed}},
		{"no port", []Option{Branch("staging")}, []string{"branch=staging", "host:port"}},
		{"a topic that does not exist", []Option{Branch(source.Addr()), Set("branch.topics", "invoices")},
			[]string{"branch.topics=invoices: no topic of", "accounts, orders"}},
		{"a bad expression", []Option{Branch(source.Addr()), Set("branch.topics", "orders[")}, []string{"branch.topics=orders[", "a regular expression"}},
		{"a bad time", []Option{Branch(source.Addr()), Set("branch.at", "yesterday")}, []string{"branch.at=yesterday", "a time such as 2026-12-01"}},
		{"a time to come", []Option{Branch(source.Addr()), Set("branch.at", "2999-01-01")}, []string{"branch.at=2999-01-01", "in the future"}},
		{"a broker that is not a branch", []Option{Branch(source.Addr()), Set("log.dirs", normal)}, []string{"not a branch", "empty directory"}},
		{"a branch that shall follow", []Option{Set("branch.follow", source.Addr()), Set("log.dirs", branched)},
			[]string{"branch.follow=", "contains a branch", "empty directory"}},
		{"several brokers", []Option{Branch(source.Addr()), Set("cluster.join", source.Addr())}, []string{"cluster.join=", "a branch is a single broker"}},
		{"no file", []Option{Branch(source.Addr()), Set("branch.command.config", "no.such.file")}, []string{"branch.command.config", "no.such.file"}},
	} {
		got := record(func(r *recorder) { Start(r, c.set...) })
		for _, want := range c.want {
			if !strings.Contains(got, want) {
				t.Errorf("%s: got %q, want %q", c.name, got, want)
			}
		}
	}
}

// No other broker can join a branch.
func TestBranchIsSingle(t *testing.T) {
	t.Parallel()
	b := Start(t, Branch(sourceForBranches(t).Addr()))
	got := record(func(r *recorder) { Start(r, Set("cluster.join", b.Addr())) })
	if want := "a branch can have only one broker"; !strings.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Fixtures add topics to a branch. A topic of the fixtures replaces the one of the source.
func TestBranchWithFixtures(t *testing.T) {
	t.Parallel()
	source := sourceForBranches(t)
	b := Start(t, Branch(source.Addr()), Fixtures(folder(t, "records/accounts.jsonl", `{"value":"mine"}`, "topics.jsonl", `{"topic":"new"}`)))
	for range 2 {
		if got := names(t, client(t, b)); !slices.Equal(got, []string{"accounts", "new", "orders"}) {
			t.Errorf("the branch has the topics %q", got)
		}
		if got := everything(t, b, kgo.ReadUncommitted(), "accounts"); len(got) != 1 || !strings.Contains(got[0], "mine") {
			t.Errorf("the topic of the fixtures has the records %q", got)
		}
		Reset(t, b)
	}
}

// The settings of a topic say where its older records come from.
func TestBranchSource(t *testing.T) {
	t.Parallel()
	source := sourceForBranches(t)
	b := Start(t, Branch(source.Addr()))
	all, err := kadm.NewClient(client(t, b)).DescribeTopicConfigs(t.Context(), "accounts")
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	for _, c := range all[0].Configs {
		got[c.Key] = c.MaybeValue()
	}
	if got[config.BranchSource] != source.Addr() || got["cleanup.policy"] != "compact" {
		t.Errorf("the settings are %v", got)
	}
}
