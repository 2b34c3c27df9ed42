package services

import (
	"log/slog"
	"strings"
	"testing"

	"weir/broker/brokertest"
	"weir/config"
	"weir/security/web"
)

// The console must not let anybody do what the listeners of the broker do not allow.
func TestConsoleSetup(t *testing.T) {
	const (
		two        = "listeners=A://:1,B://:2 inter.broker.listener.name=A sasl.enabled.mechanisms=PLAIN listener.security.protocol.map=A:PLAINTEXT,B:"
		authorizer = " authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	)
	for _, x := range []struct {
		settings string
		want     web.Methods
		problem  string
	}{
		{"", web.Methods{Anonymous: true}, ""},
		{two + "SSL", web.Methods{Anonymous: true}, ""},
		{two + "SASL_PLAINTEXT", web.Methods{Password: true}, ""},
		{two + "SASL_PLAINTEXT" + authorizer, web.Methods{Password: true}, ""},
		{two + "SSL ssl.client.auth=required", web.Methods{Certificate: true, NeedsCertificate: true}, ""},
		{two + "SSL ssl.client.auth=requested" + authorizer, web.Methods{Certificate: true}, ""},
		{two + "SSL" + authorizer, web.Methods{}, "needs a listener with authentication"},
		{two + "SSL http.authentication.listener.names=A" + authorizer, web.Methods{Anonymous: true}, ""},
		{"process.roles=controller node.id=1 listeners=C://:1 controller.listener.names=C controller.quorum.voters=1@localhost:1",
			web.Methods{}, "no client listener"},
	} {
		gate, err := newRunning(t, static(t, strings.Fields(x.settings)...)).entry.consoleGate()
		if err != nil && (x.problem == "" || !strings.Contains(err.Error(), x.problem)) {
			t.Errorf("%s: %v", x.settings, err)
		} else if err == nil && gate.Methods() != x.want {
			t.Errorf("%s: %+v, want %+v", x.settings, gate.Methods(), x.want)
		}
	}
}

func TestConsoleConfigs(t *testing.T) {
	s := static(t, "console.read.only=true", "schema.registry.url=http://127.0.0.1:1")
	now := newRunning(t, s)
	now.Start(brokertest.Start(t))
	if c, err := now.consoleSetup(s, nil); err != nil || !c.ReadOnly || c.Client["schema.registry.url"] != "http://127.0.0.1:1" {
		t.Errorf("%+v, %v", c, err)
	}
}

func newRunning(t *testing.T, s *config.Static) *Embedded {
	t.Helper()
	e, err := newEntry(s, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(e.audit.Close)
	return &Embedded{started: make(chan struct{}), entry: e}
}

func static(t *testing.T, settings ...string) *config.Static {
	t.Helper()
	values := map[string]string{}
	for _, pair := range settings {
		name, value, _ := strings.Cut(pair, "=")
		values[name] = value
	}
	s, _, err := config.Resolve(config.FromMap("test", values))
	if err != nil {
		t.Fatal(err)
	}
	return s
}
