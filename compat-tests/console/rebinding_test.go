package console

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	compat "weir/compat-tests"
)

// The ports are on all interfaces, as in the image, so the test runs in a network namespace.
func TestRebinding(t *testing.T) {
	const inside = "WEIR_COMPAT_IN_NAMESPACE"
	if os.Getenv(inside) == "" {
		binary, err := compat.Binary()
		if err != nil {
			t.Fatal(err)
		}
		cmd := compat.Isolated(t, os.Args[0], "-test.run=^TestRebinding$", "-test.v")
		cmd.Env = append(os.Environ(), inside+"=1", "WEIR_BIN="+binary)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		} else if strings.Contains(string(out), "--- SKIP") {
			t.Skipf("%s", out)
		}
		return
	}
	_, clients := start(t, "schema.registry.listeners=http://0.0.0.0:8081", "rest.listeners=0.0.0.0:8082", "http.hosts=known.example.com")
	produce(t, clients, "orders", "tea")
	b := open(t, "", chromedp.Flag("host-resolver-rules", "MAP * 127.0.0.1"))
	// The page hides what it can of the browser.
	const hidden = `{"User-Agent": "curl/8", "Accept-Language": ""}`
	status := func(method, path string) string {
		return b.eval(fmt.Sprintf(`(() => { const q = new XMLHttpRequest(); q.open(%q, %q, false);
			for (const [name, value] of Object.entries(%s)) q.setRequestHeader(name, value);
			q.send(); return q.status })()`, method, path, hidden))
	}
	for host, want := range map[string]string{
		"page.example.com": "421 421 421 421", "known.example.com": "200 404 200 404", "kafka": "200 404 200 404",
	} {
		b.visit("http://" + host + ":8081/subjects")
		got := []string{status("GET", "/subjects"), status("DELETE", "/subjects/a")}
		b.visit("http://" + host + ":8082/topics")
		got = append(got, status("GET", "/topics/orders"), status("DELETE", "/consumers/g/instances/i"))
		if strings.Join(got, " ") != want {
			t.Errorf("a page of %s gets the statuses %v, want %s", host, got, want)
		}
	}
}
