package brokertest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/internal/testkit/testenv"
)

// A suite of tests that share names of topics and groups passes with one broker and a reset between
// two tests, as it would with a broker for each. The log has the times of both.
func TestSuite(t *testing.T) {
	tests := testenv.Rounds(10, 50) // in the suite, on one broker
	fresh := testenv.Rounds(1, 5)   // run again on a new broker each, for comparison
	files := Fixtures(folder(t, "topics.jsonl", `{"topic":"orders","partitions":1}`, "records/orders.jsonl", `{"value":"given"}`))
	b := Start(t, files)
	began := time.Now()
	for i := range tests {
		if i > 0 {
			Reset(t, b)
		}
		inSuite(t, b, i)
	}
	reset := time.Since(began) / time.Duration(tests)
	began = time.Now()
	for i := range fresh {
		b := Start(t, files)
		inSuite(t, b, i)
		if err := b.Close(); err != nil {
			t.Fatal(err)
		}
	}
	t.Logf("a test takes %v with a reset, and %v with a broker of its own", reset, time.Since(began)/time.Duration(fresh))
}

// inSuite is one test. It fails if it sees a topic, a record or a group of another one.
func inSuite(t *testing.T, b *broker.Broker, n int) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.AllowAutoTopicCreation(), kgo.MetadataMinAge(10*time.Millisecond),
		kgo.ConsumeTopics("orders"), kgo.ConsumerGroup("g"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if got := names(t, c); !slices.Equal(got, []string{"orders"}) {
		t.Fatalf("test %d sees the topics %q, want only orders", n, got)
	}
	value := fmt.Sprint("test", n)
	write(t, c, "orders", value)
	write(t, c, fmt.Sprint("own", n), value)
	if got, want := read(t, c, 2), []string{"orders/0@0 =given", "orders/0@1 =" + value}; !slices.Equal(got, want) {
		t.Fatalf("test %d reads %q, want %q", n, got, want)
	}
	if err := c.CommitUncommittedOffsets(t.Context()); err != nil {
		t.Fatal(err)
	}
	groups, err := kmsg.NewPtrListGroupsRequest().RequestWith(t.Context(), c)
	if err != nil || len(groups.Groups) != 1 {
		t.Fatalf("test %d sees the groups %+v, %v; want only its own", n, groups, err)
	}
}
