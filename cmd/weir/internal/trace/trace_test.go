package trace

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"weir/broker/brokertest"
	"weir/client"
)

const closedPort = "127.0.0.1:1"

// The cluster to watch can be named in a properties file, which needs no login.
func TestFindConsoles(t *testing.T) {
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
		{client.Source{Server: closedPort + "," + b.Addr()}, []string{"localhost:8092"}},
		{client.Source{}, nil},
	} {
		got, _, err := FindConsoles(t.Context(), x.from)
		if err != nil || !slices.Equal(got, x.want) {
			t.Errorf("%+v: got %q, %v; want %q", x.from, got, err, x.want)
		}
	}
	if _, err := loadWebUser(file); err != nil {
		t.Errorf("a file without a login: %v", err)
	}
}

func TestConsoleWithoutScheme(t *testing.T) {
	err := Run(t.Context(), Options{Consoles: []string{closedPort}}, io.Discard, io.Discard)
	if err == nil || !strings.Contains(err.Error(), "connection refused") {
		t.Errorf("got the error %v", err)
	}
}
