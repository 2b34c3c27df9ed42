//go:build !weir_lean

package s3

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/broker/internal/remote/tier"
)

func open(t *testing.T, url string, more ...string) (*Bucket, error) {
	t.Helper()
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	values := map[string]string{
		"s3.bucket.name": "kafka", "s3.endpoint.url": url, "s3.path.style.access.enabled": "true",
		"aws.access.key.id": "tester", "aws.secret.access.key": "secret",
	}
	for i := 0; i < len(more); i += 2 {
		values[more[i]] = more[i+1]
	}
	return Open(context.Background(), values, "rsm.config.storage.")
}

func TestMistakesInSettings(t *testing.T) {
	for _, x := range []struct{ name, value, want string }{
		{"s3.bucket.name", "", "needs the name of a bucket"},
		{"s3.endpoint.url", "localhost:9000", "is not a URL"},
		{"aws.secret.access.key", "", "set aws.secret.access.key too"},
		{"aws.credentials.file", "/x", "remove one of the two"},
		{"s3.path.style.access.enabled", "yes", "neither true nor false"},
		{"s3.api.call.timeout", "1s", "not a number"},
	} {
		_, err := open(t, "http://127.0.0.1:1", x.name, x.value)
		if err == nil || !strings.Contains(err.Error(), x.want) || !strings.Contains(err.Error(), "rsm.config.storage.") {
			t.Errorf("%s=%s: %v", x.name, x.value, err)
		}
	}
}

// The errors of a store say what an operator has to do.
func TestErrors(t *testing.T) {
	code, status := "", 0
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		w.WriteHeader(status)
		io.WriteString(w, "<Error><Code>"+code+"</Code><Message>no</Message></Error>")
	}))
	defer server.Close()
	b, err := open(t, server.URL)
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range []struct {
		status     int
		code, want string
	}{
		{404, "NoSuchBucket", "create it"},
		{403, "SignatureDoesNotMatch", "the secret access key is wrong"},
		{403, "AccessDenied", "s3:GetObject"},
		{400, "Strange", "Strange: no"},
	} {
		status, code = x.status, x.code
		err := b.Get(t.Context(), "key", make([]byte, 1), 0)
		if err == nil || !strings.Contains(err.Error(), x.want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: %v", x.code, err)
		}
	}
	status, code = 404, "NoSuchKey"
	if err := b.Get(t.Context(), "key", make([]byte, 1), 0); !errors.Is(err, tier.ErrNotFound) {
		t.Errorf("a missing object: %v", err)
	}
}

// Another program can replace the credentials at any time.
func TestCredentialsFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "credentials")
	for _, key := range []string{"first", "second"} {
		text := "rsm.config.storage.aws.access.key.id=" + key + "\naws.secret.access.key=secret\n"
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		c, err := fileCredentials{file}.Retrieve(t.Context())
		if err != nil || c.AccessKeyID != key || c.SecretAccessKey != "secret" {
			t.Errorf("%+v, %v", c, err)
		}
	}
}
