//go:build !weir_lean

package s3

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"weir/broker/internal/remote/tier"
)

// storeOf starts a store whose responses come from answer, and returns a bucket in it.
func storeOf(t *testing.T, answer func(r *http.Request, body []byte) (status int, text string)) *Bucket {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		status, text := answer(r, body)
		w.WriteHeader(status)
		io.WriteString(w, text)
	}))
	t.Cleanup(server.Close)
	b, err := open(t, server.URL)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func upload(b *Bucket, text string) error {
	return b.PutObject(context.Background(), "key", tier.Upload{Body: strings.NewReader(text), Size: int64(len(text)), Sum: 7})
}

// MinIO before 2025, Ceph and others delete nothing without Content-MD5, and Backblaze B2 does not
// accept other checksums.
func TestDeletionsHaveMD5(t *testing.T) {
	requests := 0
	b := storeOf(t, func(r *http.Request, body []byte) (int, string) {
		requests++
		sum := md5.Sum(body)
		if got := r.Header.Get("Content-Md5"); got != base64.StdEncoding.EncodeToString(sum[:]) {
			t.Errorf("Content-MD5 is %q", got)
		}
		for name := range r.Header {
			if strings.Contains(strings.ToLower(name), "checksum") {
				t.Errorf("the request has the header %s", name)
			}
		}
		return 200, "<DeleteResult/>"
	})
	if err := b.Delete(t.Context(), []string{"a", "b"}); err != nil || requests != 1 {
		t.Errorf("%d requests, %v", requests, err)
	}
}

// Front ends change Accept-Encoding, so no signature may contain it.
func TestFrontEndMayChangeAcceptEncoding(t *testing.T) {
	requests := 0
	b := storeOf(t, func(r *http.Request, _ []byte) (int, string) {
		requests++
		// Nothing may compress an object on its way.
		if r.Header.Get("Accept-Encoding") != "identity" {
			t.Errorf("%s has Accept-Encoding %q", r.Method, r.Header.Get("Accept-Encoding"))
		}
		if text := r.Header.Get("Authorization"); !strings.Contains(text, "SignedHeaders=") || strings.Contains(text, "accept-encoding") {
			t.Errorf("%s is signed with %s", r.Method, text)
		}
		return 200, "<x/>"
	})
	b.Get(t.Context(), "key", make([]byte, 4), 0)
	b.List(t.Context(), tier.Query{})
	b.Delete(t.Context(), []string{"a"})
	b.Delete(t.Context(), []string{"a", "b"})
	if err := upload(b, "text"); err != nil || requests != 5 {
		t.Errorf("%d requests, %v", requests, err)
	}
}

// Backblaze B2 refuses uploads with the header of a checksum. It then gets them without.
func TestStoreWithoutChecksums(t *testing.T) {
	var got []string
	b := storeOf(t, func(r *http.Request, body []byte) (int, string) {
		if r.Header.Get("X-Amz-Checksum-Crc32c") != "" {
			got = append(got, "refused")
			return 400, "<Error><Code>InvalidArgument</Code><Message>Unsupported header 'x-amz-checksum-crc32c' received " +
				"for this API call.</Message></Error>"
		}
		got = append(got, string(body))
		return 200, ""
	})
	for _, text := range []string{"first", "second"} {
		if err := upload(b, text); err != nil {
			t.Error(err)
		}
	}
	if text := strings.Join(got, " "); text != "refused first second" {
		t.Errorf("the store got %q", text)
	}
}

// Other errors do not end the checksums.
func TestRefusedUploadKeepsChecksums(t *testing.T) {
	refuse := true
	b := storeOf(t, func(r *http.Request, _ []byte) (int, string) {
		if r.Header.Get("X-Amz-Checksum-Crc32c") == "" {
			t.Error("an upload has no checksum")
		}
		if refuse {
			return 400, "<Error><Code>BadDigest</Code><Message>The checksum is wrong.</Message></Error>"
		}
		return 200, ""
	})
	if err := upload(b, "damaged"); err == nil {
		t.Error("a damaged upload is accepted")
	}
	refuse = false
	if err := upload(b, "text"); err != nil {
		t.Error(err)
	}
}

// A file with credentials can get a new secret for the same access key.
func TestReplacedSecretSigns(t *testing.T) {
	sign := func(s s3.HTTPSignerV4, secret string) string {
		t.Helper()
		q := httptest.NewRequest("GET", "http://127.0.0.1/bucket/key", nil)
		c := aws.Credentials{AccessKeyID: "tester", SecretAccessKey: secret}
		if err := s.SignHTTP(t.Context(), c, q, "UNSIGNED-PAYLOAD", "s3", "us-east-1", time.Unix(1e9, 0)); err != nil {
			t.Fatal(err)
		}
		return q.Header.Get("Authorization")
	}
	s := new(signer)
	for _, secret := range []string{"wrong", "right", "wrong"} {
		if got, want := sign(s, secret), sign(v4.NewSigner(), secret); got != want {
			t.Errorf("the signature with %q is %s, want %s", secret, got, want)
		}
	}
}

// slowStore accepts a byte of an upload after each pause.
type slowStore struct{ pause time.Duration }

func (s slowStore) Do(r *http.Request) (*http.Response, error) {
	for one := make([]byte, 1); ; {
		select {
		case <-time.After(s.pause):
		case <-r.Context().Done():
			return nil, r.Context().Err()
		}
		if _, err := io.ReadFull(r.Body, one); err != nil {
			return &http.Response{StatusCode: 200, Header: http.Header{}, Body: http.NoBody, Request: r}, nil
		}
	}
}

// An upload may take any time while it makes progress.
func TestSlowLine(t *testing.T) {
	b, err := open(t, "http://127.0.0.1:1", "s3.api.call.timeout", "6000")
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range []struct {
		pause time.Duration
		want  error
	}{{5 * time.Second, nil}, {7 * time.Second, errNoProgress}} {
		synctest.Test(t, func(t *testing.T) {
			slow := &Bucket{settings: b.settings, client: s3.New(b.client.Options(), func(o *s3.Options) {
				o.HTTPClient = slowStore{x.pause}
			})}
			began := time.Now()
			err := slow.PutObject(t.Context(), "key", tier.Upload{Body: bytes.NewReader(make([]byte, 100)), Size: 100})
			if !errors.Is(err, x.want) || x.want == nil && time.Since(began) < 500*time.Second {
				t.Errorf("with a pause of %v: %v after %v", x.pause, err, time.Since(began))
			}
		})
	}
}

// The region of AWS' own tools counts for every store.
func TestRegion(t *testing.T) {
	for _, x := range []struct{ variable, setting, want string }{
		{"", "", "us-east-1"}, {"eu-central-1", "", "eu-central-1"}, {"eu-central-1", "eu-west-1", "eu-west-1"},
	} {
		t.Setenv("AWS_REGION", x.variable)
		b, err := open(t, "http://127.0.0.1:1", "s3.region", x.setting)
		if err != nil {
			t.Fatal(err)
		}
		if got := b.client.Options().Region; got != x.want {
			t.Errorf("AWS_REGION=%s and s3.region=%s: %s, want %s", x.variable, x.setting, got, x.want)
		}
	}
}
