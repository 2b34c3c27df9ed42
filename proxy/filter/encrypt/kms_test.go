package encrypt

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"weir/protocol"
	"weir/protocol/record"
)

// fakeKMS has the documented API of AWS KMS, as far as the filter uses it.
type fakeKMS struct {
	mu      sync.Mutex
	aliases map[string]string // ids of keys
	made    []fakeDataKey     // the ciphertext of each is its index
}

type fakeDataKey struct {
	id, topic string
	key       []byte
}

func (k *fakeKMS) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	k.mu.Lock()
	defer k.mu.Unlock()
	fail := func(kind, why string) {
		w.WriteHeader(http.StatusBadRequest)
		fmt.Fprintf(w, `{"__type":%q,"message":%q}`, kind, why)
	}
	signature := q.Header.Get("Authorization")
	if !strings.HasPrefix(signature, "AWS4-HMAC-SHA256 Credential=AKIDEXAMPLE/") || !strings.Contains(signature, "Signature=") ||
		!strings.Contains(signature, "/eu-west-1/kms/aws4_request") || !strings.Contains(signature, "x-amz-target") ||
		q.Header.Get("X-Amz-Security-Token") != "hush-session" {
		fail("UnrecognizedClientException", "The security token included in the request is invalid.")
		return
	}
	var body struct {
		KeyID             string `json:"KeyId"`
		KeySpec           string
		CiphertextBlob    []byte
		EncryptionContext map[string]string
	}
	if json.NewDecoder(q.Body).Decode(&body) != nil || q.Header.Get("Content-Type") != "application/x-amz-json-1.1" {
		fail("SerializationException", "malformed request")
		return
	}
	id, topic := body.KeyID, body.EncryptionContext["topic"]
	if strings.HasPrefix(id, "alias/") {
		id = k.aliases[id]
	}
	switch q.Header.Get("X-Amz-Target") {
	case "TrentService.GenerateDataKey":
		if id == "" || body.KeySpec != "AES_256" {
			fail("NotFoundException", "Alias is not found.")
			return
		}
		key := make([]byte, 32)
		rand.Read(key)
		json.NewEncoder(w).Encode(map[string]any{"KeyId": id, "Plaintext": key, "CiphertextBlob": []byte{byte(len(k.made))}})
		k.made = append(k.made, fakeDataKey{id, topic, key})
	case "TrentService.Decrypt":
		made := k.made[body.CiphertextBlob[0]]
		switch {
		case made.topic != topic:
			fail("com.amazonaws.kms#InvalidCiphertextException", "")
		case id != "" && made.id != id:
			fail("IncorrectKeyException", "The key ID in the request does not identify a CMK that can perform this operation.")
		default:
			json.NewEncoder(w).Encode(map[string]any{"KeyId": made.id, "Plaintext": made.key})
		}
	default:
		fail("UnknownOperationException", "")
	}
}

// setCredentials sets the only credentials of a test. Nothing is asked for others.
func setCredentials(t *testing.T, id string) {
	t.Helper()
	none := filepath.Join(t.TempDir(), "none")
	for name, value := range map[string]string{
		"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": none, "AWS_SHARED_CREDENTIALS_FILE": none, "AWS_PROFILE": "",
		"AWS_REGION": "", "AWS_DEFAULT_REGION": "", "AWS_ENDPOINT_URL": "", "AWS_ENDPOINT_URL_KMS": "",
		"AWS_CA_BUNDLE": "", "AWS_USE_FIPS_ENDPOINT": "", "AWS_WEB_IDENTITY_TOKEN_FILE": "",
		"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI": "", "AWS_CONTAINER_CREDENTIALS_FULL_URI": "",
		"AWS_ACCESS_KEY_ID": id, "AWS_SECRET_ACCESS_KEY": "hush-secret", "AWS_SESSION_TOKEN": "hush-session",
	} {
		t.Setenv(name, value)
	}
}

