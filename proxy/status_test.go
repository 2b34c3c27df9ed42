package proxy

import (
	"io"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func page(p *Proxy, path string) (int, string) {
	w := httptest.NewRecorder()
	p.Status().ServeHTTP(w, httptest.NewRequest("GET", path, nil))
	b, _ := io.ReadAll(w.Body)
	return w.Code, string(b)
}

// Requests are counted by cluster, broker and key, on every path through the proxy.
func TestMetrics(t *testing.T) {
	all := trio(t)
	for _, test := range []struct {
		v    Cluster
		want []string
	}{
		{Cluster{Name: "c"}, []string{
			`weir_proxy_requests_total{broker="bootstrap",cluster="c",key="Metadata"} 1`,
			`weir_proxy_requests_total{broker="2",cluster="c",key="Produce"} 3`,
			`weir_proxy_connections{cluster="c"} 2`,
		}},
		{Cluster{Name: "c", Single: true}, []string{
			`weir_proxy_requests_total{broker="bootstrap",cluster="c",key="Metadata"} 1`,
			`weir_proxy_requests_total{broker="2",cluster="c",key="Produce"} 2`,
			`weir_proxy_requests_total{broker="several",cluster="c",key="Produce"} 1`,
			`weir_proxy_connections{cluster="c"} 1`,
		}},
	} {
		p, _ := start(t, test.v, all[0].addr())
		c := dial(t, p.Addr())
		m := c.ask(version(kmsg.NewPtrMetadataRequest(), 12)).(*kmsg.MetadataResponse)
		if !test.v.Single {
			c = dial(t, address{m.Brokers[1].Host, m.Brokers[1].Port}.String())
		}
		for _, q := range []*kmsg.ProduceRequest{produceTo(1, 1), produceTo(0, 1), produceTo(1, 1, 2)} {
			if q.Acks == 0 {
				c.next++
				c.Write(requestFrame(q, c.next, "test"))
				continue
			}
			c.ask(q)
		}
		missing := func() string {
			_, got := page(p, "/metrics")
			for _, want := range append(test.want, "process_", "go_goroutines", `weir_proxy_request_seconds_count{cluster="c",key="Produce"} 3`) {
				if !strings.Contains(got, want) {
					return "no " + want + " in:\n" + got
				}
			}
			return ""
		}
		for range 10_000 { // a response is counted after it was written
			if missing() == "" {
				break
			}
			wait(t)
		}
		if text := missing(); text != "" {
			t.Error(text)
		}
		if err := p.Reload([]Cluster{{Name: "d", Upstream: []string{all[0].addr()}, Listen: "127.0.0.1:0"}}); err != nil {
			t.Fatal(err)
		}
		if _, got := page(p, "/metrics"); strings.Contains(got, `key="Produce"`) {
			t.Errorf("a removed cluster still has metrics:\n%s", got)
		}
	}
}

// Counting a request allocates only the first time.
func TestMetersAllocate(t *testing.T) {
	p, _ := start(t, Cluster{}, "a:1")
	m := p.clusters[0].meters
	m.meterFor(3, 0)
	if n := testing.AllocsPerRun(1000, func() { m.meterFor(3, 0).countExchange(100, 200, time.Millisecond) }); n != 0 {
		t.Errorf("%.0f allocations per request", n)
	}
}

// A proxy is ready if a broker of any cluster is reachable.
func TestReady(t *testing.T) {
	up := trio(t)[0]
	p, _ := start(t, Cluster{Name: "up"}, up.addr())
	if code, text := page(p, "/readyz"); code != 200 || text != "up: ok\n" {
		t.Error(code, text)
	}
	if err := p.Reload([]Cluster{{Name: "up", Upstream: []string{up.addr()}, Listen: "127.0.0.1:0"}, {Name: "down", Upstream: []string{refusing(t)}, Listen: "127.0.0.1:0"}}); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]int{"/healthz": 200, "/readyz": 200, "/readyz?cluster=down": 503, "/readyz?cluster=up": 200, "/readyz?cluster=x": 503, "/": 404} {
		if code, text := page(p, path); code != want {
			t.Errorf("%s: %d %s", path, code, text)
		}
	}
}
