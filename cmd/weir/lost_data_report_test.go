//go:build unix

package main

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"weir/internal/testkit/testport"
	"weir/internal/testkit/testwait"
)

// A broker returns without its logs, and with data of an earlier cluster.
func TestLostDataIsReported(t *testing.T) {
	t.Parallel()
	dir, controller, web := filepath.Join(t.TempDir(), "data"), testport.FreeAddress(t), testport.FreeAddress(t)
	common := set("controller.listener.names=CONTROLLER", "controller.quorum.voters=100@"+controller, "lost.data.policy=continue")
	startNode(t, append(set("process.roles=controller", "node.id=100", "listeners=CONTROLLER://"+controller,
		"log.dirs="+t.TempDir()), common...)...)
	n := startNode(t, append(set("process.roles=broker", "node.id=1", "listeners=PLAINTEXT://127.0.0.1:0",
		"log.dirs="+dir, "http.listeners=HTTP://"+web), common...)...)
	if err := n.create("orders", 1); err != nil {
		t.Fatal(err)
	}
	get := func(path string) string {
		r := must(http.Get("http://" + web + path))
		defer r.Body.Close()
		return string(must(io.ReadAll(r.Body)))
	}
	awaitMetric := func(line string) {
		testwait.Condition(t, line, func() bool { return strings.Contains(get("/metrics"), "\n"+line) })
	}
	command := func(args ...string) string {
		code, out, errs := output(nil, append(args, "--bootstrap-server", n.addr)...)
		if code != 0 {
			t.Errorf("%v: exit code %d:\n%s%s", args, code, out, errs)
		}
		return out
	}
	awaitMetric("weir_set_aside_bytes 0\n")

	n.signal(syscall.SIGTERM)
	aside := filepath.Join(dir, "set-aside", "20260101T000000Z-key")
	for _, err := range []error{os.RemoveAll(dir), os.MkdirAll(aside, 0o755), os.WriteFile(aside+"/log", make([]byte, 1234), 0o644)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	n.again()
	awaitMetric("weir_cluster_partitions_lost 3\n")
	awaitMetric("weir_cluster_last_loss_timestamp_seconds ")
	awaitMetric("weir_set_aside_bytes 1234\n")
	for name, report := range map[string]string{
		"doctor": command("doctor", "--timeout", "1m"), "doctor --json": command("doctor", "--timeout", "1m", "--json"),
		"cluster status": command("cluster", "status"), "brokers": command("brokers"),
		"/": get("/"), "/brokers": get("/brokers"), "/findings": get("/findings"),
	} {
		if !strings.Contains(report, ": 3 of orders.") || !strings.Contains(report, "1234 bytes of set-aside cluster data in "+aside) {
			t.Errorf("%s:\n%s", name, report)
		}
	}

	if err := os.RemoveAll(aside); err != nil {
		t.Fatal(err)
	}
	awaitMetric("weir_set_aside_bytes 0\n")
	if err := n.create("other", 1); err != nil {
		t.Fatal(err)
	}
	if out := command("doctor", "--timeout", "1m", "--topic", "other"); strings.Contains(out, "orders") || strings.Contains(out, "set-aside") {
		t.Errorf("got removed data, or the loss of another topic:\n%s", out)
	}
}
