package encrypt

import (
	"bytes"
	"context"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/protocol"
	"weir/protocol/record"
)

// No test may ask the real services of a cloud: these values are no hosts.
func init() {
	os.Setenv("AZURE_POD_IDENTITY_AUTHORITY_HOST", "none:")
	os.Setenv("GCE_METADATA_HOST", "not a host")
	for _, name := range []string{
		"AZURE_TENANT_ID", "AZURE_CLIENT_ID", "AZURE_CLIENT_SECRET", "AZURE_FEDERATED_TOKEN_FILE", "AZURE_AUTHORITY_HOST",
		"IDENTITY_ENDPOINT", "IDENTITY_HEADER", "GOOGLE_APPLICATION_CREDENTIALS",
		"AZURE_CLIENT_CERTIFICATE_PATH", "AZURE_USERNAME", "MSI_ENDPOINT", "IDENTITY_SERVER_THUMBPRINT",
	} {
		os.Unsetenv(name)
	}
}

// fakeCloud has the documented key services and logins of Azure and Google, as far as the filter
// uses them. The key services accept only the latest token.
type fakeCloud struct {
	t       *testing.T
	mu      sync.Mutex
	server  *httptest.Server
	logins  []string // which way each login took
	token   string
	version int // of the key
	keys    map[string]fakeDataKey
	refused string         // the name of a key that is refused
	account *rsa.PublicKey // that of the service account
}

func startCloud(t *testing.T) *fakeCloud {
	c := &fakeCloud{t: t, version: 1, keys: map[string]fakeDataKey{}}
	c.server = httptest.NewServer(c)
	t.Cleanup(c.server.Close)
	return c
}

func (c *fakeCloud) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	text, _ := io.ReadAll(q.Body)
	q.Body = io.NopCloser(bytes.NewReader(text))
	if way := c.findLogin(q); way != "" {
		c.logins = append(c.logins, way)
		c.token = fmt.Sprint("hush-", len(c.logins))
		lasts := any(3600)
		if strings.HasPrefix(way, "azure machine") {
			lasts = "3600"
		}
		json.NewEncoder(w).Encode(map[string]any{"access_token": c.token, "expires_in": lasts, "token_type": "Bearer"})
		return
	}
	if strings.Contains(q.URL.Path, "token") || strings.HasPrefix(q.URL.Path, "/tenant") {
		w.WriteHeader(http.StatusBadRequest)
		fmt.Fprintf(w, `{"error":"invalid_client","error_description":"Invalid secret. Trace ID: %d"}`, time.Now().UnixNano())
		return
	}
	if q.Header.Get("Authorization") != "Bearer "+c.token {
		w.WriteHeader(http.StatusUnauthorized)
		fmt.Fprint(w, `{"error":{"code":"Unauthorized","message":"the token is invalid","status":"UNAUTHENTICATED"}}`)
		return
	}
	if strings.HasPrefix(q.URL.Path, "/keys/") {
		c.serveAzure(w, q)
	} else {
		c.serveGoogle(w, q)
	}
}

// findLogin returns which way of a login a request has taken, or "" if it is wrong or no login.
func (c *fakeCloud) findLogin(q *http.Request) string {
	query := q.URL.Query()
	is := func(want map[string]string, form url.Values) bool {
		for name, value := range want {
			if form.Get(name) != value {
				return false
			}
		}
		return true
	}
	switch q.URL.Path {
	case "/tenant/oauth2/v2.0/token":
		if q.ParseForm() != nil || !is(map[string]string{
			"grant_type": "client_credentials", "client_id": "app", "scope": "https://vault.azure.net/.default",
		}, q.PostForm) {
			return ""
		}
		if is(map[string]string{"client_secret": "hush-secret"}, q.PostForm) {
			return "azure secret"
		}
		if is(map[string]string{
			"client_assertion_type": "urn:ietf:params:oauth:client-assertion-type:jwt-bearer", "client_assertion": "hush-pod",
		}, q.PostForm) {
			return "azure pod"
		}
	case "/metadata/identity/oauth2/token":
		if q.Method == http.MethodGet && q.Header.Get("Metadata") == "true" && is(map[string]string{
			"resource": "https://vault.azure.net", "api-version": "2018-02-01", "client_id": "",
		}, query) {
			return "azure machine"
		}
	case "/msi/token":
		if q.Header.Get("X-IDENTITY-HEADER") == "hush-header" && is(map[string]string{
			"resource": "https://vault.azure.net", "api-version": "2019-08-01", "client_id": "app",
		}, query) {
			return "azure container"
		}
	case "/computeMetadata/v1/instance/service-accounts/default/token":
		if q.Header.Get("Metadata-Flavor") == "Google" {
			return "google machine"
		}
	case "/token":
		if q.ParseForm() == nil && is(map[string]string{"grant_type": "urn:ietf:params:oauth:grant-type:jwt-bearer"}, q.PostForm) &&
			c.isSigned(q.PostForm.Get("assertion")) {
			return "google account"
		}
	case "/v1/token":
		if q.ParseForm() == nil && is(map[string]string{
			"grant_type": "urn:ietf:params:oauth:grant-type:token-exchange", "audience": "//iam.googleapis.com/pool",
			"subject_token": "hush-pod", "subject_token_type": "urn:ietf:params:oauth:token-type:jwt",
			"requested_token_type": "urn:ietf:params:oauth:token-type:access_token",
			"scope":                "https://www.googleapis.com/auth/cloudkms",
		}, q.PostForm) {
			return "google pod"
		}
	}
	return ""
}

