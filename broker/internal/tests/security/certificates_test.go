package security_test

import (
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
	"weir/security"
	"weir/security/securitytest"
)

// Java accepts certificates that Go refuses. In a trust store, they do not stop the broker. When a
// client presents one, the log says what is wrong with it.
func TestCertificatesThatGoRefuses(t *testing.T) {
	const stores = "../../../../security/keystore/testdata/stores/"
	log := &testbed.Lines{}
	c, err := broker.StartCluster(t.Context(), 1, broker.ClusterConfig{Config: broker.Config{Logger: slog.New(slog.NewTextHandler(log, nil))}, Dir: t.TempDir(), Set: []string{
		"listeners=SSL://localhost:0", "security.inter.broker.protocol=SSL", "ssl.endpoint.identification.algorithm=", "ssl.client.auth=required",
		"ssl.keystore.type=PEM", "ssl.keystore.location=" + stores + "plain.pem", "ssl.truststore.type=PEM", "ssl.truststore.location=" + stores + "odd-authorities.pem",
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if !strings.Contains(log.String(), "CN=brainpool") {
		t.Errorf("the log does not name the authority that is not trusted:\n%s", log)
	}
	for _, client := range []struct{ store, godebug, want string }{
		{"plain.pem", "x509negativeserial=0", ""},
		{"odd-negative-serial.pem", "x509negativeserial=0", "negative serial number"},
		{"odd-negative-serial.pem", "x509negativeserial=1", ""}, // as in the weir command
		{"odd-uri.pem", "x509negativeserial=0", "cannot parse URI"},
		{"odd-sha1.pem", "x509negativeserial=0", "is signed with SHA-1"},
		{"key-RSA.pem", "x509negativeserial=0", "is not signed by a CA in ssl.truststore.location"},
	} {
		t.Setenv("GODEBUG", client.godebug)
		before := len(log.String())
		err := shake(t, c.Addrs()[0], stores+client.store)
		if said := log.String()[before:]; (err == nil) != (client.want == "") || !strings.Contains(said, client.want) {
			t.Errorf("%s with %s: %v, want %q in the log:\n%s", client.store, client.godebug, err, client.want, said)
		}
	}
}

// shake does a TLS handshake with the certificate of a key store. If the broker refuses it, shake
// returns when the broker has closed the connection.
func shake(t *testing.T, addr, store string) error {
	t.Helper()
	settings := map[string]string{"ssl.keystore.type": "PEM", "ssl.keystore.location": store, "ssl.truststore.type": "PEM", "ssl.truststore.location": store}
	ssl, err := security.NewSSL(func(name string) (string, bool) { v, ok := settings[name]; return v, ok })
	if err != nil {
		t.Fatal(err)
	}
	nc, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	config := ssl.Client("kafka.test")
	own := config.GetClientCertificate
	config.VerifyConnection = nil
	config.GetClientCertificate = func(ask *tls.CertificateRequestInfo) (*tls.Certificate, error) {
		ask.AcceptableCAs = nil // present the certificate in any case
		return own(ask)
	}
	secured := tls.Client(nc, config)
	if err := secured.Handshake(); err != nil {
		return err
	}
	// With TLS 1.3, the client learns only now that it was refused. An accepted client gets an
	// answer to a request with an unknown key: the broker closes the connection without an alert.
	if err := nc.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	if _, err := secured.Write([]byte{0, 0, 0, 8, 0x7f, 0xff, 0, 0, 0, 0, 0, 0}); err != nil {
		return err
	}
	if _, err := secured.Read(make([]byte, 1)); err != io.EOF {
		_, _ = io.Copy(io.Discard, nc)
		return err
	}
	return nil
}

func TestCertificateExpiresSoon(t *testing.T) {
	ca := securitytest.NewCA(t, t.TempDir(), "ca") // its certificates are valid for an hour
	c, log := testbed.StartCluster(t, 1, "listeners=SSL://localhost:0", "security.inter.broker.protocol=SSL",
		"ssl.keystore.type=PEM", "ssl.keystore.location="+ca.KeyStore(t), "ssl.truststore.type=PEM", "ssl.truststore.location="+ca.File)
	testbed.Eventually(t, "the log warns", func() bool {
		return strings.Contains(log.String(), "a certificate expires soon")
	})
	expires := testbed.Scrape(t, c.Broker(1))[`weir_certificate_expiry_timestamp_seconds{listener="SSL"}`]
	if left := time.Until(time.Unix(int64(expires), 0)); left <= 0 || left > time.Hour {
		t.Errorf("by the metric, the certificate expires in %v", left)
	}
}
