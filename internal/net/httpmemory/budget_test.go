package httpmemory

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
)

const mib = 1 << 20

// ask sends a request with a body to a handler that holds the body until release is closed. It
// returns the recorder when the request has been answered.
func ask(b *Budget, size int, release <-chan struct{}) *httptest.ResponseRecorder {
	handler := b.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, err := ReadBody(w, r, 64*mib, 2); err != nil {
			http.Error(w, err.Error(), Status(err))
			return
		}
		<-release
	}))
	out := httptest.NewRecorder()
	handler.ServeHTTP(out, httptest.NewRequest("POST", "/", strings.NewReader(strings.Repeat("x", size))))
	return out
}

func TestRequestsWaitForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(0) // 128 MiB, of which large requests may have 112
		first, others := make(chan struct{}), make(chan struct{})
		close(others)
		done := make(chan int, 3)
		go func() { done <- ask(b, 50*mib, first).Code }()
		synctest.Wait()
		go func() { done <- ask(b, 40*mib, others).Code }()
		synctest.Wait()
		if len(done) > 0 {
			t.Fatal("a request gets memory that another one holds")
		}
		if small := ask(b, 1000, others); small.Code != http.StatusOK {
			t.Errorf("a small request waits for large ones: %d", small.Code)
		}
		time.Sleep(patience / 2)
		close(first)
		synctest.Wait()
		if len(done) != 2 || <-done != http.StatusOK || <-done != http.StatusOK {
			t.Error("a request does not get the memory that another one has released")
		}
		if b.pool.Used() != 0 || b.pool.Waiting() != 0 {
			t.Errorf("%d bytes are still in use, %d requests wait", b.pool.Used(), b.pool.Waiting())
		}
	})
}

func TestRequestsDoNotWaitForever(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(0)
		release := make(chan struct{})
		go ask(b, 50*mib, release)
		synctest.Wait()
		begun := time.Now()
		if got := ask(b, 10*mib, release); got.Code != http.StatusServiceUnavailable || time.Since(begun) != patience {
			t.Errorf("status %d after %s", got.Code, time.Since(begun))
		}
		close(release)
		synctest.Wait()
		if got := ask(b, 60*mib, release); got.Code != http.StatusRequestEntityTooLarge {
			t.Errorf("a request that never fits has status %d", got.Code)
		}
	})
}

// TestRequestsWaitOnce reserves memory piece by piece, as for many small records.
func TestRequestsWaitOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(0)
		var lines strings.Builder
		b.Log = slog.New(slog.NewTextHandler(&lines, nil))
		release := make(chan struct{})
		go ask(b, 50*mib, release)
		synctest.Wait()
		begun := time.Now()
		for range 3 {
			b.Serve(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				for range 3 {
					if err := FromContext(r.Context()).Reserve(r.Context(), 20*mib); !errors.Is(err, ErrBusy) {
						t.Errorf("the reservation fails with %v", err)
					}
				}
			})).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil))
		}
		if took := time.Since(begun); took != 3*patience {
			t.Errorf("three requests wait for %s", took)
		}
		time.Sleep(3 * reportEvery)
		synctest.Wait()
		if got := lines.String(); strings.Count(got, "\n") != 2 || !strings.Contains(got, "requests=2") {
			t.Errorf("three refusals within a minute are logged as %s", got)
		}
		close(release)
	})
}

func TestTooLargeNamesTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(128 * mib)
		var lines strings.Builder
		b.Log = slog.New(slog.NewTextHandler(&lines, nil))
		got := ask(b, 5*mib, nil)
		if got.Code != http.StatusRequestEntityTooLarge || b.pool.Waits() > 0 ||
			!strings.Contains(got.Body.String(), "128 MiB") || !strings.Contains(lines.String(), "128 MiB") {
			t.Errorf("status %d, response %s, log %s", got.Code, got.Body, &lines)
		}
	})
}

// Requests that fill the pool and then need more all complete, also beside prefetched records.
func TestGrowingRequestsDoNotDeadlock(t *testing.T) {
	for _, x := range []struct{ prefetched, first int }{{0, 2 * mib}, {4 * mib, 5 * mib}} {
		synctest.Test(t, func(t *testing.T) {
			b := New(128 * mib)
			if err := b.unpacked.Reserve(x.prefetched); err != nil {
				t.Fatal(err)
			}
			handler := b.Serve(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				for _, n := range []int{x.first, mib, mib} {
					if err := FromContext(r.Context()).Reserve(r.Context(), n); err != nil {
						t.Error(err)
					}
					time.Sleep(time.Millisecond) // interleaves the requests
					if used := b.pool.Used(); used > 2*b.pool.Size() {
						t.Errorf("%d bytes are in use", used)
					}
				}
			}))
			var all sync.WaitGroup
			for range 30 {
				all.Go(func() { handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil)) })
			}
			all.Wait()
			if b.pool.Used() != x.prefetched || len(b.overdraft) > 0 {
				t.Errorf("%d bytes and %d overdrafts remain", b.pool.Used(), len(b.overdraft))
			}
		})
	}
}

// TestBodies reads bodies of a known and of an unknown length.
func TestBodies(t *testing.T) {
	const limit = 100_000
	for _, size := range []int{0, 1, firstRead, limit, limit + 1, 2 * limit} {
		for _, isKnown := range []bool{true, false} {
			text := strings.NewReader(strings.Repeat("x", size))
			r := httptest.NewRequest("POST", "/", iotest.DataErrReader(text))
			r.ContentLength = int64(size)
			if !isKnown {
				r.ContentLength = -1
			}
			body, err := ReadBody(httptest.NewRecorder(), r, limit, 1)
			_, isTooLong := errors.AsType[*http.MaxBytesError](err)
			if isTooLong != (size > limit) || !isTooLong && (err != nil || len(body) != size) {
				t.Errorf("%d bytes, length known: %v: got %d bytes, %v", size, isKnown, len(body), err)
			}
		}
	}
	cut := httptest.NewRequest("POST", "/", io.MultiReader(strings.NewReader("half"), brokenReader{}))
	if body, err := ReadBody(httptest.NewRecorder(), cut, limit, 1); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a body that ends early: %q, %v", body, err)
	}
}

// brokenReader is the body of a client that disconnects.
type brokenReader struct{}

func (brokenReader) Read([]byte) (int, error) { return 0, io.ErrUnexpectedEOF }

func TestWithoutBudget(t *testing.T) {
	l := FromContext(context.Background())
	if err := l.Reserve(context.Background(), 1<<40); err != nil {
		t.Error(err)
	}
	l.Release(1 << 40)
}
