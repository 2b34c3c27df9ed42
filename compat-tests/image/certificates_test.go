package image

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/exec"
	"github.com/testcontainers/testcontainers-go/wait"

	compat "weir/compat-tests"
)

// Weir in the container trusts public authorities, and those of the user in each place where images
// of Linux look for them.
func TestCertificates(t *testing.T) {
	name := image(t)
	certificates := compat.NewCertificates(t, t.TempDir())
	const bundle = "/etc/ssl/certs/ca-certificates.crt"
	for what, x := range map[string]struct{ file, variable, command string }{
		"folder":   {"/etc/ssl/certs/own.crt", "", "true"},
		"variable": {"/certificates/own.pem", "/certificates/own.pem", "true"},
		"command":  {"/usr/local/share/ca-certificates/own.crt", "", "update-ca-certificates"},
	} {
		t.Run(what, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			c, err := testcontainers.Run(ctx, name, testcontainers.WithWaitStrategy(wait.ForLog("Kafka Server started")),
				testcontainers.WithEnv(map[string]string{
					"KAFKA_LISTENERS": "SSL://:9092", "KAFKA_ADVERTISED_LISTENERS": "SSL://localhost:9092", "KAFKA_INTER_BROKER_LISTENER_NAME": "SSL",
					"KAFKA_SSL_KEYSTORE_TYPE": "PEM", "KAFKA_SSL_KEYSTORE_LOCATION": "/server.pem", "SSL_CERT_FILE": x.variable,
				}),
				testcontainers.WithFiles(
					testcontainers.ContainerFile{HostFilePath: certificates.Server, ContainerFilePath: "/server.pem", FileMode: 0o644},
					testcontainers.ContainerFile{HostFilePath: certificates.CA, ContainerFilePath: x.file, FileMode: 0o644},
					testcontainers.ContainerFile{Reader: strings.NewReader("security.protocol=SSL"), ContainerFilePath: "/client.properties", FileMode: 0o644}))
			testcontainers.CleanupContainer(t, c)
			if err != nil {
				t.Fatal(err)
			}
			script := x.command + " && kafka-topics --bootstrap-server localhost:9092 --command-config /client.properties --list"
			code, out, err := c.Exec(ctx, []string{"sh", "-c", script}, exec.Multiplexed(), exec.WithUser("root"))
			if err != nil {
				t.Fatal(err)
			}
			if text, _ := io.ReadAll(out); code != 0 {
				t.Errorf("a client does not trust the broker's certificate: exit code %d: %s", code, text)
			}
			file, err := c.CopyFileFromContainer(ctx, bundle)
			if err != nil {
				t.Fatal(err)
			}
			defer file.Close()
			text, err := io.ReadAll(file)
			if err != nil {
				t.Fatal(err)
			}
			checkPublic(t, text)
		})
	}
}

// checkPublic checks that a file has the certificates of well-known authorities.
func checkPublic(t *testing.T, bundle []byte) {
	t.Helper()
	found := map[string]bool{}
	for block, rest := pem.Decode(bundle); block != nil; block, rest = pem.Decode(rest) {
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			t.Fatal(err)
		}
		found[c.Subject.CommonName] = true
	}
	for _, name := range []string{"ISRG Root X1", "DigiCert Global Root G2", "GTS Root R1"} {
		if !found[name] {
			t.Errorf("the image does not trust %s; it trusts %d authorities", name, len(found))
		}
	}
}
