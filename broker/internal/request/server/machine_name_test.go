package server

import (
	"context"
	"errors"
	"strings"
	"testing"
)

var errNoSuchHost = errors.New("no such host")

// hostTable has the addresses of names, and the name that belongs to each address.
type hostTable struct {
	addresses map[string]string
	names     map[string]string
}

func (h hostTable) LookupHost(_ context.Context, host string) ([]string, error) {
	address, found := h.addresses[strings.TrimSuffix(host, ".")]
	if !found {
		return nil, errNoSuchHost
	}
	return []string{address}, nil
}

func (h hostTable) LookupAddr(_ context.Context, address string) ([]string, error) {
	name, found := h.names[address]
	if !found {
		return nil, errNoSuchHost
	}
	return []string{name + "."}, nil
}

// TestMachineName has the results of Java's InetAddress.getLocalHost().getCanonicalHostName(). The
// exception are names that do not fit their address: Java returns the address.
func TestMachineName(t *testing.T) {
	const pod = "kafka-0.kafka.shop.svc.cluster.local"
	for _, c := range []struct {
		where    string
		hostname string
		table    hostTable
		want     string
	}{
		{"a pod", "kafka-0", hostTable{map[string]string{pod: "10.0.0.7", "kafka-0": "10.0.0.7"}, map[string]string{"10.0.0.7": pod}}, pod},
		{"a container", "f3a9c2", hostTable{map[string]string{"f3a9c2": "172.18.0.2"}, map[string]string{"172.18.0.2": "f3a9c2"}}, "f3a9c2"},
		{
			"a laptop", "laptop",
			hostTable{map[string]string{"localhost": "127.0.0.1", "laptop": "127.0.0.1"}, map[string]string{"127.0.0.1": "localhost"}},
			"localhost",
		},
		{"a name without a reverse entry", "host", hostTable{map[string]string{"host": "10.0.0.7"}, nil}, "host"},
		{
			"a reverse entry that leads nowhere", "host",
			hostTable{map[string]string{"host": "10.0.0.7"}, map[string]string{"10.0.0.7": "static-7.example.net"}},
			"host",
		},
		{"an unknown name", "host", hostTable{}, "localhost"},
	} {
		hostname := func() (string, error) { return c.hostname, nil }
		if got := machineName(t.Context(), hostname, c.table); got != c.want {
			t.Errorf("%s: got %s, want %s", c.where, got, c.want)
		}
	}
	unnamed := func() (string, error) { return "", errors.New("no host name") }
	if got := machineName(t.Context(), unnamed, hostTable{}); got != "localhost" {
		t.Errorf("without a host name: got %s, want localhost", got)
	}
}
