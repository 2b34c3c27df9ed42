package compat

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// encryptedAddress starts a proxy that encrypts all topics of a broker, and returns its address.
func encryptedAddress(t *testing.T, upstream, mode string) string {
	t.Helper()
	dir := t.TempDir()
	keys := filepath.Join(dir, "keys.txt")
	line := "one " + base64.StdEncoding.EncodeToString([]byte(strings.Repeat("k", 32))) + "\n"
	file := filepath.Join(dir, "proxy.yaml")
	config := fmt.Sprintf("clusters:\n- upstream: [%q]\n  listen: 127.0.0.1:0\n  mode: %s\n  filters:\n"+
		"  - encrypt: {topics: ['*'], readers: ['*'], key-file: %s}\n", upstream, mode, keys)
	for name, text := range map[string]string{keys: line, file: config} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return StartProxy(t, "--config", file)[""]
}

// notEncrypted lists the tests of franz-go's client that cannot pass with encrypted records, with
// the reason. docs/reference/filters/encrypt.md has the same list.
var notEncrypted = map[string]string{
	"TestConsumeMaxDecompressBatchBytes": "its batch of 3 MiB fits into max.message.bytes only if it is compressed",
}

// The tests of franz-go's client pass while the proxy encrypts all their records, except those that
// cannot.
func TestEncryptedFranzSuite(t *testing.T) {
	long(t)
	b := StartCluster(t, ClusterConfig{Brokers: 3, Settings: SuiteSettings})[0]
	tests := slices.DeleteFunc(SuiteTests(t, false), func(name string) bool { return notEncrypted[name] != "" })
	for _, mode := range []string{"ports", "single"} {
		t.Run(mode, func(t *testing.T) {
			SuiteRun{Seeds: encryptedAddress(t, b.Addr, mode), Replicas: 1, Tests: tests}.MustPass(t)
		})
	}
}