// isSigned checks the JWT of a service account.
func (c *fakeCloud) isSigned(token string) bool {
	parts := strings.Split(token, ".")
	if len(parts) != 3 || c.account == nil {
		return false
	}
	hash := sha256.Sum256([]byte(parts[0] + "." + parts[1]))
	signature, _ := base64.RawURLEncoding.DecodeString(parts[2])
	var header struct{ Alg, Kid string }
	var claims struct {
		Iss, Scope, Aud string
		Iat, Exp        int64
	}
	for i, to := range []any{&header, &claims} {
		text, _ := base64.RawURLEncoding.DecodeString(parts[i])
		if json.Unmarshal(text, to) != nil {
			return false
		}
	}
	return rsa.VerifyPKCS1v15(c.account, crypto.SHA256, hash[:], signature) == nil &&
		header.Alg == "RS256" && header.Kid == "key-7" && claims.Iss == "proxy@shop" && claims.Aud == c.server.URL+"/token" &&
		claims.Scope == "https://www.googleapis.com/auth/cloudkms" && claims.Exp-claims.Iat == 3600
}

func (c *fakeCloud) serveAzure(w http.ResponseWriter, q *http.Request) {
	fail := func(status int, code, why string) {
		w.WriteHeader(status)
		json.NewEncoder(w).Encode(map[string]any{"error": map[string]string{"code": code, "message": why}})
	}
	parts := strings.Split(q.URL.Path, "/") // "", keys, name, version, operation
	var body struct{ Alg, Value string }
	if json.NewDecoder(q.Body).Decode(&body) != nil || len(parts) != 5 || body.Alg != "RSA-OAEP-256" || q.URL.Query().Get("api-version") != "7.4" {
		fail(http.StatusBadRequest, "BadParameter", "malformed request")
		return
	}
	name, version := parts[2], parts[3]
	if name == c.refused {
		fail(http.StatusForbidden, "Forbidden", "Operation is not allowed on a disabled key.")
		return
	}
	value, err := base64.RawURLEncoding.DecodeString(body.Value)
	if err != nil {
		fail(http.StatusBadRequest, "BadParameter", "value is not in base64url")
		return
	}
	switch parts[4] {
	case "wrapkey":
		if version == "" {
			version = fmt.Sprintf("%032d", c.version)
		}
		ciphertext := fmt.Sprint("azure", len(c.keys))
		c.keys[ciphertext] = fakeDataKey{id: name + "/" + version, key: value}
		json.NewEncoder(w).Encode(map[string]string{
			"kid": c.server.URL + "/keys/" + name + "/" + version, "value": base64.RawURLEncoding.EncodeToString([]byte(ciphertext)),
		})
	case "unwrapkey":
		if made := c.keys[string(value)]; made.id == name+"/"+version {
			json.NewEncoder(w).Encode(map[string]string{"kid": "", "value": base64.RawURLEncoding.EncodeToString(made.key)})
			return
		}
		fail(http.StatusBadRequest, "BadParameter", "The parameter is incorrect.")
	}
}

