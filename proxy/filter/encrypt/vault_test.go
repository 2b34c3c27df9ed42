package encrypt

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync"
	"testing"

	"weir/protocol"
	"weir/protocol/record"
)

// fakeVault has the documented API of Vault's transit engine, as far as the filter uses it.
type fakeVault struct {
	mu   sync.Mutex
	keys map[string][]byte // data keys by the name of their key and their ciphertext
}

func (v *fakeVault) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	v.mu.Lock()
	defer v.mu.Unlock()
	fail := func(status int, why string) {
		w.WriteHeader(status)
		fmt.Fprintf(w, `{"errors":[%q]}`, why)
	}
	var body struct {
		Bits       int
		Ciphertext string
	}
	if json.NewDecoder(q.Body).Decode(&body) != nil || q.Method != http.MethodPost {
		fail(http.StatusBadRequest, "malformed request")
		return
	}
	if q.Header.Get("X-Vault-Token") != "hush" || q.Header.Get("X-Vault-Namespace") != "shop" {
		fail(http.StatusForbidden, "permission denied")
		return
	}
	name := path.Base(q.URL.Path)
	switch path.Dir(q.URL.Path) {
	case "/v1/kafka/datakey/plaintext":
		key := make([]byte, body.Bits/8)
		rand.Read(key)
		ciphertext := fmt.Sprint("vault:v1:", len(v.keys))
		v.keys[name+ciphertext] = key
		json.NewEncoder(w).Encode(map[string]any{"data": map[string]any{"plaintext": key, "ciphertext": ciphertext}})
	case "/v1/kafka/decrypt":
		key := v.keys[name+body.Ciphertext]
		if key == nil {
			fail(http.StatusBadRequest, "cipher: message authentication failed")
			return
		}
		json.NewEncoder(w).Encode(map[string]any{"data": map[string]any{"plaintext": key}})
	default:
		fail(http.StatusNotFound, "no handler for route")
	}
}

// Each topic has its own key in Vault. A restarted proxy reads the records of the one before it. If
// Vault refuses the token or is down, clients get retriable errors, and the log has no token.
func TestVault(t *testing.T) {
	server := httptest.NewTLSServer(&fakeVault{keys: map[string][]byte{}})
	defer server.Close()
	read := func(string) ([]byte, error) {
		return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), nil
	}
	log := &memory{}
	start := func(token string) *Filter {
		t.Helper()
		f, err := New(Config{Topics: []string{"*"}, Readers: []string{"*"}, Vault: &VaultConfig{
			URL: server.URL, Mount: "kafka", Key: "weir-{topic}", Namespace: "shop", Token: token, CA: "ca.pem",
		}}, read, slog.New(slog.NewTextHandler(log, nil)))
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	var b record.Builder
	b.Add(1, nil, []byte("value"))
	first := start("hush")
	sealed, err := first.encryptRecords(t.Context(), nil, "t", 12, b.Bytes(), &room{})
	if err != nil {
		t.Fatal(err)
	}
	if got, err := start("hush").decryptRecords(t.Context(), nil, "t", sealed); err != nil || !bytes.Equal(got, b.Bytes()) {
		t.Errorf("another proxy reads %q, error %v", got, err)
	}
	code := func(f *Filter, topic string) protocol.Code {
		_, err := f.decryptRecords(t.Context(), nil, topic, sealed)
		return f.reportFailure(topic, 0, err)
	}
	if got := code(start("hush"), "other"); got != protocol.InvalidRecord {
		t.Error("with the key of another topic:", got)
	}
	if got := code(start("wrong-token"), "t"); got != protocol.KafkaStorageError || !strings.Contains(log.String(), "permission denied") {
		t.Errorf("with a wrong token: %s, log:\n%s", got, log)
	}
	server.Close()
	if got := code(start("hush"), "t"); got != protocol.KafkaStorageError {
		t.Error("while Vault is down:", got)
	}
	if got, err := first.decryptRecords(t.Context(), nil, "t", sealed); err != nil || !bytes.Equal(got, b.Bytes()) {
		t.Errorf("with a key in memory: %q, error %v", got, err)
	}
	if strings.Contains(log.String(), "hush") || strings.Contains(log.String(), "wrong-token") {
		t.Errorf("the log has a token:\n%s", log)
	}
}

func TestVaultConfig(t *testing.T) {
	missing := func(string) ([]byte, error) { return nil, errors.New("no such file") }
	for want, c := range map[string]VaultConfig{
		"invalid vault URL": {URL: "vault:8200", Token: "x"}, "set one of token": {URL: "http://vault:8200"},
		"must not contain a username": {URL: "http://a:b@vault:8200", Token: "x"}, "no such file": {URL: "https://vault:8200", Token: "x", CA: "ca"},
	} {
		if _, err := newVaultSource(c, missing); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}
