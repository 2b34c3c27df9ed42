package tests_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	. "weir/broker/internal/remote/source"
	"weir/broker/internal/replication/partition"
	"weir/internal/testkit/testwait"
	"weir/protocol"
	"weir/protocol/record"
)

// patience limits what takes a moment, or longer on a busy machine.
const patience = time.Minute

// newClient returns a Client for a broker, which has read the metadata.
func newClient(t *testing.T, seeds ...string) (*Client, *Cluster) {
	t.Helper()
	c := New(Config{
		Seeds:    seeds,
		Dial:     (&net.Dialer{}).DialContext,
		ClientID: "source-test",
		Patience: patience,
	})
	t.Cleanup(c.Close)
	cluster, err := c.ReadCluster(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return c, cluster
}

func newProducer(t *testing.T, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.AlwaysRetryEOF(),              // a broker that stops can close a connection before responding
		kgo.UnknownTopicRetries(1000))...) // a broker of a cluster can learn of a new topic late
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

// produce writes a record and returns its offset.
func produce(t *testing.T, client *kgo.Client, topic string, n int32, ms int64) int64 {
	t.Helper()
	r := &kgo.Record{Topic: topic, Partition: n, Value: []byte("v"), Timestamp: time.UnixMilli(ms)}
	if err := client.ProduceSync(t.Context(), r).FirstErr(); err != nil {
		t.Fatal(err)
	}
	return r.Offset
}

// TestCluster reads everything but records, from several releases of Kafka as Weir emulates them.
func TestCluster(t *testing.T) {
	for _, release := range []string{"", "3.0", "2.1", "1.1", "0.11"} {
		t.Run("release "+release, func(t *testing.T) {
			t.Parallel()
			testCluster(t, release)
		})
	}
}

func testCluster(t *testing.T, release string) {
	options := []brokertest.Option{brokertest.Set("log.index.interval.bytes", "5000")}
	if release != "" {
		options = append(options, brokertest.Set("emulate.version", release))
	}
	b := brokertest.Start(t, options...)
	client := newProducer(t, kgo.SeedBrokers(b.Addr()))
	adm := kadm.NewClient(client)
	retention := "12345"
	if _, err := adm.CreateTopic(t.Context(), 2, 1, map[string]*string{"retention.bytes": &retention},
		"orders"); err != nil {
		t.Fatal(err)
	}
	for i := range 10 {
		produce(t, client, "orders", 1, int64(1000+i))
	}
	commit := kadm.Offsets{}
	commit.Add(kadm.Offset{Topic: "orders", Partition: 1, At: 7, LeaderEpoch: -1, Metadata: "m"})
	for _, group := range []string{"a", "b"} {
		if err := adm.CommitAllOffsets(t.Context(), group, commit); err != nil {
			t.Fatal(err)
		}
	}

	c, cluster := newClient(t, b.Addr())
	i := slices.IndexFunc(cluster.Topics, func(t Topic) bool { return t.Name == "orders" })
	if i < 0 || len(cluster.Topics[i].Partitions) != 2 || !cluster.Topics[i].CanRead {
		t.Fatalf("got the topics %v", cluster.Topics)
	}
	settings, denied, err := c.Settings(t.Context(), []string{"orders"})
	got := settings["orders"]
	// The index interval comes from the settings of the broker.
	if err != nil || len(denied) > 0 || got["retention.bytes"] != retention ||
		got["index.interval.bytes"] != "5000" || got["segment.bytes"] != "" {
		t.Errorf("settings %v, denied %v, %v", got, denied, err)
	}
	groups, err := c.Groups(t.Context())
	offset := Committed{TopicPartition: TopicPartition{Topic: "orders", Partition: 1}, Offset: 7, LeaderEpoch: -1, Metadata: "m"}
	if err != nil || len(groups) != 2 || groups[1].ID != "b" ||
		!slices.Equal(groups[1].Offsets, []Committed{offset}) {
		t.Errorf("groups %v, %v", groups, err)
	}
	testOffsets(t, c)
}

