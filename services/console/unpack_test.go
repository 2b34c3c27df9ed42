package console

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/net/httpmemory"
	"weir/protocol/record"
)

func packedBatch(value []byte) record.Batch {
	b := record.Builder{Codec: record.Gzip}
	b.Add(1, nil, value)
	return b.Bytes()
}

// The batches of one response can exceed the memory.
func TestUnpackingDoesNotWaitForItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		httpmemory.New(128<<20).Serve(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			ctx, cancel := context.WithTimeout(r.Context(), 5*time.Second)
			defer cancel()
			u := unpacker{ctx: ctx, most: maxOne, memory: httpmemory.FromContext(ctx).Unpacked()}
			packed := packedBatch(make([]byte, 1<<20))
			var batches [6][]byte
			var err error
			for i := range batches {
				batches[i], err = u.decompress(packed)
			}
			if !errors.Is(err, httpmemory.ErrBusy) || ctx.Err() != nil {
				t.Errorf("the last batch: %v; the request: %v", err, ctx.Err())
			}
			runtime.KeepAlive(&batches)
		})).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil))
	})
}

// TestUnpackingWaits unpacks a batch while others hold the memory for longer than a consumer waits.
func TestUnpackingWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		httpmemory.New(0).Serve(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			memory := httpmemory.FromContext(r.Context()).Unpacked()
			all := memory.TotalBytes()
			if err := memory.Reserve(all); err != nil {
				t.Fatal(err)
			}
			time.AfterFunc(5*time.Second, func() { memory.Release(all) })
			packed := packedBatch([]byte("text"))
			u := unpacker{ctx: r.Context(), most: maxOne, memory: memory}
			extra, _ := u.decompress(packedBatch([]byte("outside the pool")))
			defer runtime.KeepAlive(extra)
			got, err := u.decompress(packed)
			if err != nil || !bytes.Contains(got, []byte("text")) {
				t.Errorf("%q, %v", got, err)
			}
		})).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil))
	})
}
