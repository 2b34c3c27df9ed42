package file

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// These mistakes in an encrypt filter fail the check, but the proxy starts with a warning. No request is sent.
func TestCheckedMistakes(t *testing.T) {
	t.Setenv("AZURE_CLIENT_CERTIFICATE_PATH", "client.pem")
	const azure = "azure: {key: 'http://127.0.0.1:1/keys/k', authority: 'http://127.0.0.1:1', tenant: t, client-id: c"
	for source, want := range map[string]string{
		"vault: {url: 'http://127.0.0.1:1', token: '${NAME}'}": "are not expanded: use token-file",
		azure + ", client-secret: '${NAME}'}":                  "are not expanded: use client-secret-file",
		azure + "}":                                            "AZURE_CLIENT_CERTIFICATE_PATH",
	} {
		name := filepath.Join(t.TempDir(), "proxy.yaml")
		text := "clusters:\n- upstream: ['127.0.0.1:1']\n  listen: 127.0.0.1:0\n" +
			"  filters: [{encrypt: {topics: [t], readers: ['*'], " + source + "}}]\n"
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := Check(name); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: the check returns %v, want %q", source, err, want)
		}
		var log strings.Builder
		f, err := ReadLogged(name, slog.New(slog.NewTextHandler(&log, nil)))
		if err != nil {
			t.Fatal(err)
		}
		f.Close()
		if !strings.Contains(log.String(), want) {
			t.Errorf("%s: logged %q, want %q", source, &log, want)
		}
	}
}
