package services

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"weir/client"
	"weir/security/securitytest"
	"weir/security/web"
	"weir/services/console"
)

// Neither service listens in these tests.
func TestLending(t *testing.T) {
	ca := securitytest.NewCA(t, t.TempDir(), "ca")
	const sasl = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
	const jaas = `sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b";`
	key := "ssl.keystore.type=PEM\nssl.keystore.location=" + filepath.ToSlash(ca.KeyStore(t)) + "\n"
	https := key + "ssl.truststore.type=PEM\nssl.truststore.location=" + filepath.ToSlash(ca.File) + "\nssl.client.auth="
	const registry = "schema.registry.url=http://127.0.0.1:1\n" + registryUser + "=a:b"
	for _, c := range []struct {
		name, file, listen, own string
		shares                  bool
		fail                    string // the services that do not start
	}{
		{"password", sasl + jaas, "0.0.0.0:1", "", false, "console rest"},
		{"kcat's file", sasl + "sasl.username=a\nsasl.password=b", ":1", "", false, "console rest"},
		{"certificate", "security.protocol=SSL\n" + key, "192.0.2.1:1", "", false, "console rest"},
		{"registry", registry, "0.0.0.0:1", "", false, "console"},
		{"consent", sasl + jaas, "0.0.0.0:1", "", true, ""},
		{"loopback", sasl + jaas, "localhost:1", "", false, ""},
		{"callers' own", sasl, "0.0.0.0:1", "", false, ""},
		{"no identity", "security.protocol=SSL", "0.0.0.0:1", "", false, ""},
		{"optional certificates", sasl + jaas, "https://0.0.0.0:1", https + "requested", false, "console rest"},
		{"required certificates", sasl + jaas, "https://0.0.0.0:1", https + "required", false, ""},
	} {
		file := writeFile(t, "client.properties", c.file)
		log := slog.New(slog.DiscardHandler)
		rest := RESTOptions{File: writeFile(t, "rest.properties", c.own), ClientFile: file, Listen: c.listen,
			Server: "127.0.0.1:1", Registry: "http://127.0.0.1:1", SharesCredentials: c.shares}
		_, restErr := rest.Resolve(log, func(string) bool { return false })
		settings, err := client.Source{File: file}.Load()
		if err != nil {
			t.Fatal(err)
		}
		own := writeFile(t, "console.properties", strings.ReplaceAll(c.own, "ssl.", "http.ssl."))
		consoleErr := ConfigureConsole(own, c.listen, c.shares, []console.Config{{Client: settings}}, &web.Config{Log: log})
		for service, err := range map[string]error{"rest": restErr, "console": consoleErr} {
			if fails := strings.Contains(c.fail, service); fails != (err != nil) || fails && !strings.Contains(fmt.Sprint(err), "--share-credentials") {
				t.Errorf("%s, %s: got %v, want it to fail: %t", c.name, service, err, fails)
			}
		}
	}
	confluent := RESTOptions{ClientFile: writeFile(t, "client.properties", sasl), Sets: []string{"client." + jaas},
		Listen: "0.0.0.0:1", Server: "127.0.0.1:1", Registry: "http://127.0.0.1:1"}
	if _, err := confluent.Resolve(slog.New(slog.DiscardHandler), func(string) bool { return false }); err != nil {
		t.Errorf("with credentials in Confluent's configs: %v", err)
	}
}