func testOffsets(t *testing.T, c *Client) {
	t.Helper()
	all := []TopicPartition{{Topic: "orders", Partition: 0}, {Topic: "orders", Partition: 1}, {Topic: "orders", Partition: 2}, {Topic: "none", Partition: 0}}
	for _, x := range []struct {
		name string
		find func(context.Context, []TopicPartition) ([]partition.OffsetResult, error)
		want int64
	}{
		{"first", c.FirstOffsets, 0},
		{"stable end", c.StableEnds, 10},
		{"end", c.Ends, 10},
		{"by time", func(ctx context.Context, all []TopicPartition) ([]partition.OffsetResult, error) {
			return c.OffsetsAt(ctx, all, 1004)
		}, 4},
	} {
		got, err := x.find(t.Context(), all)
		if err != nil || got[1].Offset != x.want || got[1].Code != protocol.None {
			t.Errorf("%s: %v, %v, want %d", x.name, got, err, x.want)
		}
		if got[2].Code != protocol.UnknownTopicOrPartition || got[3].Code != got[2].Code {
			t.Errorf("%s of partitions that do not exist: %v", x.name, got[2:])
		}
	}
}

// TestEpochsAfterElections reads the leader epochs of a partition whose leader has changed twice,
// and fetches from the last leader.
func TestEpochsAfterElections(t *testing.T) {
	t.Parallel()
	cluster := brokertest.StartCluster(t, 3)
	client := newProducer(t, kgo.SeedBrokers(cluster.Addrs()...))
	if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 3, nil, "t"); err != nil {
		t.Fatal(err)
	}
	testwait.For(t, cluster.Wait)
	c, _ := newClient(t, cluster.Addrs()...)
	p := TopicPartition{Topic: "t", Partition: 0}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	want := []partition.EpochStart{}
	for range 3 {
		// The broker that is asked can learn of the topic and its leader late.
		l := Leader{Broker: -1}
		for l.Broker < 0 {
			if err := c.RefreshTopics(ctx, []string{"t"}); err != nil {
				t.Fatal(err)
			}
			l, _ = c.Leader(p)
		}
		want = append(want, partition.EpochStart{Epoch: l.Epoch, Start: produce(t, client, "t", 0, 1)})
		produce(t, client, "t", 0, 1)
		if err := cluster.Stop(l.Broker); err != nil {
			t.Fatal(err)
		}
		if err := cluster.Restart(ctx, l.Broker); err != nil {
			t.Fatal(err)
		}
		if err := cluster.Wait(ctx); err != nil { // all brokers know the next leader
			t.Fatal(err)
		}
	}
	// The Client still has the old leader, and must find the new one.
	ends, err := c.StableEnds(t.Context(), []TopicPartition{p})
	if err != nil || ends[0].Offset != 6 {
		t.Fatalf("end %v, %v, want 6", ends, err)
	}
	l, err := c.Leader(p)
	if err != nil {
		t.Fatal(err)
	}
	got, err := c.Epochs(t.Context(), []EpochsOf{{TopicPartition: p, Current: l.Epoch, First: 0}})
	if err != nil || len(got[0]) < 3 || !slices.Equal(got[0][:3], want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
	got, err = c.Epochs(t.Context(), []EpochsOf{{TopicPartition: p, Current: l.Epoch, First: 3}})
	want = []partition.EpochStart{{Epoch: want[1].Epoch, Start: 3}, want[2]}
	if err != nil || len(got[0]) < 2 || !slices.Equal(got[0][:2], want) {
		t.Errorf("from offset 3: got %v, %v, want %v", got, err, want)
	}
}

// fetchAll fetches until the given number of partitions has had records, and returns the number of
// records of each.
func fetchAll(t *testing.T, f *Fetcher, q *FetchRequest, n int) map[TopicPartition]int {
	t.Helper()
	got := map[TopicPartition]int{}
	for range 100 {
		err := f.Fetch(t.Context(), q, func(p *Fetched) {
			set, err := record.Check(p.Records)
			if err != nil || p.Code != protocol.None {
				t.Fatalf("%v: %s, %v", p.TopicPartition, p.Code, err)
			}
			if len(p.Records) == 0 {
				return
			}
			got[p.TopicPartition] += int(set.Records)
			i := slices.IndexFunc(q.Wants, func(w Want) bool { return w.TopicPartition == p.TopicPartition })
			q.Wants[i].Offset = set.Next
		})
		if err != nil {
			t.Fatal(err)
		}
		if len(got) >= n {
			return got
		}
	}
	t.Fatalf("got records of %d partitions, want %d", len(got), n)
	return nil
}

