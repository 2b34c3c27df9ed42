package brokertest_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/internal/testkit/testwait"
)

func wantSummary(t *testing.T, kafka *brokertest.Controller, parts ...string) string {
	t.Helper()
	summary, err := kafka.API.Summary(t.Context())
	mustSucceed(t, err)
	for _, part := range parts {
		if !strings.Contains(summary.Text, part) {
			t.Errorf("%q is not in the summary:\n%s", part, summary.Text)
		}
	}
	return summary.Text
}

func TestSummary(t *testing.T) {
	b := brokertest.Start(t)
	kafka := brokertest.Control(t, b)
	kafka.Produce("orders", order("tea"), order("milk"), order("two\nlines\x1b[2J"))
	wantSummary(t, kafka, "Clients: none", b.Addr(), "Groups: none\n", "Findings: none\n")

	kafka.CreateTopic(brokertest.Topic{Name: "shipments"})
	consumer := newConsumer(t, b.Addr(), kgo.ClientID("shop"), kgo.ConsumeTopics("orders", "shipment"))
	mustSucceed(t, consumer.CommitRecords(t.Context(), receive(t, consumer, "tea")))
	wantSummary(t, kafka, "Clients: shop (kgo)\n", "billing: Stable, members: 1, lag in orders: 2\n", `Did you mean "shipments"?`, `
  shipments: empty
  orders
    partition 0, offset 1: key null, value milk
    partition 0, offset 2: key null, value "two\nlines\x1b[2J"
`)

	brokertest.Reset(t, b)
	wantSummary(t, kafka, "Clients: shop (kgo)\n")
	consumer.Close()
	wantSummary(t, kafka, "Clients: shop (kgo)\n")
	testwait.Condition(t, "a reset forgets the closed client", func() bool {
		brokertest.Reset(t, b)
		return strings.Contains(wantSummary(t, kafka), "Clients: none")
	})

	kafka.Stop(brokertest.AllBrokers)
	wantSummary(t, kafka, "is stopped", "Groups:\n  incomplete: all brokers are stopped")
}

func TestSummaryShowsADeadLetterBeforeAbortedRecords(t *testing.T) {
	b := brokertest.Start(t)
	kafka := brokertest.Control(t, b)
	r := order("tea")
	r.Headers = []brokertest.Header{{Key: "error", Value: []byte("no price")}}
	kafka.Produce("orders", r)
	producer := newClient(t, b.Addr(), kgo.TransactionalID("shop"))
	mustSucceed(t, producer.BeginTransaction())
	for range 20 {
		mustSucceed(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr())
	}
	mustSucceed(t, producer.EndTransaction(t.Context(), kgo.TryAbort))
	wantSummary(t, kafka, "value tea, headers error=no price\n")
}

func TestSummaryFitsOnAScreen(t *testing.T) {
	b := brokertest.Start(t)
	kafka := brokertest.Control(t, b)
	for i := range 12 {
		name := fmt.Sprint("t", i)
		r := order(strings.Repeat("é", 5000))
		r.Timestamp = new(int64(1_700_000_000_000 + i))
		kafka.Produce(name, r, r, r)
		c := newClient(t, b.Addr(), kgo.ClientID(name), kgo.ConsumerGroup(name), kgo.ConsumeTopics(name, "missing"), kgo.DisableAutoCommit())
		receive(t, c, string(r.Value))
	}
	text := wantSummary(t, kafka, "records:\n  t11\n", "é… (10000 bytes)\n  and 6 more\n", ", and 6 more\n", "  and 7 more, including these with members and lag: t6, t5, t4, t3, t2\n")
	if lines := strings.Count(text, "\n"); lines > 40 || len(text) > 8000 {
		t.Errorf("%d lines:\n%s", lines, text)
	}
}

