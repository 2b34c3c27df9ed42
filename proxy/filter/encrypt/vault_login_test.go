package encrypt

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/protocol/record"
)

// vaultLogins is a Vault whose tokens come from logins. It passes all other requests on to a
// fakeVault, with the token that it knows.
type vaultLogins struct {
	fakeVault
	mu      sync.Mutex
	token   string
	logins  int
	lookups int
}

func (v *vaultLogins) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	v.mu.Lock()
	defer v.mu.Unlock()
	token := q.Header.Get("X-Vault-Token")
	refuse := func() {
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprint(w, `{"errors":["permission denied"]}`)
	}
	switch q.URL.Path {
	case "/v1/auth/kubernetes/login", "/v1/auth/pods/login", "/v1/auth/approle/login":
		text, _ := io.ReadAll(q.Body)
		body := map[string]string{}
		_ = json.Unmarshal(text, &body)
		isPod := body["role"] == "proxy" && body["jwt"] == "hush-pod"
		isRole := body["role_id"] == "id-1" && body["secret_id"] == "hush-secret"
		if q.Header.Get("X-Vault-Namespace") != "shop" || token != "" || isPod == strings.Contains(q.URL.Path, "approle") || !isPod && !isRole {
			refuse()
			return
		}
		v.logins++
		v.token = fmt.Sprint("hush-", v.logins)
		json.NewEncoder(w).Encode(map[string]any{"auth": map[string]any{"client_token": v.token, "lease_duration": 1200, "renewable": true}})
		return
	case "/v1/auth/token/lookup-self":
		v.lookups++
		if token != v.token {
			refuse()
		}
		return
	}
	if token != v.token || strings.HasSuffix(q.URL.Path, "/weir-bad") {
		refuse()
		return
	}
	q.Header.Set("X-Vault-Token", "hush") // the one that the fakeVault accepts
	v.fakeVault.ServeHTTP(w, q)
}

// The proxy logs in to Vault itself, and again when Vault refuses the token. If Vault refuses only
// a key, it does not.
func TestVaultLogins(t *testing.T) {
	pod, secret := saveFile(t, "hush-pod\n"), saveFile(t, "hush-secret\n")
	for name, c := range map[string]VaultConfig{
		"kubernetes": {Kubernetes: &VaultKubernetes{Role: "proxy", TokenFile: pod}},
		"other path": {Kubernetes: &VaultKubernetes{Role: "proxy", TokenFile: pod, Mount: "pods/"}},
		"approle":    {AppRole: &VaultAppRole{RoleID: "id-1", SecretIDFile: secret}},
	} {
		t.Run(name, func(t *testing.T) {
			vault := &vaultLogins{fakeVault: fakeVault{keys: map[string][]byte{}}}
			server := httptest.NewServer(vault)
			defer server.Close()
			c.URL = server.URL
			c.Mount = "kafka"
			c.Key = "weir-{topic}"
			c.Namespace = "shop"
			log := &memory{}
			f := startWith(t, Config{Vault: &c}, log)
			var b record.Builder
			b.Add(1, nil, []byte("value"))
			seal := func(topic string) error {
				_, err := f.encryptRecords(t.Context(), nil, topic, 12, b.Bytes(), &room{})
				return err
			}
			for _, topic := range []string{"a", "b"} {
				if err := seal(topic); err != nil || vault.logins != 1 {
					t.Fatalf("after %d logins: %v", vault.logins, err)
				}
			}
			if err := seal("bad"); err == nil || vault.logins != 1 || vault.lookups != 1 {
				t.Errorf("a refused key: %v, after %d logins and %d lookups", err, vault.logins, vault.lookups)
			}
			vault.token = "revoked"
			if err := seal("c"); err != nil || vault.logins != 2 {
				t.Errorf("after the token was revoked: %v, %d logins", err, vault.logins)
			}
			f.keys.source.(*vaultSource).login.current.obtained = time.Now().Add(-1200 * time.Second) // the lease is over
			if err := seal("d"); err != nil || vault.logins != 3 {
				t.Errorf("at the end of the lease: %v, %d logins", err, vault.logins)
			}
			if n := strings.Count(log.String(), "level=WARN"); n != 1 || strings.Contains(log.String(), "hush") {
				t.Errorf("the log has a secret, or %d warnings:\n%s", n, log)
			}
		})
	}
}

func TestVaultLoginConfig(t *testing.T) {
	for want, c := range map[string]VaultConfig{
		"needs a role":       {Kubernetes: &VaultKubernetes{}},
		"needs a role-id":    {AppRole: &VaultAppRole{SecretIDFile: "a"}},
		"set one of token":   {Token: "hush", AppRole: &VaultAppRole{RoleID: "a"}},
		"set one of token, ": {Kubernetes: &VaultKubernetes{Role: "a"}, AppRole: &VaultAppRole{RoleID: "a"}},
	} {
		c.URL = "http://vault:8200"
		if _, err := newVaultSource(c, nil); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}