// TestFetch fetches several partitions, with and without a session, by id and by name.
func TestFetch(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t)
	client := newProducer(t, kgo.SeedBrokers(b.Addr()))
	adm := kadm.NewClient(client)
	if _, err := adm.CreateTopics(t.Context(), 3, 1, nil, "a", "b"); err != nil {
		t.Fatal(err)
	}
	c, cluster := newClient(t, b.Addr())
	for _, mode := range []struct{ session, ids bool }{
		{false, false}, {true, false}, {false, true}, {true, true},
	} {
		q := FetchRequest{MaxWait: 100 * time.Millisecond, MinBytes: 1, MaxBytes: 1 << 20,
			Session: mode.session}
		for _, topic := range cluster.Topics {
			ends := []TopicPartition{{Topic: topic.Name, Partition: 0}, {Topic: topic.Name, Partition: 1}, {Topic: topic.Name, Partition: 2}}
			offsets, err := c.Ends(t.Context(), ends)
			if err != nil {
				t.Fatal(err)
			}
			for i, p := range ends {
				w := Want{TopicPartition: p, Offset: offsets[i].Offset, MaxBytes: 1 << 20,
					LeaderEpoch: topic.Partitions[i].Epoch, LastEpoch: -1}
				if mode.ids {
					w.ID = topic.ID
				}
				q.Wants = append(q.Wants, w)
			}
		}
		f := c.NewFetcher(cluster.Topics[0].Partitions[0].Broker)
		defer f.Close()
		for round := range 3 {
			produce(t, client, "a", 1, 5)
			produce(t, client, "b", int32(round), 5)
			want := map[TopicPartition]int{{Topic: "a", Partition: 1}: 1, {Topic: "b", Partition: int32(round)}: 1}
			if got := fetchAll(t, f, &q, 2); !maps.Equal(got, want) {
				t.Errorf("%v, round %d: got %v, want %v", mode, round, got, want)
			}
		}
		// One partition less: the source must not return it any more.
		q.Wants = q.Wants[1:]
		if (f.SessionID() != 0) != mode.session {
			t.Errorf("%v: session %d", mode, f.SessionID())
		}
		produce(t, client, "a", 0, 5)
		produce(t, client, "a", 2, 5)
		if got := fetchAll(t, f, &q, 1); !maps.Equal(got, map[TopicPartition]int{{Topic: "a", Partition: 2}: 1}) {
			t.Errorf("%v: got %v after a partition was removed", mode, got)
		}
	}
}

