package main

import (
	"log/slog"
	"net"
	"strings"
	"testing"

	"weir/config"
	"weir/container"
)

// TestChooseAccess checks which clients need which login, and where passwords would travel without
// TLS.
func TestChooseAccess(t *testing.T) {
	const (
		sasl = "listeners=A://:1,B://:2 inter.broker.listener.name=A " +
			"listener.security.protocol.map=A:PLAINTEXT,B:"
		certified = "listeners=SSL://:1 security.inter.broker.protocol=SSL ssl.client.auth=required"
		secured   = " schema.registry.listeners=https://:8081"
	)
	for _, x := range []struct{ settings, want string }{
		{"listeners=PLAINTEXT://:1", "PLAINTEXT"},
		{"listeners=PLAINTEXT://:1 authorizer.class.name=x", "PLAINTEXT"},
		{"listeners=SSL://:1 security.inter.broker.protocol=SSL", "SSL"},
		{sasl + "SASL_PLAINTEXT", "B passwords"},
		{sasl + "SASL_PLAINTEXT schema.registry.authentication.method=NONE", "B"},
		{sasl + "SASL_SSL", "B passwords exposed"},
		{sasl + "SASL_SSL" + secured, "B passwords"},
		{"listeners=PLAINTEXT://:1 schema.registry.authentication.method=BASIC", "have no passwords"},
		{certified, "use https addresses"},
		{certified + secured, "schema.registry.ssl.client.authentication=REQUIRED"},
		{certified + secured + " schema.registry.ssl.client.authentication=REQUIRED", "SSL"},
		{certified + " schema.registry.authentication.method=NONE", ""},
	} {
		s := static(t, append([]string{"schema.registry.listeners=:8081"},
			strings.Fields(x.settings)...)...)
		settings, err := readRegistry(s)
		if err != nil {
			t.Fatal(err)
		}
		a, err := chooseAccess(s, settings)
		if err != nil {
			if !strings.Contains(err.Error(), x.want) {
				t.Errorf("%s: got the error %v, want %s", x.settings, err, x.want)
			}
			continue
		}
		got := a.listener
		if a.passwords {
			got += " passwords"
		}
		if a.exposes {
			got += " exposed"
		}
		if got != x.want {
			t.Errorf("%s: got %q, want %q", x.settings, got, x.want)
		}
	}
}

// TestBusyPort checks that a broker in the image starts although another program has the port of
// its schema registry. A port that the user has set is an error.
func TestBusyPort(t *testing.T) {
	other, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	values := map[string]string{registryListeners: other.Addr().String()}
	for origin, isDefault := range map[string]bool{container.Origin: true, "a file": false} {
		s, _, err := config.Resolve(config.FromMap(origin, values))
		if err != nil {
			t.Fatal(err)
		}
		var log strings.Builder
		r, err := listenForBroker(s, &running{}, nil, slog.New(slog.NewTextHandler(&log, nil)))
		if isDefault && (err != nil || r.Server != nil ||
			!strings.Contains(log.String(), "no schema registry")) {
			t.Errorf("with the default port: %v, %s", err, log.String())
		}
		if !isDefault && err == nil {
			t.Error("a port of the user is ignored")
		}
	}
}
