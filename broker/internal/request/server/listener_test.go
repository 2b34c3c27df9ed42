package server

import (
	"net"
	"slices"
	"testing"

	"weir/config"
)

func TestLocalhostHasBothLoopbackAddresses(t *testing.T) {
	source, err := config.FromSets([]string{"listeners=PLAINTEXT://localhost:7000"})
	if err != nil {
		t.Fatal(err)
	}
	s, _, err := config.Resolve(source)
	if err != nil {
		t.Fatal(err)
	}
	var hosts []string
	all, err := Listen(t.Context(), s, func(network, address string) (net.Listener, error) {
		host, _, _ := net.SplitHostPort(address)
		hosts = append(hosts, host)
		return net.Listen(network, "127.0.0.1:0")
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range all {
		l.Close()
	}
	if !slices.Equal(hosts, []string{"127.0.0.1", "::1"}) || len(all) != 2 || all[1].Endpoint.AdvertisedHost != "localhost" {
		t.Errorf("listens on %v with the listeners %v", hosts, all)
	}
}
