package commands

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
)

// writeAt writes records with times, in seconds after 1970. Each is a transaction of its own, whose
// end takes up an offset too.
func (s shell) writeAt(topic string, partition int32, values string, times ...int64) {
	s.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(s.Server), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.TransactionalID("test"))
	if err != nil {
		s.Fatal(err)
	}
	defer c.Close()
	last := int64(0)
	for i, value := range strings.Fields(values) {
		if err := c.BeginTransaction(); err != nil {
			s.Fatal(err)
		}
		r := &kgo.Record{Topic: topic, Partition: partition, Value: []byte(value), Timestamp: time.Unix(times[i], 0)}
		if err := c.ProduceSync(s.Context(), r).FirstErr(); err != nil {
			s.Fatal(err)
		}
		if err := c.EndTransaction(s.Context(), kgo.TryCommit); err != nil {
			s.Fatal(err)
		}
		last = r.Offset
	}
	// A broker responds before it has written the end of the transaction.
	s.await("the end of the last transaction", func() bool {
		ends, err := kadm.NewClient(c).ListCommittedOffsets(s.Context(), topic)
		end, _ := ends.Lookup(topic, partition)
		return err == nil && end.Offset == last+2
	})
}

// TestReadings reads parts of a topic with three partitions, one of them empty.
func TestReadings(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	sh.create("t", 3)
	// The times of a2 and a3 are in the wrong order.
	sh.writeAt("t", 0, "a1 a2 a3 a4 a5", 10, 40, 30, 60, 90)
	sh.writeAt("t", 1, "b1 b2 b3", 20, 50, 70)
	for _, c := range []struct {
		what Reading
		want string
	}{
		{Reading{Last: new(0)}, ""},
		{Reading{Last: new(1)}, "a5"},
		{Reading{Last: new(4)}, "b2 a4 b3 a5"},
		{Reading{Last: new(6)}, "a2 a3 b2 a4 b3 a5"},
		{Reading{Last: new(100)}, "a1 b1 a2 a3 b2 a4 b3 a5"},
		{Reading{Last: new(4), Count: new(3)}, "b2 a4 b3"},
		{Reading{Last: new(2), Partitions: []int32{1}}, "b2 b3"},
		{Reading{Last: new(5), Since: time.Unix(55, 0)}, "a4 b3 a5"},
		{Reading{Partitions: []int32{2}}, ""},
		{Reading{Partitions: []int32{1}, Offset: "start"}, "b1 b2 b3"},
		{Reading{Partitions: []int32{1}, Offset: "2"}, "b2 b3"},
		{Reading{Partitions: []int32{1}, Offset: "end"}, ""},
		{Reading{Partitions: []int32{1}, Offset: "1000"}, ""},
	} {
		got := sh.run("", func(ctx context.Context, o Options, std Streams) error {
			c.what.Topic = "t"
			return Consume(ctx, o, std, c.what)
		})
		if got := strings.Join(strings.Fields(got), " "); got != c.want {
			t.Errorf("%+v: got %q, want %q", c.what, got, c.want)
		}
	}
	for want, what := range map[string]Reading{
		"topic t has no partition 3: it has 3 partitions": {Partitions: []int32{3}},
		`invalid offset "-10"`:                            {Offset: "-10"},
	} {
		what.Topic = "t"
		err := Consume(t.Context(), sh.Options, Streams{Out: io.Discard, Err: io.Discard}, what)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got the error %v, want %q", what, err, want)
		}
	}
}

// TestFollowAfterLast prints the last record of a topic, and then a new one.
func TestFollowAfterLast(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	sh.create("t", 1)
	sh.writeAt("t", 0, "old last", 1, 2)
	out, input := io.Pipe()
	go func() {
		input.CloseWithError(Consume(t.Context(), sh.Options, Streams{Out: input, Err: io.Discard},
			Reading{Topic: "t", Last: new(1), Follow: true, Count: new(2)}))
	}()
	text := make([]byte, len("last\n"))
	if _, err := io.ReadFull(out, text); err != nil {
		t.Fatal(err)
	}
	sh.writeAt("t", 0, "new", 3)
	rest, err := io.ReadAll(out)
	if got := string(text) + string(rest); err != nil || got != "last\nnew\n" {
		t.Errorf("got %q, %v", got, err)
	}
}
