package main

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"weir/broker/brokertest"
	"weir/client"
	"weir/internal/testkit/testwait"
)

// The cluster to watch can be named in the file of --command-config, which needs no login.
func TestTraceFindsTheCluster(t *testing.T) {
	b := brokertest.Start(t, brokertest.Set("listeners", "PLAINTEXT://localhost:0"))
	file := filepath.Join(t.TempDir(), "client.properties")
	if err := os.WriteFile(file, []byte("bootstrap.servers="+b.Addr()+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, x := range []struct {
		from client.Source
		want []string
	}{
		{client.Source{File: file}, []string{"localhost:8092"}},
		{client.Source{Server: b.Addr()}, []string{"localhost:8092"}},
		{client.Source{}, nil},
	} {
		got, _, err := findConsoles(t.Context(), x.from)
		if err != nil || !slices.Equal(got, x.want) {
			t.Errorf("%+v: got %q, %v; want %q", x.from, got, err, x.want)
		}
	}
	silent := filepath.Join(t.TempDir(), "silent.properties")
	if err := os.WriteFile(silent, []byte("bootstrap.servers="+closedPort+"\ndefault.api.timeout.ms=300\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if code, _, errs := output(nil, "trace", "--command-config", silent); code != 1 || !strings.Contains(errs, "cannot connect to "+closedPort) {
		t.Errorf("weir trace uses another cluster than that of the file: exit code %d, %s", code, errs)
	}
	if _, err := loadWebUser(file); err != nil {
		t.Errorf("a file without a login: %v", err)
	}
}

func TestTraceRejectsAnotherCluster(t *testing.T) {
	_, id, err := findConsoles(t.Context(), client.Source{Server: brokertest.Start(t).Addr()})
	if err != nil {
		t.Fatal(err)
	}
	other := serveConsole(t, "listeners=PLAINTEXT://127.0.0.1:0")
	err = traceAll(testwait.Context(t), process{out: io.Discard, err: io.Discard}, []string{other}, id, "", "")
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
