package proxyrun

import (
	"path/filepath"
	"testing"

	"weir/proxy"
	"weir/proxy/file"
)

// The ports of brokers are kept in the state directory, and move with it.
func TestRememberedPorts(t *testing.T) {
	first, second := filepath.Join(t.TempDir(), "a"), filepath.Join(t.TempDir(), "b")
	r := &rememberedPorts{directory: first}
	want := proxy.BrokerPort{Cluster: "europe", Listen: ":19092", Broker: 1, Port: 19094}
	if err := r.remember([]proxy.BrokerPort{want}); err != nil {
		t.Fatal(err)
	}
	if err := r.moveTo(second); err != nil {
		t.Fatal(err)
	}
	for _, directory := range []string{first, second} {
		if got, err := file.ReadPorts(directory); err != nil || len(got) != 1 || got[0] != want {
			t.Error(directory, got, err)
		}
	}
}
