package consumer

import (
	"encoding/binary"
	"errors"
	"net/http"
	"net/http/httptest"
	"runtime"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/net/httpmemory"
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
