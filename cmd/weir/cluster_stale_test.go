//go:build unix

package main

import (
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
	"testing"

	"weir/internal/testkit/testport"
)

// Without a controller nobody fences killed brokers. /readyz, both commands and the console still
// tell the truth, and say which nodes to start.
func TestStatusWithoutController(t *testing.T) {
	if testing.Short() {
		t.Skip("three processes")
	}
	dir, pages := t.TempDir(), testport.FreeAddress(t)
	first := startNode(t, set("listeners=PLAINTEXT://127.0.0.1:0", "http.listeners="+pages,
		"log.dirs="+filepath.Join(dir, "1"))...)
	var others []*node
	for i := 2; i <= 3; i++ {
		args := set("listeners=PLAINTEXT://127.0.0.1:0", "http.listeners=", "log.dirs="+filepath.Join(dir, strconv.Itoa(i)))
		others = append(others, startNode(t, append(args, "--join", first.addr)...))
	}
	awaitVoters(t, first, 3)
	if err := first.create("t", 3); err != nil {
		t.Fatal(err)
	}
	command := func(args ...string) string {
		_, out, errs := output(nil, append(args, "--bootstrap-server", first.addr)...)
		return out + errs
	}
	page := func(path string) string {
		r, err := http.Get("http://" + pages + path)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Body.Close()
		text, err := io.ReadAll(r.Body)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	want := func(text string, patterns ...string) {
		t.Helper()
		for _, p := range patterns {
			if !regexp.MustCompile(p).MatchString(text) {
				t.Errorf("no %s in\n%s", p, text)
			}
		}
	}
	version := "Weir version: " + regexp.QuoteMeta(release) + `\S* on nodes 1, 2, 3\.`
	want(command("cluster", "status"), version)
	want(command("brokers"), version)

	for _, n := range others { // frozen first, so that neither can vote for fencing the other
		if err := n.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range others {
		n.signal(syscall.SIGKILL)
	}
	const problem = "the cluster has no active controller"
	until(t, "the controller has stepped down", func() bool { return page("/readyz") == problem+"\n" })
	want(page("/readyz?exclude=controller"), "^ok\n$")
	const advice = `Voters: nodes 1, 2, 3\.\sResponding: node 1\.\sStart at least 1 of nodes 2, 3\.`
	want(command("cluster", "status"), "no controller, 3 partitions, at least 3 under-replicated", advice,
		`\n1 .* alive +voter `, `\n2 .* unreachable +voter +\? +0\n`, "node 1: "+problem, "node 3: offline")
	want(command("brokers"), "3 brokers, 2 offline", advice, `\n1 .*`+problem, `\n2 .* down\n`)
	want(page("/brokers"), advice, problem, "<strong>1 of 3", "<strong>none", "at least 3")
	want(page("/"), advice, problem, "1 of 3")
}