// TestFetchAborted fetches an aborted transaction, and a part of it.
func TestFetchAborted(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t)
	client := newProducer(t, kgo.SeedBrokers(b.Addr()), kgo.TransactionalID("x"))
	if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Fatal(err)
	}
	for _, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort, kgo.TryCommit} {
		if err := client.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		produce(t, client, "t", 0, 1)
		produce(t, client, "t", 0, 1)
		if err := client.EndTransaction(t.Context(), end); err != nil {
			t.Fatal(err)
		}
	}
	c, cluster := newClient(t, b.Addr())
	i := slices.IndexFunc(cluster.Topics, func(t Topic) bool { return t.Name == "t" })
	for end := int64(0); end < 9; { // the last transaction is complete soon after its end
		ends, err := c.StableEnds(t.Context(), []TopicPartition{{Topic: "t", Partition: 0}})
		if err != nil {
			t.Fatal(err)
		}
		end = ends[0].Offset
	}
	f := c.NewFetcher(cluster.Topics[i].Partitions[0].Broker)
	defer f.Close()
	for offset, want := range map[int64]int{0: 1, 4: 1, 5: 1, 6: 0} {
		q := FetchRequest{MaxBytes: 1 << 20, Committed: true, Wants: []Want{{
			TopicPartition: TopicPartition{Topic: "t", Partition: 0}, Offset: offset, MaxBytes: 1 << 20, LeaderEpoch: -1,
			LastEpoch: -1,
		}}}
		err := f.Fetch(t.Context(), &q, func(p *Fetched) {
			if len(p.Aborted) != want || want > 0 && p.Aborted[0].First != 3 || p.LastStable != 9 {
				t.Errorf("offset %d: aborted %v, last stable offset %d", offset, p.Aborted, p.LastStable)
			}
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// TestTopicCreatedAgain deletes a topic and creates another one with its name. A fetch by id must
// not return the new records.
func TestTopicCreatedAgain(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t)
	client := newProducer(t, kgo.SeedBrokers(b.Addr()))
	adm := kadm.NewClient(client)
	create := func() {
		if _, err := adm.CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
			t.Fatal(err)
		}
	}
	create()
	c, cluster := newClient(t, b.Addr())
	old := cluster.Topics[0]
	if _, err := adm.DeleteTopics(t.Context(), "t"); err != nil {
		t.Fatal(err)
	}
	if err := c.RefreshTopics(t.Context(), []string{"t"}); err != nil || c.Topic("t") != nil {
		t.Errorf("the deleted topic is %v, %v", c.Topic("t"), err)
	}
	create()
	f := c.NewFetcher(old.Partitions[0].Broker)
	defer f.Close()
	q := FetchRequest{MaxBytes: 1 << 20, Wants: []Want{{
		TopicPartition: TopicPartition{Topic: "t", Partition: 0}, ID: old.ID, MaxBytes: 1 << 20, LeaderEpoch: -1,
		LastEpoch: -1,
	}}}
	code := protocol.None
	if err := f.Fetch(t.Context(), &q, func(p *Fetched) { code = p.Code }); err != nil {
		t.Fatal(err)
	}
	if code != protocol.UnknownTopicID {
		t.Errorf("got %s, want UNKNOWN_TOPIC_ID", code)
	}
}

// TestNoAnswer asks a source that refuses connections, one that accepts them and says nothing, and
// one that refuses the login.
func TestNoAnswer(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	c := New(Config{
		Seeds: []string{"closed:1", silent.Addr().String()},
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			if address == "closed:1" { // another program could listen on a port that was closed
				return nil, syscall.ECONNREFUSED
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		},
		Timeout: 50 * time.Millisecond,
	})
	defer c.Close()
	if _, err := c.ReadCluster(t.Context()); err == nil {
		t.Error("a source without an answer gave no error")
	}
	refused := New(Config{
		Seeds: []string{"a:1", "b:1"},
		Dial: func(_ context.Context, _, address string) (net.Conn, error) {
			if address == "b:1" {
				t.Error("another broker was asked after a refused login")
			}
			return nil, fmt.Errorf("wrong password: %w", protocol.SaslAuthenticationFailed)
		},
	})
	defer refused.Close()
	if _, err := refused.Groups(t.Context()); !errors.Is(err, protocol.SaslAuthenticationFailed) {
		t.Errorf("got %v, want the refused login", err)
	}
}

// TestAdvertisedListener connects to a source that advertises an address which only works in
// another network, such as the name of a container. The error names that address.
func TestAdvertisedListener(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, brokertest.Set("advertised.listeners", "PLAINTEXT://container.invalid:9092"))
	c := New(Config{
		Seeds: []string{b.Addr()},
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			if address != b.Addr() {
				return nil, errors.New("no such host")
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		},
		Patience: time.Millisecond,
	})
	defer c.Close()
	if _, err := c.ReadCluster(t.Context()); err != nil {
		t.Fatal(err)
	}
	_, err := c.Groups(t.Context())
	if want := "connect to container.invalid:9092, the advertised listener: no such host"; err == nil ||
		!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
		t.Errorf("got %v, want %q", err, want)
	}
}
