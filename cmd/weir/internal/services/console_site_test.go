package services

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/client"
	"weir/security/securitytest"
	"weir/security/web"
	"weir/services/console"
)

func TestConsoleFile(t *testing.T) {
	keys := "http.ssl.keystore.type=PEM\nhttp.ssl.keystore.location=" +
		filepath.ToSlash(securitytest.NewCA(t, t.TempDir(), "ca").KeyStore(t))
	const oidc = "console.oidc.issuer.url=https://127.0.0.1:1\nconsole.oidc.client.id=weir\n"
	for _, c := range []struct{ scheme, text, want string }{
		{"https://", keys, "[127.0.0.1:0] [] [] <nil>"},
		{"", oidc + "console.url=https://example.com/kafka\nhttp.trusted.proxies=127.0.0.1", "[example.com] [127.0.0.1/32] <nil>"},
		{"", keys, "no effect without HTTPS"},
		{"https://", "", "cannot serve HTTPS"},
		{"ftp://", "", "is invalid"},
		{"", "console.oidc.isuer.url=x", "unknown config"},
		{"", "console.oidc.client.id=x", "issuer.url must be"},
		{"", "console.schema.files=orders=a.proto", "use TOPIC-value=FILE"},
		{"", "console.schema.files=orders-value=missing.proto#A", "console.schema.files: orders-value: "},
		{"", oidc, "set console.url"},
		{"", oidc + "console.oidc.token=refresh", "access or id"},
		{"", oidc + "console.oidc.parameters=state=1", "remove it"},
	} {
		file := filepath.Join(t.TempDir(), "console.properties")
		if err := os.WriteFile(file, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		server := web.Config{Log: slog.New(slog.DiscardHandler)}
		_, err := readConsoleFile(file, c.scheme+"127.0.0.1:0", &server)
		if got := fmt.Sprint(server.SecuredAddresses, server.Hosts, server.Proxies, err); !strings.Contains(got, c.want) {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

func TestConsoleWarnsOfSharedUser(t *testing.T) {
	for _, jaas := range []string{"", "a user"} {
		var log strings.Builder
		warnIfWeaker(console.Config{Log: slog.New(slog.NewTextHandler(&log, nil)),
			Client: client.Properties{"security.protocol": "SASL_SSL", "sasl.jaas.config": jaas}}, false)
		if (log.Len() > 0) != (jaas != "") {
			t.Errorf("sasl.jaas.config=%s: %q", jaas, log.String())
		}
	}
}
