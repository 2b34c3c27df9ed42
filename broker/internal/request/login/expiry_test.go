package login

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/config"
	"weir/security/securitytest"
)

// A broker has no controller listener, but needs its certificate to reach the controllers.
func TestClientCertificateExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := securitytest.NewCA(t, t.TempDir(), "ca") // its certificates are valid for an hour
		settings, _, err := config.Resolve(config.FromMap("test", map[string]string{
			"node.id": "1", "process.roles": "broker", "controller.quorum.voters": "2@127.0.0.1:1",
			"controller.listener.names": "CONTROLLER", "listeners": "PLAINTEXT://127.0.0.1:0",
			"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:SSL",
			"ssl.keystore.type":              "PEM", "ssl.keystore.location": ca.KeyStore(t),
		}))
		if err != nil {
			t.Fatal(err)
		}
		var log bytes.Buffer
		x, err := Open(t.Context(), Config{Settings: settings, Log: slog.New(slog.NewTextHandler(&log, nil)), Now: time.Now})
		if err != nil {
			t.Fatal(err)
		}
		defer x.Close()
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Hour)
		defer cancel()
		x.WarnOfExpiry(ctx)
		if text := log.String(); strings.Count(text, "expires soon") != 1 || strings.Count(text, "has expired") != 1 {
			t.Error(text)
		}
	})
}