func TestSummaryBeginsWithTheLastTest(t *testing.T) {
	b := brokertest.Start(t)
	kafka := brokertest.Control(t, b)
	consume := func(name string, opts ...kgo.Opt) *kgo.Client {
		r := order("tea")
		r.Timestamp = new(int64(1_700_000_000_000 - len(name))) // the last test's is the oldest
		kafka.Produce(name, r, r)
		c := newClient(t, b.Addr(), append(opts, kgo.ClientID(name), kgo.ConsumerGroup(name), kgo.ConsumeTopics(name), kgo.DisableAutoCommit())...)
		receive(t, c, "tea")
		return c
	}
	var earlier []func()
	for i := range 7 {
		c := consume(fmt.Sprint("earlier", i), kgo.HeartbeatInterval(100*time.Millisecond))
		if i == 0 { // it is stuck, and has the fact nothing-committed
			continue
		}
		last := receive(t, c, "tea")
		mustSucceed(t, c.CommitRecords(t.Context(), last))
		earlier = append(earlier, func() { mustSucceed(t, c.CommitRecords(t.Context(), last)) })
	}
	kafka.CreateTopic(brokertest.Topic{Name: "shipments"})
	consume("the-last-test")
	for _, repeatCommit := range earlier {
		repeatCommit()
	}
	wantSummary(t, kafka, "Clients: the-last-test (kgo), earlier6 (kgo)", "records:\n  the-last-test\n", "\n  shipments: empty\n  earlier6\n",
		"Groups:\n  the-last-test: Stable, members: 1, lag in the-last-test: 2\n  earlier6: ",
		"and 3 more, including these with members and lag: earlier0\n", `Findings:
  fact nothing-committed (group "the-last-test"`)
	kafka.Produce("earlier0", order("tea"))
	wantSummary(t, kafka, "Groups:\n  earlier0: ")
}

func TestSummaryNamesCommitsThatAreOneShort(t *testing.T) {
	for name, tc := range map[string]struct {
		commits             []int64 // after each record
		isNamed, isPossible bool
	}{
		"a single record":              {[]int64{0}, false, true},
		"several records":              {[]int64{-1, 1, 2}, true, true},
		"correct commits":              {[]int64{1, 2, 3}, false, false},
		"a handler that hangs at last": {[]int64{1, 2, 2}, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := brokertest.Start(t)
			kafka := brokertest.Control(t, b)
			kafka.CreateTopic(brokertest.Topic{Name: "orders"})
			consumer := newConsumer(t, b.Addr())
			for _, offset := range tc.commits {
				kafka.Produce("orders", order("tea"))
				if r := receive(t, consumer, "tea"); offset >= 0 {
					r.Offset = offset - 1 // CommitRecords adds 1
					mustSucceed(t, consumer.CommitRecords(t.Context(), r))
				}
			}
			for _, state := range []string{"running", "closed"} {
				text := wantSummary(t, kafka)
				if strings.Contains(text, "commit-off-by-one") != tc.isNamed || strings.Contains(text, "instead of offset + 1") != tc.isPossible {
					t.Errorf("with a %s consumer, want the fact: %v, and the remark: %v\n%s", state, tc.isNamed, tc.isPossible, text)
				}
				consumer.Close()
			}
		})
	}
}

// The first use of a group loads all partitions of the offsets topic, but waits only for its own.
func TestSummaryAwaitsCoordinators(t *testing.T) {
	b := brokertest.Start(t, brokertest.Set("offsets.topic.num.partitions", "500"))
	kafka := brokertest.Control(t, b)
	kafka.Produce("orders", order("tea"))
	receive(t, newConsumer(t, b.Addr(), kgo.ConsumeTopics("orders")), "tea")
	kafka.Stop(brokertest.AllBrokers)
	kafka.Start(brokertest.AllBrokers)
	if text := wantSummary(t, kafka, "billing: "); strings.Contains(text, "may be missing") {
		t.Errorf("the summary has a gap:\n%s", text)
	}
}