// A restarted proxy reads the records of the one before it, also after the alias has moved to
// another key. If KMS refuses the credentials or is down, clients get retriable errors, and the log
// names the cause once and has no secret.
func TestKMS(t *testing.T) {
	kms := &fakeKMS{aliases: map[string]string{"alias/weir-t": "key-1"}}
	server := httptest.NewServer(kms)
	defer server.Close()
	log := &memory{}
	start := func(key, credentials string) *Filter {
		t.Helper()
		setCredentials(t, credentials)
		f, err := New(Config{Topics: []string{"*"}, Readers: []string{"*"}, KMS: &KMSConfig{
			Key: key, Region: "eu-west-1", Endpoint: server.URL,
		}}, nil, slog.New(slog.NewTextHandler(log, nil)))
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	var b record.Builder
	b.Add(1, nil, []byte("value"))
	first := start("alias/weir-{topic}", "AKIDEXAMPLE")
	sealed, err := first.encryptRecords(t.Context(), nil, "t", 12, b.Bytes(), &room{})
	if err != nil {
		t.Fatal(err)
	}
	kms.aliases["alias/weir-t"] = "key-2"
	for _, key := range []string{"alias/weir-{topic}", "key-1"} {
		got, err := start(key, "AKIDEXAMPLE").decryptRecords(t.Context(), nil, "t", sealed)
		if err != nil || !bytes.Equal(got, b.Bytes()) {
			t.Errorf("another proxy with %s reads %q, error %v", key, got, err)
		}
	}
	code := func(f *Filter, topic string) protocol.Code {
		_, err := f.decryptRecords(t.Context(), nil, topic, sealed)
		return f.reportFailure(topic, 0, err)
	}
	if got := code(start("key-2", "AKIDEXAMPLE"), "t"); got != protocol.InvalidRecord {
		t.Error("with another key:", got)
	}
	if got := code(first, "other"); got != protocol.InvalidRecord {
		t.Error("as a record of another topic:", got)
	}
	refused := start("key-1", "AKIDOTHER")
	for range 3 {
		if got := code(refused, "t"); got != protocol.KafkaStorageError {
			t.Error("with wrong credentials:", got)
		}
	}
	if n := strings.Count(log.String(), "security token included in the request is invalid"); n != 1 {
		t.Errorf("the log names the cause %d times:\n%s", n, log)
	}
	server.Close()
	if got := code(start("key-1", "AKIDEXAMPLE"), "t"); got != protocol.KafkaStorageError {
		t.Error("while KMS is down:", got)
	}
	if got, err := first.decryptRecords(t.Context(), nil, "t", sealed); err != nil || !bytes.Equal(got, b.Bytes()) {
		t.Errorf("with a key in memory: %q, error %v", got, err)
	}
	if strings.Contains(log.String(), "hush") {
		t.Errorf("the log has a secret:\n%s", log)
	}
}

func TestKMSConfig(t *testing.T) {
	setCredentials(t, "AKIDEXAMPLE")
	for want, c := range map[string]KMSConfig{
		"set key": {Region: "eu-west-1"}, "set region": {Key: "k"}, "invalid endpoint": {Key: "k", Region: "r", Endpoint: "kms:80"},
		"must not contain a username": {Key: "k", Region: "r", Endpoint: "http://a:b@kms"},
		"AWS configuration":           {Key: "k", Region: "r", Profile: "missing"},
	} {
		if _, err := newKMSSource(c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
	for region, want := range map[string]string{
		"eu-west-1": "https://kms.eu-west-1.amazonaws.com", "cn-north-1": "https://kms.cn-north-1.amazonaws.com.cn",
	} {
		if s, err := newKMSSource(KMSConfig{Key: "k", Region: region}); err != nil || s.config.Endpoint != want {
			t.Errorf("%s: %+v, error %v", region, s, err)
		}
	}
}

// Like AWS' own tools, the proxy prefers the endpoint of KMS to the general one, and variables to
// files.
func TestKMSEndpointOfTheEnvironment(t *testing.T) {
	const region = "https://kms.eu-west-1.amazonaws.com"
	file := filepath.Join(t.TempDir(), "config")
	text := "[default]\nservices = local\n[services local]\nkms =\n  endpoint_url = http://file\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, x := range []struct{ all, kms, file, ignore, want string }{
		{want: region},
		{kms: "http://kms", want: "http://kms"},
		{all: "http://all", kms: "http://kms", file: file, want: "http://kms"},
		{all: "http://all", file: file, want: "http://all"},
		{file: file, want: "http://file"},
		{kms: "http://kms", file: file, ignore: "true", want: region},
	} {
		setCredentials(t, "AKIDEXAMPLE")
		for name, value := range map[string]string{
			"AWS_ENDPOINT_URL": x.all, "AWS_ENDPOINT_URL_KMS": x.kms, "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS": x.ignore,
		} {
			t.Setenv(name, value)
		}
		if x.file != "" {
			t.Setenv("AWS_CONFIG_FILE", x.file)
		}
		if s, err := newKMSSource(KMSConfig{Key: "k", Region: "eu-west-1"}); err != nil || s.config.Endpoint != x.want {
			t.Errorf("%+v: %+v, error %v", x, s, err)
		}
	}
}
