//go:build !weir_lean

package awsiam

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	franz "github.com/twmb/franz-go/pkg/sasl/aws"

	"weir/security"
	"weir/security/jaas"
)

const (
	secret = "hush/Secret+Key"
	broker = "b-1.orders.a1b2c3.c2.kafka.eu-west-1.amazonaws.com:9098"
)

// credentials sets the only credentials of a test. Nothing is asked for others.
func credentials(t *testing.T) {
	t.Helper()
	for _, variable := range os.Environ() { // also the addresses of a container's credentials
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	none := filepath.Join(t.TempDir(), "none")
	for name, value := range map[string]string{
		"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": none, "AWS_SHARED_CREDENTIALS_FILE": none, "AWS_PROFILE": "",
		"AWS_REGION": "", "AWS_DEFAULT_REGION": "", "AWS_ACCESS_KEY_ID": "AKIDEXAMPLE", "AWS_SECRET_ACCESS_KEY": secret, "AWS_SESSION_TOKEN": "a/b+c=",
	} {
		t.Setenv(name, value)
	}
}

// check checks a login as Amazon MSK does: it signs the parameters again, by the description of
// Signature Version 4.
func check(token []byte) error {
	var got map[string]string
	if err := json.Unmarshal(token, &got); err != nil {
		return err
	}
	names := map[string]string{"action": "Action", "x-amz-algorithm": "X-Amz-Algorithm", "x-amz-credential": "X-Amz-Credential",
		"x-amz-date": "X-Amz-Date", "x-amz-expires": "X-Amz-Expires", "x-amz-security-token": "X-Amz-Security-Token",
		"x-amz-signedheaders": "X-Amz-SignedHeaders"}
	query := url.Values{}
	for low, name := range names {
		if got[low] == "" {
			return fmt.Errorf("no %s", low)
		}
		query.Set(name, got[low])
	}
	if got["version"] != "2020_10_22" || got["user-agent"] == "" || got["action"] != "kafka-cluster:Connect" {
		return fmt.Errorf("wrong fields: %v", got)
	}
	scope := strings.SplitN(got["x-amz-credential"], "/", 2)[1]
	hash := func(s string) string { h := sha256.Sum256([]byte(s)); return hex.EncodeToString(h[:]) }
	request := "GET\n/\n" + strings.ReplaceAll(query.Encode(), "+", "%20") + "\nhost:" + got["host"] + "\n\nhost\n" + hash("")
	text := "AWS4-HMAC-SHA256\n" + got["x-amz-date"] + "\n" + scope + "\n" + hash(request)
	key := []byte("AWS4" + secret)
	for _, part := range append(strings.Split(scope, "/"), text) {
		h := hmac.New(sha256.New, key)
		h.Write([]byte(part))
		key = h.Sum(nil)
	}
	if hex.EncodeToString(key) != got["x-amz-signature"] {
		return fmt.Errorf("wrong signature")
	}
	return nil
}

func TestLogin(t *testing.T) {
	credentials(t)
	c, err := New(jaas.Module{Name: jaas.IAM})
	if err != nil {
		t.Fatal(err)
	}
	c.now = func() time.Time { return time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC) }
	if err := c.Prepare(t.Context()); err != nil {
		t.Error(err)
	}
	l, token, err := c.Authenticate(t.Context(), broker)
	if err != nil {
		t.Fatal(err)
	}
	if err := check(token); err != nil || strings.Contains(string(token), "hush") {
		t.Errorf("%s: %v", token, err)
	}
	if done, next, err := l.Challenge([]byte(`{"version":"2020_10_22","request-id":"x"}`)); !done || next != nil || err != nil {
		t.Errorf("after the answer: %v, %s, %v", done, next, err)
	}
	// The check accepts what another client sends, and no other secret.
	for key, want := range map[string]bool{secret: true, "other": false} {
		auth := franz.Auth{AccessKey: "AKIDEXAMPLE", SecretKey: key, SessionToken: "a/b+c="}
		_, token, err := auth.AsManagedStreamingIAMMechanism().Authenticate(t.Context(), broker)
		if err != nil {
			t.Fatal(err)
		}
		if err := check(token); (err == nil) != want {
			t.Errorf("franz-go with the secret %s: %v", key, err)
		}
	}
}

func TestRegions(t *testing.T) {
	for host, want := range map[string]string{
		"b-1.orders.a1b2c3.c2.kafka.eu-west-1.amazonaws.com":      "eu-west-1",
		"boot-a1b2c3.c1.kafka-serverless.us-east-1.amazonaws.com": "us-east-1",
		"b-2.orders.a1b2c3.c3.kafka.cn-north-1.amazonaws.com.cn":  "cn-north-1",
		"kafka.example.com": "", "localhost": "",
	} {
		if got := regionOf(host); got != want {
			t.Errorf("%s: %q, want %q", host, got, want)
		}
	}
	credentials(t)
	c, err := New(jaas.Module{Name: jaas.IAM})
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := c.Authenticate(t.Context(), "localhost:9098"); err == nil || !strings.Contains(err.Error(), "AWS_REGION") {
		t.Error(err)
	}
}

func TestMistakes(t *testing.T) {
	credentials(t)
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "")
	c, err := New(jaas.Module{Name: jaas.IAM})
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Prepare(t.Context()); err == nil || !strings.Contains(err.Error(), "no AWS credentials") {
		t.Error(err)
	}
	for want, m := range map[string]jaas.Module{
		"needs the login module": {Name: jaas.Plain},
		"awsRoleArn":             {Name: jaas.IAM, Options: map[string]string{"awsRoleArn": "arn:aws:iam::1:role/x"}},
		"no-such-profile":        {Name: jaas.IAM, Options: map[string]string{"awsProfileName": "no-such-profile"}},
	} {
		if _, err := New(m); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

// A profile has the credentials and the region.
func TestProfile(t *testing.T) {
	credentials(t)
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "")
	file := filepath.Join(t.TempDir(), "config")
	text := "[profile kafka]\nregion = eu-north-1\naws_access_key_id = AKIDOTHER\naws_secret_access_key = " + secret + "\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_CONFIG_FILE", file)
	c, err := New(jaas.Module{Name: jaas.IAM, Options: map[string]string{"awsProfileName": "kafka"}})
	if err != nil {
		t.Fatal(err)
	}
	_, token, err := c.Authenticate(t.Context(), "localhost:9098")
	if err != nil || !strings.Contains(string(token), "AKIDOTHER") || !strings.Contains(string(token), "eu-north-1") {
		t.Errorf("%s, %v", token, err)
	}
}

var _ security.Mechanism = (*Client)(nil)
