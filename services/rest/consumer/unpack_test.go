package consumer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/net/httpmemory"
	"weir/internal/testkit/testwait"
	"weir/protocol/record"
)

// pack returns a batch with records of a size.
func pack(records, size int) []byte {
	one := append(binary.AppendVarint(nil, int64(size)), make([]byte, size)...)
	var all []byte
	for range records {
		all = append(all, one...)
	}
	return record.Gzip.Compress(nil, all, record.DefaultLevel)
}

// newMemory returns the memory for unpacked data in a small process.
func newMemory() *httpmemory.Unpacked { return newMemoryWithin(0) }

func newMemoryWithin(limit int64) (memory *httpmemory.Unpacked) {
	httpmemory.New(limit).Serve(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		memory = httpmemory.FromContext(r.Context()).Unpacked()
	})).ServeHTTP(nil, httptest.NewRequest("GET", "/", nil))
	return memory
}

// A batch that the broker accepts is readable, although its response holds memory too.
func TestUnpackBesideResponse(t *testing.T) {
	for _, c := range []struct{ response, records, size int }{
		{300 << 10, 2000, 1000}, {1 << 20, 20_000, 10}, {4 << 20, 1, 4 << 20}, {0, 25_000, 1040},
	} {
		u := unpacker{newMemoryWithin(128 << 20)}
		if err := u.memory.Reserve(c.response); err != nil {
			t.Fatal(err)
		}
		out, err := u.Decompress(pack(c.records, c.size), kgo.CodecGzip)
		if err != nil || countRecords(out) != c.records {
			t.Errorf("%+v: %d records, %v", c, countRecords(out), err)
		}
	}
}

// TestUnpackWithinMemory unpacks batches that need much more memory than their packed size.
func TestUnpackWithinMemory(t *testing.T) {
	u := unpacker{newMemory()}
	large := pack(40, 1<<20)
	first, err := u.Decompress(large, kgo.CodecGzip)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := u.Decompress(large, kgo.CodecGzip); !errors.Is(err, httpmemory.ErrBusy) {
		t.Errorf("there is memory for a second large batch: %v", err)
	}
	if _, err := u.Decompress(pack(10, 1000), kgo.CodecGzip); err != nil {
		t.Errorf("there is no memory for a small batch: %v", err)
	}
	runtime.KeepAlive(first)
	first = nil
	if _, err := u.Decompress(large, kgo.CodecGzip); err != nil {
		t.Errorf("the memory of a batch that was read is not used again: %v", err)
	}
	// The Kafka client needs memory for each record, however small.
	if _, err := u.Decompress(pack(1_000_000, 1), kgo.CodecGzip); !errors.Is(err, kgo.ErrMaxDecompress) {
		t.Errorf("a million records fit: %v", err)
	}
	if _, err := (unpacker{}).Decompress(large, kgo.CodecGzip); err != nil {
		t.Errorf("without a limit: %v", err)
	}
}

// Every read reports a batch that can never be unpacked, until the client seeks past it.
func TestTooLargeBatchAfterRecords(t *testing.T) {
	p := startPool(t, 2)
	producer, err := kgo.NewClient(append(slices.Clone(p.Client), kgo.ProducerBatchMaxBytes(64<<20),
		kgo.ProducerBatchCompression(kgo.ZstdCompression()))...)
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	for _, value := range [][]byte{make([]byte, 60<<20), []byte("3")} {
		if err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: value}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := p.Admin.CreateTopic(t.Context(), 1, 1, nil, "other"); err != nil {
		t.Fatal(err)
	}
	i := subscribe(t, p, "a", Settings{Reset: ResetEarliest})
	if err := i.Subscribe(t.Context(), []string{"orders", "other"}); err != nil {
		t.Fatal(err)
	}
	httpmemory.New(64<<20).Serve(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if got, err := read(r.Context(), i, Limits{MinBytes: 1, MaxBytes: 100}); err != nil || len(got) != 2 {
			t.Fatalf("got the records %v, %v, want two", got, err)
		}
	})).ServeHTTP(nil, httptest.NewRequest("GET", "/", nil))
	isReported := func() bool {
		err := i.Read(t.Context(), Limits{Wait: 10 * time.Millisecond}, func(*kgo.Record) error { return errors.New("a record") })
		return strings.HasSuffix(fmt.Sprint(err), "seek to offset 3")
	}
	seek := func(offset int64) {
		if err := i.Seek(t.Context(), map[Partition]int64{{"orders", 0}: offset}); err != nil {
			t.Fatal(err)
		}
	}
	testwait.Condition(t, "a read fails", isReported)
	if err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: "other", Value: []byte("3")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if got, err := read(t.Context(), i, Limits{MaxBytes: 100}); err == nil {
		t.Errorf("the records %v of another topic hide the batch", got)
	}
	seek(3)
	mustRead(t, i, Limits{MinBytes: 1, MaxBytes: 100}, "3", "3")
	seek(2)
	testwait.Condition(t, "a read fails after a seek to the batch", isReported)
	seek(3)
	mustRead(t, i, Limits{MaxBytes: 100}, "3")
	if isReported() {
		t.Error("a read still reports the batch")
	}
}
