package commands

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/broker/fault"
	"weir/internal/testkit/testdamage"
)

// Consume prints the records before the damage and those of other partitions, and then fails.
func TestConsumeDamagedPartitions(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	sh := shell{t, Options{Server: brokertest.Start(t, brokertest.Set("log.dirs", dir)).Addr()}}
	sh.create("orders", 3)
	c, err := kgo.NewClient(kgo.SeedBrokers(sh.Server), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for p, name := range []string{"value", "header", "intact"} {
		for _, n := range []string{"-0", "-1", "-2"} {
			r := &kgo.Record{Topic: "orders", Partition: int32(p), Value: []byte(name + n)}
			if err := c.ProduceSync(ctx, r).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
	}
	testdamage.Value(t, dir, "value-1")
	testdamage.Header(t, dir, "header-1")
	var out strings.Builder
	err = Consume(ctx, sh.Options, Streams{strings.NewReader(""), &out, io.Discard}, Reading{Topic: "orders"})
	for _, p := range []string{"0", "1"} {
		if err == nil || !strings.Contains(err.Error(), "partition "+p+" of topic orders from offset 1,") {
			t.Errorf("got %v, want an error for offset 1 of partition %s", err, p)
		}
	}
	lines := strings.Fields(out.String())
	slices.Sort(lines)
	sh.want(strings.Join(lines, " "), "header-0 intact-0 intact-1 intact-2 value-0")
	out.Reset()
	err = Consume(ctx, sh.Options, Streams{nil, &out, io.Discard}, Reading{Topic: "orders", Last: new(3)})
	if err == nil || !strings.Contains(out.String(), "intact-2") {
		t.Errorf("--last: got %q and the error %v", out.String(), err)
	}
}

type failingWriter struct{ err error }

func (w failingWriter) Write([]byte) (int, error) { return 0, w.err }

func produceOrder(t *testing.T, server string) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(server), kgo.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("one")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

// A backup to a full disk fails. A reader that has seen enough, such as head, is no failure.
func TestConsumeOutputFails(t *testing.T) {
	t.Parallel()
	o := Options{Server: brokertest.Start(t).Addr()}
	produceOrder(t, o.Server)
	one := 1
	for _, what := range []Reading{{}, {Count: &one}, {Last: &one}, {Last: &one, Count: &one}} {
		what.Topic = "orders"
		for cause, want := range map[error]error{syscall.ENOSPC: syscall.ENOSPC, syscall.EPIPE: nil} {
			err := Consume(t.Context(), o, Streams{strings.NewReader(""), failingWriter{cause}, io.Discard}, what)
			if !errors.Is(err, want) {
				t.Errorf("%+v after %v: got %v, want %v", what, cause, err, want)
			}
		}
	}
}

// Consume retries a storage error, and then fails with it. It does not take it for the end.
func TestConsumeGivesUpAfterStorageErrors(t *testing.T) {
	defer func(old time.Duration) { silence = old }(silence)
	silence = 2 * time.Second
	b := brokertest.Start(t)
	o := Options{Server: b.Addr()}
	produceOrder(t, o.Server)
	brokertest.Control(t, b).Inject(brokertest.Fault{Keys: []string{"Fetch"}, Topic: "orders",
		Error: "KAFKA_STORAGE_ERROR", Times: fault.Always})
	err := Consume(t.Context(), o, Streams{strings.NewReader(""), io.Discard, io.Discard}, Reading{Topic: "orders"})
	if !errors.Is(err, kerr.KafkaStorageError) || !strings.Contains(err.Error(), "from offset 0") {
		t.Errorf("got %v, want a storage error at offset 0", err)
	}
}
