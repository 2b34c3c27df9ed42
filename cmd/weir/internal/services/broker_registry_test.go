package services

import (
	"log/slog"
	"net"
	"strings"
	"testing"

	"weir/cmd/weir/internal/container"
	"weir/config"
)

// TestChooseAccess checks which clients need which login, and where passwords would travel without
// TLS.
func TestChooseAccess(t *testing.T) {
	const (
		sasl = "listeners=A://:1,B://:2 inter.broker.listener.name=A sasl.enabled.mechanisms=PLAIN " +
			"listener.security.protocol.map=A:PLAINTEXT,B:"
		certified = "listeners=SSL://:1 security.inter.broker.protocol=SSL ssl.client.auth=required"
		secured   = " schema.registry.listeners=https://:8081"
	)
	for _, x := range []struct{ settings, want string }{
		{"listeners=PLAINTEXT://:1", "PLAINTEXT"},
		{"listeners=PLAINTEXT://:1 authorizer.class.name=x", "PLAINTEXT"},
		{"listeners=SSL://:1 security.inter.broker.protocol=SSL", "SSL"},
		{sasl + "SASL_PLAINTEXT", "B passwords"},
		{sasl + "SASL_PLAINTEXT schema.registry.authentication.method=NONE", "B passwords warning: admits everybody"},
		{sasl + "SASL_SSL", "B passwords warning: does not use TLS"},
		{sasl + "SSL ssl.client.auth=required", "B warning: rejects all requests"},
		{sasl + "SASL_SSL" + secured, "B passwords"},
		{"listeners=PLAINTEXT://:1 schema.registry.authentication.method=BASIC", "have no passwords"},
		{certified, "use https addresses"},
		{certified + secured, "SSL"},
		{certified + secured + " schema.registry.ssl.client.authentication=REQUIRED", "SSL"},
		{certified + " schema.registry.authentication.method=NONE", "SSL warning: admits everybody"},
	} {
		s := static(t, append([]string{"schema.registry.listeners=:8081"},
			strings.Fields(x.settings)...)...)
		settings, err := readRegistry(s)
		if err != nil {
			t.Fatal(err)
		}
		e := newRunning(t, s).entry
		warning, err := e.checkAPI("the registry", registryPrefix, settings.Login.Method)
		if err != nil {
			if !strings.Contains(err.Error(), x.want) {
				t.Errorf("%s: got the error %v, want %s", x.settings, err, x.want)
			}
			continue
		}
		got := strings.Join(e.Policy().Listeners(), ",")
		if e.Methods().Password {
			got += " passwords"
		}
		want, about, warns := strings.Cut(x.want, " warning: ")
		if got != want || warns != (warning != "") || !strings.Contains(warning, about) {
			t.Errorf("%s: got %q and the warning %q, want %q", x.settings, got, warning, x.want)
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
		b := newRunning(t, s)
		err = b.listenForRegistry(s, nil, slog.New(slog.NewTextHandler(&log, nil)))
		if isDefault && (err != nil || b.registry != nil ||
			!strings.Contains(log.String(), "no schema registry")) {
			t.Errorf("with the default port: %v, %s", err, log.String())
		}
		if !isDefault && err == nil {
			t.Error("a port of the user is ignored")
		}
	}
}
