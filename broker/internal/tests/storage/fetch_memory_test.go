package storage_test

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
	"weir/config"
	"weir/internal/sys/budget"
	"weir/protocol/record"
)

// startWithRecords starts a broker that has the topic t, and a pool for the records of responses.
func startWithRecords(t *testing.T, pool *budget.Pool) *testbed.Bed {
	t.Helper()
	source, err := config.FromSets([]string{"log.dirs=" + t.TempDir(), "listeners=PLAINTEXT://127.0.0.1:0",
		"fsync.enable=false"})
	if err != nil {
		t.Fatal(err)
	}
	static, _, err := config.Resolve(source)
	if err != nil {
		t.Fatal(err)
	}
	limits := budget.ForNode()
	limits.Records = pool
	b, err := broker.Start(budget.NewContext(t.Context(), limits),
		broker.Config{Settings: static, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := b.Close(); err != nil || pool.Used() != 0 {
			t.Errorf("%d bytes are reserved after Close, which returned %v", pool.Used(), err)
		}
	})
	bed := &testbed.Bed{Network: "tcp", Addr: b.Addr()}
	bed.Create(t, "t")
	return bed
}

// While the pool is exhausted, a Fetch gets all batches. One that must convert them waits, and then
// gets a batch that is larger than the pool.
func TestFetchWithoutMemory(t *testing.T) {
	pool := budget.NewPool("records", 256<<10, "the test")
	bed := startWithRecords(t, pool)
	nc := bed.Dial(t)
	defer nc.Close()
	sent := []record.Batch{testbed.BatchOf(1, 400<<10)}
	for i := range 400 {
		sent = append(sent, testbed.BatchOf(1, i*i%9000))
	}
	for _, b := range sent {
		if _, err := testbed.Exchange(nc, testbed.ProduceRequest(7, "t", b), 1); err != nil {
			t.Fatal(err)
		}
	}
	fetch := func(version int16) []byte {
		q := testbed.LongPoll("t").(*kmsg.FetchRequest)
		q.Version, q.MinBytes = version, 1
		resp, err := testbed.Exchange(nc, q, 1)
		if err != nil {
			t.Error(err)
			return nil
		}
		return resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches
	}
	all := pool.Hold(pool.Size())
	got := fetch(11)
	for i, want := range sent {
		b, rest, err := record.Next(got)
		if got = rest; err != nil || b.BaseOffset() != int64(i) || !bytes.Equal(b.Body(), want.Body()) {
			t.Fatalf("batch %d differs: %v", i, err)
		}
	}
	converted := make(chan []byte, 1)
	go func() { converted <- fetch(3) }()
	testbed.Eventually(t, "the conversion waits", func() bool { return pool.Waiting() == 1 })
	all.Release()
	if n := len(<-converted); n < 400<<10 {
		t.Errorf("the converted records have %d bytes", n)
	}
}
