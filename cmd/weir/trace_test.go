package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/broker/brokertest"
	"weir/client"
	"weir/cmd/weir/internal/trace"
	"weir/internal/testkit/testwait"
)

// The cluster to watch can be named in the file of --command-config.
func TestTraceFindsTheCluster(t *testing.T) {
	silent := filepath.Join(t.TempDir(), "silent.properties")
	if err := os.WriteFile(silent, []byte("bootstrap.servers="+closedPort+"\ndefault.api.timeout.ms=300\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if code, _, errs := output(nil, "trace", "--command-config", silent); code != 1 || !strings.Contains(errs, "cannot connect to "+closedPort) {
		t.Errorf("weir trace uses another cluster than that of the file: exit code %d, %s", code, errs)
	}
}

func TestTraceRejectsAnotherCluster(t *testing.T) {
	_, id, err := trace.FindConsoles(t.Context(), client.Source{Server: brokertest.Start(t).Addr()})
	if err != nil {
		t.Fatal(err)
	}
	other := serveConsole(t, "listeners=PLAINTEXT://127.0.0.1:0")
	err = trace.Run(testwait.Context(t), trace.Options{Consoles: []string{other}, ClusterID: id}, io.Discard, io.Discard)
	if err == nil || !strings.Contains(err.Error(), "not to "+id) {
		t.Errorf("got the error %v", err)
	}
}

func TestTraceUsesGivenConsoleWithBootstrapServer(t *testing.T) {
	t.Parallel()
	b, other := brokertest.Start(t), serveConsole(t, "listeners=PLAINTEXT://127.0.0.1:0")
	code, _, errs := output(nil, "trace", "-b", b.Addr(), "--at", other)
	if code != 1 || !strings.Contains(errs, strings.TrimPrefix(other, "http://")) || !strings.Contains(errs, "not to "+b.ClusterID()) {
		t.Errorf("exit code %d, %s", code, errs)
	}
}
