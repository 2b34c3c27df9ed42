package install

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestInstallBatches(t *testing.T) {
	home := t.TempDir()
	dir := filepath.Join(home, "Jürgen", "bin")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for program, want := range map[string]string{
		"/100%/weir.exe": "/100%%/weir.exe",
		filepath.Join(home, "Jürgen", "a", "weir.exe"):   "%~dp0../a/weir.exe",
		filepath.Join(home, "Jürgen", "ä", "weir.exe"):   "",
		filepath.Join(home, "Jürgen", "bin", "weir.exe"): "%~dp0weir.exe",
	} {
		n, err := installBatches(program, dir)
		if want == "" {
			if err == nil {
				t.Errorf("%s: no error", program)
			}
			continue
		}
		text, readErr := os.ReadFile(filepath.Join(dir, "kafka-topics.bat"))
		if err != nil || n == 0 || readErr != nil || !strings.HasSuffix(string(text), "\r\n@\""+want+"\" kafka-topics %*\r\n") {
			t.Errorf("%s: %d scripts, %v, %v, %q", program, n, err, readErr, text)
		}
	}
	own := filepath.Join(dir, "kafka-acls.bat")
	if err := os.WriteFile(own, []byte("@echo mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := installBatches("/weir.exe", dir); err == nil || !strings.Contains(err.Error(), own) {
		t.Errorf("over another file: %v", err)
	}
	if text, _ := os.ReadFile(own); string(text) != "@echo mine" {
		t.Errorf("another file was replaced: %q", text)
	}
}
