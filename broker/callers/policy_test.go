package callers

import (
	"strings"
	"testing"

	"weir/config"
	"weir/security/web"
)

func resolve(t *testing.T, sets ...string) *config.Static {
	t.Helper()
	s, _, err := config.Resolve(must(config.FromSets(sets)))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestPolicy(t *testing.T) {
	for _, x := range []struct {
		protocols, more, listeners string
		want                       web.Methods
	}{
		{"A:PLAINTEXT,B:SSL", "", "A B", web.Methods{Anonymous: true}},
		{"A:PLAINTEXT,B:SSL", "ssl.client.auth=requested", "A B", web.Methods{Anonymous: true, Certificate: true}},
		{"A:PLAINTEXT,B:SSL", "ssl.client.auth=required", "B", web.Methods{Certificate: true, NeedsCertificate: true}},
		{"A:PLAINTEXT,B:SSL", "listener.name.b.ssl.client.auth=required", "B", web.Methods{Certificate: true, NeedsCertificate: true}},
		{"A:PLAINTEXT,B:SSL", "ssl.client.auth=required " + ListenerNames + "=a", "A", web.Methods{Anonymous: true}},
		{"A:PLAINTEXT,B:SASL_SSL", "ssl.client.auth=required", "B", web.Methods{Password: true}},
		{"A:SSL,B:SASL_SSL", "ssl.client.auth=required", "A B", web.Methods{Password: true, Certificate: true}},
		{"A:SASL_PLAINTEXT,B:SASL_SSL", "listener.name.b.ssl.client.auth=required", "B", web.Methods{Password: true, NeedsCertificate: true}},
		{"A:PLAINTEXT,B:SASL_SSL", "listener.name.b.sasl.enabled.mechanisms=OAUTHBEARER", "B", web.Methods{Token: true}},
		{"A:PLAINTEXT,B:SASL_SSL", "listener.name.b.sasl.enabled.mechanisms=GSSAPI", "B", web.Methods{}},
	} {
		p := must(ReadPolicy(&config.Layers{Static: resolve(t, strings.Fields("listeners=A://:1,B://:2 inter.broker.listener.name=A "+
			"sasl.enabled.mechanisms=PLAIN sasl.mechanism.inter.broker.protocol=PLAIN listener.security.protocol.map="+x.protocols+" "+x.more)...)}))
		if got := strings.Join(p.Listeners(), " "); got != x.listeners || p.Methods != x.want || p.IsWeakened() != (got == "A") {
			t.Errorf("%s %s: follows %s with %+v, weakened %t", x.protocols, x.more, got, p.Methods, p.IsWeakened())
		}
	}
	if _, err := New(resolve(t, ListenerNames+"=TYPO")); err == nil {
		t.Error("an unknown listener is accepted")
	}
}

func TestLoopbackListenerAdmitsNoOtherMachine(t *testing.T) {
	p := must(ReadPolicy(&config.Layers{Static: resolve(t, "listeners=SASL_PLAINTEXT://127.0.0.1:1,SSL://:2",
		"security.inter.broker.protocol=SSL", "ssl.client.auth=required")}))
	if near, far := p.rulesFor("::1"), p.rulesFor("192.0.2.1"); len(near) != 2 || len(far) != 1 || far[0].Name != "SSL" {
		t.Errorf("from loopback: %v; from elsewhere: %v", near, far)
	}
}
