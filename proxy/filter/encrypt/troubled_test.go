package encrypt

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"

	"weir/protocol/record"
)

// trouble is the state of a troubledService.
type trouble struct {
	delay, loginDelay time.Duration
	failure           string // a key of errorResponses, for all calls about keys
	retryAfter        string
	loginStatus       int  // of failing authentications
	version           byte // of the key that encrypts
	disabledBelow     byte // older versions do not decrypt
	revokedBelow      int  // older tokens are invalid
	deniedBelow       int  // older tokens have no permissions
	oldVault          bool // one text for invalid tokens and denied keys, and no lookup-self
	calls, logins     int  // logins includes the failed ones
}

// troubledService imitates one of the four key services with its authentication. Tokens last for an
// hour. A wrapped key is the version of the service's key and the plain data key.
type troubledService struct {
	t      *testing.T
	name   string
	url    string
	secret string // the name of a file
	log    memory

	mu sync.Mutex
	trouble
	issued map[int]time.Time
}

type errorResponse struct {
	status int
	text   string
}

// errorResponses has the status and the error of each service for a failure. Vault's are those of
// Vault 2.0, and the others follow the vendors' references.
var errorResponses = map[string]map[string]errorResponse{
	"429": {"vault": {429, "rate limit quota exceeded"}, "kms": {400, "ThrottlingException"}, "azure": {429, "Throttled"}, "google": {429, "RESOURCE_EXHAUSTED"}},
	"5xx": {"vault": {503, "Vault is sealed"}, "kms": {500, "KMSInternalException"}, "azure": {503, "ServiceUnavailable"}, "google": {503, "UNAVAILABLE"}},
	"denied": {
		"vault": {403, "1 error occurred:\n\t* permission denied\n\n"}, "kms": {400, "AccessDeniedException"},
		"azure": {403, "Forbidden"}, "google": {403, "PERMISSION_DENIED"},
	},
	"expired": {
		"vault": {403, "2 errors occurred:\n\t* permission denied\n\t* invalid token\n\n"}, "kms": {400, "ExpiredTokenException"},
		"azure": {401, "Unauthorized"}, "google": {401, "UNAUTHENTICATED"},
	},
	"deleted": {"vault": {400, "encryption key not found"}, "kms": {400, "NotFoundException"}, "azure": {404, "KeyNotFound"}, "google": {404, "NOT_FOUND"}},
	"disabled": {
		"vault": {400, "ciphertext or signature version is disallowed by policy (too old)"}, "kms": {400, "DisabledException"},
		"azure": {403, "Forbidden"}, "google": {400, "FAILED_PRECONDITION"},
	},
	"gateway": {"vault": {404, ""}, "kms": {404, ""}, "azure": {404, ""}, "google": {404, ""}},
}

// withService runs a test under a fake clock. All addresses are those of a server on loopback, but
// the filter calls its handler directly: the fake clock stands still while a socket is read.
func withService(t *testing.T, name string, test func(*testing.T, *troubledService)) {
	s := &troubledService{name: name, secret: saveFile(t, "hush-secret"), issued: map[int]time.Time{}}
	server := httptest.NewServer(s)
	defer server.Close()
	s.url = server.URL
	setCredentials(t, "AKIDEXAMPLE")
	pointMetadataAt(t, s.url)
	synctest.Test(t, func(t *testing.T) {
		s.t = t
		defer time.Sleep(time.Minute) // of the fake clock: lets calls in the background end
		test(t, s)
		if strings.Contains(s.log.String(), "hush") {
			t.Errorf("the log has a secret:\n%s", &s.log)
		}
	})
}

func pointMetadataAt(t *testing.T, url string) {
	t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", url)
	t.Setenv("AZURE_POD_IDENTITY_AUTHORITY_HOST", url)
	t.Setenv("GCE_METADATA_HOST", strings.TrimPrefix(url, "http://"))
}

// direct is an http.RoundTripper without a network.
type direct struct{ http.Handler }

func (d direct) RoundTrip(q *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	d.ServeHTTP(w, q)
	if err := q.Context().Err(); err != nil {
		return nil, err
	}
	return w.Result(), nil
}

func (s *troubledService) config(key string) Config {
	return map[string]Config{
		"vault":  {Vault: &VaultConfig{URL: s.url, Key: key, AppRole: &VaultAppRole{RoleID: "r", SecretIDFile: s.secret}}},
		"kms":    {KMS: &KMSConfig{Endpoint: s.url, Key: "alias/" + key, Region: "eu-west-1"}},
		"azure":  {Azure: &AzureConfig{Key: s.url + "/keys/" + key, Authority: s.url, Tenant: "t", ClientID: "c", ClientSecretFile: s.secret}},
		"google": {Google: &GoogleConfig{Endpoint: s.url, Key: "projects/p/locations/l/keyRings/r/cryptoKeys/" + key}},
	}[s.name]
}

func (s *troubledService) start() *Filter { return s.startWith(s.config("{topic}")) }

func (s *troubledService) startWith(c Config) *Filter {
	f := startWith(s.t, c, &s.log)
	remote := f.keys.source.remote()
	remote.client.Transport, remote.local.Transport = direct{s}, direct{s}
	if kms, ok := f.keys.source.(*kmsSource); ok {
		kms.settings.Credentials = aws.NewCredentialsCache(aws.CredentialsProviderFunc(func(ctx context.Context) (aws.Credentials, error) {
			ctx, cancel := context.WithTimeout(ctx, kms.settings.HTTPClient.(*awshttp.BuildableClient).GetTimeout())
			defer cancel()
			token, status := s.logIn(ctx)
			if status != 0 {
				return aws.Credentials{}, errors.New("the role cannot be assumed")
			}
			return aws.Credentials{AccessKeyID: "id", SecretAccessKey: "hush", SessionToken: token, CanExpire: true, Expires: time.Now().Add(time.Hour)}, nil
		}))
	}
	return f
}

