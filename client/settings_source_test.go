package client

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Load only resolves the address. Nothing connects to it.
func TestNearMissOfBootstrapServers(t *testing.T) {
	for text, warns := range map[string]bool{
		"": false, "client.id=a": false, "bootstrap.controllers=a:1": false,
		"bootstrap.server=a:1": true, "BOOTSTRAP_SERVERS=a:1": true, "boostrap.servers=a:1": true,
		"spring.kafka.bootstrap-servers=a:1": true,
	} {
		var warnings strings.Builder
		s := Source{File: filepath.Join(t.TempDir(), "c"), Otherwise: "localhost:9092", Warnings: &warnings}
		if err := os.WriteFile(s.File, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		p, err := s.Load()
		if err != nil || p["bootstrap.servers"] != "localhost:9092" ||
			warns != strings.Contains(warnings.String(), "did you mean bootstrap.servers? Using localhost:9092") {
			t.Errorf("%q: got %v, %v, and the warning %q", text, p, err, warnings.String())
		}
	}
}

func TestTokenEndpointInClearText(t *testing.T) {
	for scheme, want := range map[string]bool{"http": true, "https": false} {
		file := filepath.Join(t.TempDir(), "client.properties")
		if err := os.WriteFile(file, []byte("security.protocol=SASL_SSL\nsasl.mechanism=OAUTHBEARER\n"+
			"sasl.oauthbearer.token.endpoint.url="+scheme+"://idp/token"), 0o600); err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		_, err := Source{File: file, Warnings: &out}.Load()
		if err != nil || strings.Contains(out.String(), "clear text") != want {
			t.Errorf("%s: %q, %v", scheme, out.String(), err)
		}
	}
}

func TestLibrdkafkaTLS(t *testing.T) {
	file := filepath.ToSlash(filepath.Join(t.TempDir(), "c"))
	for _, c := range []struct{ text, trusted, warning string }{
		{"ssl.ca.location=" + file, file + "PEM", ""},
		{"ssl.ca.location=" + file + "\nssl.truststore.location=java", "java", ""},
		{"ssl.ca.location=" + file + ".missing", "", "ssl.ca.location, which is ignored"},
		{"ssl.certificate.location=a", "", "set ssl.keystore.location"},
	} {
		if err := os.WriteFile(file, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		var warnings strings.Builder
		p, err := Source{File: file, Warnings: &warnings}.Load()
		if err != nil || p["ssl.truststore.location"]+p["ssl.truststore.type"] != c.trusted ||
			!strings.Contains(warnings.String(), c.warning) || c.warning == "" && warnings.Len() > 0 {
			t.Errorf("%q: got %v, %v, and the warning %q", c.text, p, err, warnings.String())
		}
	}
}