func (c *fakeCloud) serveGoogle(w http.ResponseWriter, q *http.Request) {
	fail := func(code int, status, why string) {
		w.WriteHeader(code)
		json.NewEncoder(w).Encode(map[string]any{"error": map[string]any{"code": code, "message": why, "status": status}})
	}
	sum := func(data []byte) string {
		return strconv.FormatUint(uint64(crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli))), 10)
	}
	var body struct {
		Plaintext, Ciphertext, AdditionalAuthenticatedData []byte
		PlaintextCrc32c, CiphertextCrc32c                  string
		AdditionalAuthenticatedDataCrc32c                  string
	}
	name, operation, _ := strings.Cut(strings.TrimPrefix(q.URL.Path, "/v1/projects/p/locations/l/keyRings/r/cryptoKeys/"), ":")
	switch err := json.NewDecoder(q.Body).Decode(&body); {
	case err != nil || body.AdditionalAuthenticatedDataCrc32c != sum(body.AdditionalAuthenticatedData):
		fail(http.StatusBadRequest, "INVALID_ARGUMENT", "malformed request")
		return
	case name == c.refused:
		fail(http.StatusBadRequest, "FAILED_PRECONDITION", "the key is not enabled, current state is: DISABLED.")
		return
	}
	topic := string(body.AdditionalAuthenticatedData)
	switch operation {
	case "encrypt":
		if body.PlaintextCrc32c != sum(body.Plaintext) {
			fail(http.StatusBadRequest, "INVALID_ARGUMENT", "The checksum is wrong.")
			return
		}
		ciphertext := fmt.Append(nil, "google", len(c.keys))
		c.keys[string(ciphertext)] = fakeDataKey{id: name, topic: topic, key: body.Plaintext}
		json.NewEncoder(w).Encode(map[string]any{
			"name": name + "/cryptoKeyVersions/1", "ciphertext": ciphertext, "ciphertextCrc32c": sum(ciphertext),
			"verifiedPlaintextCrc32c": true, "verifiedAdditionalAuthenticatedDataCrc32c": true,
		})
	case "decrypt":
		made := c.keys[string(body.Ciphertext)]
		if body.CiphertextCrc32c != sum(body.Ciphertext) || made.id != name || made.topic != topic {
			fail(http.StatusBadRequest, "INVALID_ARGUMENT", "Decryption failed: verify that 'name' refers to the correct CryptoKey.")
			return
		}
		json.NewEncoder(w).Encode(map[string]any{"plaintext": made.key, "plaintextCrc32c": sum(made.key), "usedPrimary": true})
	}
}

