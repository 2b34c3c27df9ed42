package httpmemory

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// deadlines is a response that notes the deadlines of its connection.
type deadlines struct {
	*httptest.ResponseRecorder
	read, write time.Time
}

func (d *deadlines) SetReadDeadline(t time.Time) error {
	d.read = t
	return nil
}

func (d *deadlines) SetWriteDeadline(t time.Time) error {
	d.write = t
	return nil
}

// TestStream reads a small and a large part. Only the large one holds memory, and has a deadline.
func TestStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(0)
		w := &deadlines{ResponseRecorder: httptest.NewRecorder()}
		b.Serve(http.HandlerFunc(func(w2 http.ResponseWriter, r *http.Request) {
			s := NewStream(w2, r, 4)
			read := func(size int64) {
				if _, err := io.CopyN(io.Discard, s, size); err != nil {
					t.Fatal(err)
				}
			}
			read(1000)
			if b.pool.Used() != 0 || !w.read.IsZero() || s.Next() {
				t.Errorf("a small part holds %d bytes until %s", b.pool.Used(), w.read)
			}
			read(2 * mib)
			if b.pool.Used() < 4*mib || time.Until(w.read) != stallTime {
				t.Errorf("a large part holds %d bytes, with the deadline %s", b.pool.Used(), w.read)
			}
			time.Sleep(bodyTime - time.Second)
			read(mib)
			if time.Until(w.read) != time.Second {
				t.Errorf("a slow client gets more time until %s", w.read)
			}
			if !s.Next() || b.pool.Used() != 0 || !w.read.IsZero() {
				t.Errorf("after a large part, %d bytes are held until %s", b.pool.Used(), w.read)
			}
		})).ServeHTTP(w, httptest.NewRequest("POST", "/", strings.NewReader(strings.Repeat("x", 4*mib))))
	})
}

// TestStreamsWaitOnce reads large parts while another request holds the memory.
func TestStreamsWaitOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(0)
		release := make(chan struct{})
		go ask(b, 50*mib, release)
		synctest.Wait()
		b.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			s := NewStream(w, r, 80) // 20 MiB for each step
			for i, want := range []time.Duration{patience, 0, 0, patience} {
				if i == 3 {
					time.Sleep(patientEvery)
				}
				s.Next()
				begun := time.Now()
				if _, err := io.CopyN(io.Discard, s, mib); !IsRefusal(err) || time.Since(begun) != want {
					t.Errorf("part %d: %v after %s, want %s", i, err, time.Since(begun), want)
				}
			}
		})).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("POST", "/", strings.NewReader(strings.Repeat("x", 4*mib))))
		close(release)
	})
}

// TestLargeAnswers checks that only a large answer has to be read in time.
func TestLargeAnswers(t *testing.T) {
	for _, held := range []int{0, mib} {
		w := &deadlines{ResponseRecorder: httptest.NewRecorder()}
		answer := strings.Repeat("x", mib)
		New(0).Serve(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
			if err := FromContext(r.Context()).Reserve(r.Context(), held); err != nil {
				t.Error(err)
			}
			if n, err := io.WriteString(out, answer); n != len(answer) || err != nil {
				t.Errorf("%d bytes are written: %v", n, err)
			}
			if w.write.IsZero() != (held == 0) {
				t.Errorf("an answer that holds %d bytes has the deadline %s", held, w.write)
			}
		})).ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
		if w.Body.String() != answer || !w.write.IsZero() {
			t.Errorf("%d bytes arrive, and the next request has the deadline %s", w.Body.Len(), w.write)
		}
	}
}

// A stream whose parts are released slowly waits for them, and never becomes too large.
func TestStreamWaitsForItsOwnParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		New(128*mib).Serve(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			l := FromContext(r.Context())
			for range 20 {
				if err := l.Reserve(r.Context(), mib); err != nil {
					t.Fatal(err)
				}
				time.AfterFunc(time.Second, func() { l.Release(mib) })
				l.AwaitReleases()
			}
		})).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil))
	})
}