// set changes the state, and returns it.
func (s *troubledService) set(change func(*trouble)) trouble {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.trouble)
	return s.trouble
}

func (s *troubledService) state() trouble { return s.set(func(*trouble) {}) }

func (s *troubledService) warnings() int { return strings.Count(s.log.String(), "level=WARN") }

func waitOrCancel(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

func (s *troubledService) logIn(ctx context.Context) (token string, status int) {
	now := s.set(func(x *trouble) { x.logins++; s.issued[x.logins] = time.Now() })
	waitOrCancel(ctx, now.loginDelay)
	if ctx.Err() != nil {
		return "", http.StatusGatewayTimeout
	}
	return fmt.Sprint("hush-", now.logins), now.loginStatus
}

func (s *troubledService) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	type object = map[string]any
	respond := func(status int, body object) {
		w.Header().Set("Retry-After", s.state().retryAfter)
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(body)
	}
	if strings.HasSuffix(q.URL.Path, "/login") || strings.HasSuffix(q.URL.Path, "/token") {
		if token, status := s.logIn(q.Context()); status != 0 {
			respond(status, object{"errors": []string{"invalid role or secret ID"}, "error": "invalid_client"})
		} else {
			respond(200, object{"access_token": token, "expires_in": 3600, "auth": object{"client_token": token, "lease_duration": 3600}})
		}
		return
	}
	header := map[string]string{"vault": "X-Vault-Token", "kms": "X-Amz-Security-Token"}[s.name]
	_, digits, _ := strings.Cut(q.Header.Get(cmp.Or(header, "Authorization")), "hush-")
	number, _ := strconv.Atoi(digits)
	var issued time.Time
	now := s.set(func(x *trouble) { x.calls++; issued = s.issued[number] })
	waitOrCancel(q.Context(), now.delay)
	text, _ := io.ReadAll(q.Body)
	input, isWrapped := s.parse(text)
	failure := now.failure
	switch {
	case number < now.revokedBelow || time.Since(issued) >= time.Hour:
		failure = "expired"
	case number < now.deniedBelow || strings.HasSuffix(q.URL.Path, "lookup-self"):
		failure = "denied"
	case isWrapped && input[0] < now.disabledBelow:
		failure = "disabled"
	}
	if e := errorResponses[failure][s.name]; e.text != "" {
		if now.oldVault {
			e.text = "permission denied"
		}
		respond(e.status, object{"errors": []string{e.text}, "__type": e.text, "error": object{"code": e.text, "status": e.text}})
		return
	} else if failure != "" {
		http.Error(w, "<html>no such backend</html>", e.status)
		return
	}
	plain, wrapped := input, append([]byte{now.version}, input...)
	result := wrapped
	if isWrapped {
		plain, result = input[1:], input[1:]
	}
	respond(200, map[string]object{
		"vault": {"data": object{"plaintext": plain, "ciphertext": azureText(wrapped)}},
		"kms":   {"Plaintext": plain, "CiphertextBlob": wrapped},
		"azure": {"kid": "keys/k/1", "value": azureText(result)},
		"google": {
			"plaintext": plain, "plaintextCrc32c": sumOf(plain), "ciphertext": wrapped, "ciphertextCrc32c": sumOf(wrapped),
			"verifiedPlaintextCrc32c": true, "verifiedAdditionalAuthenticatedDataCrc32c": true,
		},
	}[s.name])
}

// parse returns the data key in a request, or a new one.
func (s *troubledService) parse(text []byte) (key []byte, isWrapped bool) {
	var padded struct{ Plaintext, Ciphertext, CiphertextBlob []byte }
	var raw struct{ Ciphertext, Value azureText }
	if s.name == "vault" || s.name == "azure" {
		_ = json.Unmarshal(text, &raw)
	} else {
		_ = json.Unmarshal(text, &padded)
	}
	if key = slices.Concat(padded.Plaintext, padded.Ciphertext, padded.CiphertextBlob, raw.Ciphertext, raw.Value); len(key) == 0 {
		key = []byte(rand.Text() + "123456")
	}
	return key, len(key) > fileKeySize
}

func plainBatch() []byte {
	var b record.Builder
	b.Add(1, nil, []byte("value"))
	return b.Bytes()
}

// produce and consume have the time of one Kafka request.
func produce(f *Filter, topic string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	return f.encryptRecords(ctx, nil, topic, 12, plainBatch(), &room{})
}

func consume(f *Filter, topic string, sealed []byte) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	got, err := f.decryptRecords(ctx, nil, topic, sealed)
	if err == nil && !bytes.HasPrefix(got, plainBatch()) {
		return fmt.Errorf("decrypted to %q", got)
	}
	return err
}

func mustProduce(t *testing.T, f *Filter, topic string) []byte {
	t.Helper()
	sealed, err := produce(f, topic)
	if err != nil {
		t.Fatalf("producing to %s: %v", topic, err)
	}
	return sealed
}

// pass advances the fake clock, and calls step at each interval.
func pass(d, interval time.Duration, step func()) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		<-time.After(interval) // of the fake clock: synctest.Wait panics outside a bubble
		if step != nil {
			step()
		}
		synctest.Wait()
	}
}

func idle(d time.Duration) { pass(d, d, nil) }
