//go:build weir_lean

package brokertest

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/broker"
)

// TestBuildTag runs this test. A setting that needs a missing part ends the start.
func TestLeanBroker(t *testing.T) {
	Start(t)
	StartCluster(t, 3)
	Start(t, Set("remote.log.storage.system.enable", "true"), Set("rsm.config.dir", t.TempDir()),
		Set("remote.log.storage.manager.class.name", "org.apache.kafka.server.log.remote.storage.LocalTieredStorage"))

	client := filepath.Join(t.TempDir(), "client.properties")
	err := os.WriteFile(client, []byte("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=AWS_MSK_IAM\n"+
		"sasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule required;\n"), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	for part, set := range map[string][]string{
		"S3": {"remote.log.storage.system.enable=true", "rsm.config.storage.s3.bucket.name=kafka"},
		"the mechanism GSSAPI": {"listeners=SASL_PLAINTEXT://127.0.0.1:0", "inter.broker.listener.name=SASL_PLAINTEXT",
			"listener.name.sasl_plaintext.gssapi.sasl.jaas.config=com.sun.security.auth.module.Krb5LoginModule required;"},
		"the mechanism AWS_MSK_IAM": {"branch=" + Start(t).Addr(), "branch.command.config=" + client},
	} {
		logger := slog.New(slog.DiscardHandler)
		settings := append([]string{"listeners=PLAINTEXT://127.0.0.1:0", "log.dirs=" + t.TempDir()}, set...)
		b, err := broker.Start(t.Context(), broker.Config{Settings: resolve(t, logger, settings), Logger: logger})
		if err == nil {
			b.Close()
		}
		if err == nil || !strings.Contains(err.Error(), "the build tag weir_lean excludes "+part) {
			t.Errorf("a broker that needs %s: got %v", part, err)
		}
	}
}
