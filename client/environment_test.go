package client

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Only a file that declares the provider has variables.
func TestEnvironmentProvider(t *testing.T) {
	t.Setenv("TEST_SECRET", "hush${env:TEST_SECRET}")
	const declared = "config.providers=file, env\nconfig.providers.env.class=" + envProvider + "\n"
	const allowlist = declared + "config.providers.env.param.allowlist.pattern="
	for _, c := range []struct{ text, want, wantErr string }{
		{"a=${env:TEST_SECRET}", "${env:TEST_SECRET}", ""},
		{declared + "a=<${env:TEST_SECRET}>", "<hush${env:TEST_SECRET}>", ""},
		{declared + "a=${env::TEST_SECRET}", "hush${env:TEST_SECRET}", ""},
		{declared + "a=${file:TEST_SECRET} ${TEST_SECRET}", "${file:TEST_SECRET} ${TEST_SECRET}", ""},
		{declared + "a=${env:TEST_UNSET}", "", "a: the environment variable TEST_UNSET is not set"},
		{allowlist + "TEST_.*\na=${env:TEST_SECRET}", "hush${env:TEST_SECRET}", ""},
		{allowlist + "TEST\na=${env:TEST_SECRET}", "", "TEST_SECRET is not allowed"},
		{allowlist + "[", "", "allowlist.pattern is invalid"},
	} {
		file := filepath.Join(t.TempDir(), "client.properties")
		if err := os.WriteFile(file, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		p, err := Source{File: file}.Load()
		if p["a"] != c.want || (err != nil) != (c.wantErr != "") || err != nil && !strings.Contains(err.Error(), c.wantErr) {
			t.Errorf("%q: got %q, error %v", c.text, p["a"], err)
		}
	}
}
