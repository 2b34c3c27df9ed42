package main

import (
	"bufio"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestCertificate follows the example in the command's help, but with a free port. The broker then
// asks each client for a certificate, as the comment in its settings says.
func TestCertificate(t *testing.T) {
	certs := filepath.Join(t.TempDir(), "certs")
	for _, args := range [][]string{nil, {"--user", "alice"}, {"kafka-2.example.com", "10.0.0.7"}} {
		code, out, errs := output(nil, append([]string{"certificate", "--dir", certs}, args...)...)
		if code != 0 || !strings.Contains(out, filepath.Join(certs, "ca.pem")) {
			t.Fatalf("certificate %q: exit %d\n%s%s", args, code, out, errs)
		}
	}

	settings, err := os.ReadFile(filepath.Join(certs, "localhost.properties"))
	if err != nil {
		t.Fatal(err)
	}
	published, err := os.ReadFile(filepath.Join(certs, "kafka-2.example.com.properties"))
	if !strings.HasPrefix(string(settings), "listeners=SSL://localhost:9093\n") || !strings.HasPrefix(string(published), "listeners=SSL://:9093\n") {
		t.Errorf("only the second broker must listen on all interfaces (%v):\n%s\n%s", err, settings, published)
	}
	strict := strings.Replace(string(settings), "ssl.client.auth=requested", "ssl.client.auth=required", 1)
	for text, clients := range map[string]map[string]bool{
		string(settings): {"client": true, "alice": true},
		strict:           {"client": false, "alice": true},
	} {
		address := startSecured(t, text)
		for client, welcome := range clients {
			file := filepath.Join(certs, client+".properties")
			code, out, errs := output(nil, "topics", "-b", address, "--command-config", file)
			if (code == 0) != welcome {
				t.Errorf("%s: exit %d, want success: %v\n%s%s\n%s", client, code, welcome, out, errs, text)
			}
		}
	}
}

// startSecured starts a broker with the text of a properties file, and returns its address.
func startSecured(t *testing.T, settings string) string {
	t.Helper()
	dir := t.TempDir()
	file := filepath.Join(dir, "server.properties")
	if err := os.WriteFile(file, []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	c := command(t, "broker", file, "--set", "log.dirs="+filepath.Join(dir, "data"),
		"--set", "listeners=SSL://localhost:0", "--set", "advertised.listeners=SSL://localhost:0")
	c.Stderr = os.Stderr
	out, err := c.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = c.Process.Kill() // fails only if the process has already ended
		_ = c.Wait()
	})
	ready, err := bufio.NewReader(out).ReadString('\n')
	address := regexp.MustCompile(`SSL://(localhost:\d+)`).FindStringSubmatch(ready)
	if err != nil || address == nil {
		t.Fatalf("ready line %q: %v", ready, err)
	}
	return address[1]
}

// TestCertificateKeepsFiles checks that a second call with the same name changes nothing.
func TestCertificateKeepsFiles(t *testing.T) {
	dir := t.TempDir()
	if code, _, errs := output(nil, "certificate", "--dir", dir, "kafka"); code != 0 {
		t.Fatal(errs)
	}
	before, err := os.ReadFile(filepath.Join(dir, "kafka.pem"))
	if err != nil {
		t.Fatal(err)
	}
	code, _, errs := output(nil, "certificate", "--dir", dir, "kafka")
	after, err := os.ReadFile(filepath.Join(dir, "kafka.pem"))
	if code != 1 || !strings.Contains(errs, "kafka.pem exists") || err != nil || string(after) != string(before) {
		t.Errorf("exit %d, %q, %v, changed: %v", code, errs, err, string(after) != string(before))
	}
	for _, name := range []string{"", "../kafka", "a b", "-x"} {
		code, _, errs := output(nil, "certificate", "--dir", dir, "--", name)
		if code != 1 || !strings.Contains(errs, "is not a valid host name or user name") {
			t.Errorf("host %q: exit %d, %q", name, code, errs)
		}
	}
}
