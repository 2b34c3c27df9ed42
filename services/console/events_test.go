package console

import (
	"net/http"
	"os/exec"
	"testing"
	"testing/synctest"
)

func TestStreamsChallengeOnlyCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startSite(t)
		for accept, want := range map[string]bool{"": true, "text/event-stream": false} {
			q := must(http.NewRequestWithContext(t.Context(), http.MethodGet, s.url+"/trace/events", nil))
			q.SetBasicAuth("bob", "wrong")
			q.Header.Set("Accept", accept)
			resp := must(s.admin.browser.Transport.RoundTrip(q))
			resp.Body.Close()
			if got := resp.Header.Get("WWW-Authenticate"); (got != "") != want {
				t.Errorf("Accept %q: challenge %q", accept, got)
			}
		}
	})
}

// A page's stream outlasts a restart behind a reverse proxy, and does not repeat a denied request.
func TestScriptReconnectsUntilDenied(t *testing.T) {
	if exec.CommandContext(t.Context(), "node", "-e", "Response").Run() != nil {
		t.Skip("needs Node.js to run the script; make test requires only Go")
	}
	script := string(must(static.ReadFile("static/events.js")))
	out, err := exec.CommandContext(t.Context(), "node", "--no-warnings", "-e", script+`
const responses = [new Response(': hi\n\ndata: "a"\n\ndata: "cut'),
  new Response("<html>", {status: 502, headers: {"Content-Type": "text/html"}}),
  new Response("Starting.", {status: 503}), new Response('data: "b"\n\n'), new Response("Denied.", {status: 403})];
globalThis.fetch = async () => responses.shift() ?? process.exit(1);
globalThis.setTimeout = setImmediate;
openEvents("", {get textContent() { return "Waiting." }, set textContent(t) { console.log(t) }}, console.log);`).CombinedOutput()
	const silent = "The server is not responding. Retrying…\n"
	if want := "Waiting.\na\n" + silent + silent + "Starting. Retrying…\nWaiting.\nb\n" + silent + "Denied.\n"; err != nil || string(out) != want {
		t.Errorf("%v: got\n%swant\n%s", err, out, want)
	}
}