// saveFile returns the name of a new file.
func saveFile(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// azure and google return the configuration of the filter for a key of the fake cloud.
func (c *fakeCloud) azure(key string) Config {
	return Config{Azure: &AzureConfig{Key: c.server.URL + "/keys/" + key}}
}

func (c *fakeCloud) google(key string) Config {
	return Config{Google: &GoogleConfig{Key: "projects/p/locations/l/keyRings/r/cryptoKeys/" + key, Endpoint: c.server.URL}}
}

// startWith starts a filter with a source of keys.
func startWith(t *testing.T, c Config, log *memory) *Filter {
	t.Helper()
	c.Topics = []string{"*"}
	c.Readers = []string{"*"}
	f, err := New(c, os.ReadFile, slog.New(slog.NewTextHandler(log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	return f
}

// Each way to log in leads to data keys. A restarted proxy reads the records of the one before it,
// also after the key was rotated. No log has a secret.
func TestCloudLogins(t *testing.T) {
	cloud := startCloud(t)
	private, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	cloud.account = &private.PublicKey
	account, err := json.Marshal(map[string]string{
		"type": "service_account", "client_email": "proxy@shop", "private_key_id": "key-7", "private_key": pemOf(t, private),
		"token_uri": cloud.server.URL + "/token",
	})
	if err != nil {
		t.Fatal(err)
	}
	pod := saveFile(t, "hush-pod\n")
	federated := fmt.Sprintf(`{"type": "external_account", "audience": "//iam.googleapis.com/pool", "token_url": "%s/v1/token",
		"subject_token_type": "urn:ietf:params:oauth:token-type:jwt", "credential_source": {"file": %q}}`, cloud.server.URL, pod)
	azure := map[string]string{"AZURE_TENANT_ID": "tenant", "AZURE_CLIENT_ID": "app", "AZURE_AUTHORITY_HOST": cloud.server.URL}
	for _, x := range []struct {
		way     string
		environ map[string]string
		config  Config
	}{
		{"azure secret", map[string]string{"AZURE_CLIENT_SECRET": "hush-secret"}, cloud.azure("k-{topic}")},
		{"azure pod", map[string]string{"AZURE_FEDERATED_TOKEN_FILE": pod}, cloud.azure("k")},
		{"azure machine", map[string]string{"AZURE_CLIENT_ID": "", "AZURE_POD_IDENTITY_AUTHORITY_HOST": cloud.server.URL}, cloud.azure("k")},
		{"azure container", map[string]string{"IDENTITY_ENDPOINT": cloud.server.URL + "/msi/token", "IDENTITY_HEADER": "hush-header"}, cloud.azure("k")},
		{"google account", map[string]string{"GOOGLE_APPLICATION_CREDENTIALS": saveFile(t, string(account))}, cloud.google("k-{topic}")},
		{"google pod", map[string]string{"GOOGLE_APPLICATION_CREDENTIALS": saveFile(t, federated)}, cloud.google("k")},
		{"google machine", map[string]string{"GCE_METADATA_HOST": strings.TrimPrefix(cloud.server.URL, "http://")}, cloud.google("k")},
	} {
		t.Run(x.way, func(t *testing.T) {
			for name, value := range azure {
				t.Setenv(name, value)
			}
			for name, value := range x.environ {
				t.Setenv(name, value)
			}
			log := &memory{}
			cloud.logins = nil
			first := startWith(t, x.config, log)
			var b record.Builder
			b.Add(1, nil, []byte("value"))
			sealed, err := first.encryptRecords(t.Context(), nil, "t", 12, b.Bytes(), &room{})
			if err != nil {
				t.Fatal(err)
			}
			if len(cloud.logins) != 1 || cloud.logins[0] != x.way {
				t.Errorf("the logins are %q", cloud.logins)
			}
			cloud.version++
			second := startWith(t, x.config, log)
			if got, err := second.decryptRecords(t.Context(), nil, "t", sealed); err != nil || !bytes.Equal(got, b.Bytes()) {
				t.Errorf("another proxy reads %q, error %v", got, err)
			}
			// The second login has ended the token of the first, which logs in again.
			if _, err := first.encryptRecords(t.Context(), nil, "u", 12, b.Bytes(), &room{}); err != nil || len(cloud.logins) != 3 {
				t.Errorf("with a token that has ended: %v, logins %q", err, cloud.logins)
			}
			if strings.Contains(log.String(), "hush") || strings.Contains(log.String(), "WARN") {
				t.Errorf("the log has a secret or a warning:\n%s", log)
			}
		})
	}
}

// pemOf returns a private key in the form of Google's files.
func pemOf(t *testing.T, key *rsa.PrivateKey) string {
	t.Helper()
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
}

// A key that a service refuses, and records from another key, are no trouble for other topics. The
// log names each cause once.
func TestCloudRefusals(t *testing.T) {
	cloud := startCloud(t)
	t.Setenv("AZURE_POD_IDENTITY_AUTHORITY_HOST", cloud.server.URL)
	t.Setenv("GCE_METADATA_HOST", strings.TrimPrefix(cloud.server.URL, "http://"))
	for name, c := range map[string]Config{"azure": cloud.azure("{topic}"), "google": cloud.google("{topic}")} {
		t.Run(name, func(t *testing.T) {
			log := &memory{}
			f := startWith(t, c, log)
			var b record.Builder
			b.Add(1, nil, []byte("value"))
			seal := func(topic string) ([]byte, error) {
				return f.encryptRecords(t.Context(), nil, topic, 12, b.Bytes(), &room{})
			}
			cloud.refused = ""
			sealed, err := seal("good")
			if err != nil {
				t.Fatal(err)
			}
			code := func(f *Filter, topic string) protocol.Code {
				_, err := f.decryptRecords(t.Context(), nil, topic, sealed)
				return f.reportFailure(topic, 0, err)
			}
			other := startWith(t, c, &memory{})
			if got := code(other, "other"); got != protocol.InvalidRecord {
				t.Error("as a record of another topic:", got)
			}
			cloud.refused = "bad"
			for range 3 {
				if _, err := seal("bad"); err == nil {
					t.Error("a refused key encrypts")
				}
				if _, err := seal("fine"); err != nil {
					t.Error("another topic:", err)
				}
			}
			if n := strings.Count(log.String(), "level=WARN"); n != 1 || !strings.Contains(log.String(), "topic=bad") {
				t.Errorf("the log has %d warnings:\n%s", n, log)
			}
			cloud.refused = "good"
			if got := code(startWith(t, c, log), "good"); got != protocol.KafkaStorageError {
				t.Error("while the key is disabled:", got)
			}
		})
	}
}

// A login that takes longer than a request waits is there for the next request. Meanwhile, topics
// go on with the keys in memory.
func TestSlowLogin(t *testing.T) {
	cloud := startCloud(t)
	asked, answer := make(chan bool, 1), make(chan bool)
	slow := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		asked <- true
		<-answer
		cloud.ServeHTTP(w, q)
	}))
	defer slow.Close()
	t.Setenv("AZURE_POD_IDENTITY_AUTHORITY_HOST", slow.URL)
	log := &memory{}
	f := startWith(t, cloud.azure("k"), log)
	var b record.Builder
	b.Add(1, nil, []byte("value"))
	ctx, cancel := context.WithCancelCause(t.Context())
	go func() {
		<-asked
		cancel(context.DeadlineExceeded)
	}()
	_, err := f.encryptRecords(ctx, nil, "t", 12, b.Bytes(), &room{})
	if err == nil || !strings.Contains(err.Error(), "has not responded yet") || log.String() != "" {
		t.Errorf("without a login: %v, log:\n%s", err, log)
	}
	close(answer)
	if _, err := f.encryptRecords(t.Context(), nil, "t", 12, b.Bytes(), &room{}); err != nil {
		t.Error("after the login:", err)
	}
	if len(cloud.logins) != 1 {
		t.Errorf("the logins are %q", cloud.logins)
	}
}

func TestCloudConfig(t *testing.T) {
	file := func(text string) Config {
		return Config{Google: &GoogleConfig{Key: "projects/p/locations/l/keyRings/r/cryptoKeys/k", Credentials: saveFile(t, text)}}
	}
	const external = `{"type": "external_account", "audience": "a", "token_url": "https://sts", `
	for _, x := range []struct {
		config Config
		want   string
	}{
		{Config{Azure: &AzureConfig{}}, "invalid key"},
		{Config{Azure: &AzureConfig{Key: "https://shop.vault.azure.net/secrets/a"}}, "the URL of a key"},
		{Config{Azure: &AzureConfig{Key: "https://shop.vault.azure.net/keys/a/b/c"}}, "the URL of a key"},
		{Config{Azure: &AzureConfig{Key: "https://shop.vault.azure.net/keys/a", ClientSecret: "hush"}}, "set tenant and client-id"},
		{Config{Azure: &AzureConfig{Key: "https://shop.vault.azure.net/keys/a", ClientSecret: "hush", ClientSecretFile: "b"}}, "either"},
		{Config{Azure: &AzureConfig{Key: "https://v/keys/a", ClientSecret: "hush", Tenant: "t", ClientID: "i", Authority: "login"}}, "invalid authority"},
		{Config{Google: &GoogleConfig{Key: "orders"}}, "the name of a key"},
		{Config{Google: &GoogleConfig{Key: "projects/p/locations/l/keyRings/r/cryptoKeys/k", Endpoint: "kms"}}, "invalid endpoint"},
		{file("{}"), "want service_account or external_account"},
		{file("key"), "is not a Google credentials file"},
		{file(`{"type": "service_account"}`), "client_email"},
		{file(`{"type": "service_account", "client_email": "a"}`), "private_key"},
		{file(external + `"credential_source": {"executable": {}}}`), "others are not supported"},
		{file(external + `"credential_source": {"file": "a", "format": {"type": "json"}}}`), "subject_token_field_name"},
		{file(external + `"credential_source": {"file": "a"}, "service_account_impersonation_url": "iam"}`), "invalid"},
	} {
		if _, err := newSource(x.config, os.ReadFile); err == nil || !strings.Contains(err.Error(), x.want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("error %v, want %q", err, x.want)
		}
	}
	for host, want := range map[string]string{
		"shop.vault.azure.net": "https://vault.azure.net", "shop.vault.azure.cn": "https://vault.azure.cn",
		"hsm.managedhsm.azure.net": "https://managedhsm.azure.net", "127.0.0.1": "https://vault.azure.net",
	} {
		if got := azureResource(host); got != want {
			t.Errorf("tokens for %s are for %s, want %s", host, got, want)
		}
	}
}
