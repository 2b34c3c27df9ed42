package proxy

import (
	"bytes"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/testkit/testport"
	"weir/proxy/recording"
)

// A recording contains what clients sent and received, with the proxy's addresses and without
// passwords. Clients that disconnect in the middle of a request leave no goroutines behind.
func TestRecorded(t *testing.T) {
	each(t, func(t *testing.T, v Cluster) {
		before := runtime.NumGoroutine()
		name := filepath.Join(t.TempDir(), "rec")
		to, err := os.Create(name)
		if err != nil {
			t.Fatal(err)
		}
		r, err := recording.Start(to, slog.New(slog.DiscardHandler), 0)
		if err != nil {
			t.Fatal(err)
		}
		f := trio(t)[0]
		v.Name, v.Upstream, v.Listen, v.SASL = "c", []string{f.addr()}, "127.0.0.1:0", users(t, 0)
		p, err := Start(Config{Clusters: []Cluster{v}, Recorder: r})
		if err != nil {
			t.Fatal(err)
		}
		var wg sync.WaitGroup
		for i := range 30 {
			wg.Add(1)
			go func() {
				defer wg.Done()
				nc, err := net.Dial("tcp", p.Addr())
				if err != nil {
					t.Error(err)
					return
				}
				defer nc.Close()
				nc.SetDeadline(time.Now().Add(time.Minute))
				c := &client{Conn: nc, t: t}
				password := "secret"
				if i%3 == 0 {
					password = "sesame"
				}
				if err := c.login("PLAIN", "bob", password); (err == nil) != (i%3 != 0) {
					t.Error(err)
				}
				if i%3 != 0 {
					if _, err := c.try(version(kmsg.NewPtrMetadataRequest(), 12)); err != nil {
						t.Error(err)
					}
				}
				b := requestFrame(produceTo(1, 0, 1, 2), 5, "x")
				nc.Write(b[:len(b)-i])
			}()
		}
		wg.Wait()
		p.Close()
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if bytes.Contains(text, []byte("secret")) || bytes.Contains(text, []byte("sesame")) {
			t.Error("the recording contains a password")
		}
		from, err := recording.NewReader(bytes.NewReader(text))
		if err != nil {
			t.Fatal(err)
		}
		count := map[recording.Kind]int{}
		for {
			x, err := from.Next()
			if err == io.EOF {
				break
			}
			if err != nil {
				t.Fatal(err)
			}
			count[x.Kind]++
		}
		if count[recording.Opened] != 30 || count[recording.Closed] != 30 || count[recording.Request] < 30*3+20 || count[recording.Answer] < 30*3+20 {
			t.Errorf("%v", count)
		}
		for range 10_000 { // the goroutines of the fakes end at their next read
			if runtime.NumGoroutine() <= before+4 {
				return
			}
			wait(t)
		}
		t.Errorf("goroutines: %d, then %d", before, runtime.NumGoroutine())
	})
}

// Clusters that listen on the same port under different addresses are refused as a whole, and no
// listener stays open.
func TestOnePort(t *testing.T) {
	addr := testport.FreeAddress(t)
	_, port, _ := net.SplitHostPort(addr)
	one := Cluster{Name: "one", Upstream: []string{"a:1"}, Listen: addr}
	two := Cluster{Name: "two", Upstream: []string{"b:1"}, Listen: "0.0.0.0:" + port}
	if _, err := Start(Config{Clusters: []Cluster{one, two}}); err == nil || !strings.Contains(err.Error(), `cluster "two": listen`) {
		t.Error(err)
	}
	p, err := Start(Config{Clusters: []Cluster{one}})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	if err := p.Reload([]Cluster{one, two}); err == nil || !strings.Contains(err.Error(), `cluster "two": listen`) {
		t.Error(err)
	}
	dial(t, p.Addr()) // the existing cluster keeps working
}
