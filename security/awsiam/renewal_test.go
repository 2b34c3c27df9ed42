//go:build !weir_lean

package awsiam

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/config"

	"weir/security"
)

// fakeSTS replaces the SDK's HTTP client, so that no request leaves the process. Its credentials have
// expired, and so each authentication renews them.
type fakeSTS struct{ sessions []string }

func (s *fakeSTS) Do(q *http.Request) (*http.Response, error) {
	if err := q.ParseForm(); err != nil {
		return nil, err
	}
	s.sessions = append(s.sessions, q.Form.Get("RoleSessionName"))
	body := fmt.Sprintf("<%[1]sResponse><%[1]sResult><Credentials><AccessKeyId>ROLE</AccessKeyId>"+
		"<SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>2001-01-01T00:00:00Z</Expiration>"+
		"</Credentials></%[1]sResult></%[1]sResponse>", q.Form.Get("Action"))
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(body))}, nil
}

// profileFile returns a function that writes the default profile, which is the only source of credentials.
func profileFile(t *testing.T) func(text string) {
	credentials(t)
	file := filepath.Join(t.TempDir(), "config")
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "")
	t.Setenv("AWS_CONFIG_FILE", file)
	return func(text string) {
		if err := os.WriteFile(file, []byte("[default]\nregion=eu-west-1\n"+text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestSessionNameStays(t *testing.T) {
	save := profileFile(t)
	const role = "role_arn=arn:aws:iam::123456789012:role/kafka\n"
	webIdentity := role + "web_identity_token_file=" + os.Getenv("AWS_CONFIG_FILE") + "\n" // any text is a token
	const assumed = role + "source_profile=base\n[profile base]\naws_access_key_id=A\naws_secret_access_key=s\n"
	for profile, want := range map[string]string{
		webIdentity: sessionName(), "role_session_name=mine\n" + webIdentity: "mine",
		assumed: sessionName(), "role_session_name=mine\n" + assumed: "mine",
	} {
		save(profile)
		var sts fakeSTS
		for range 2 { // a reload of the proxy creates another client
			c, err := open(config.WithHTTPClient(&sts))
			if err != nil {
				t.Fatal(err)
			}
			for range 2 {
				if _, _, err := c.Authenticate(t.Context(), broker); err != nil {
					t.Fatal(err)
				}
			}
		}
		if got := strings.Join(sts.sessions, " ") + " "; got != strings.Repeat(want+" ", 4) {
			t.Errorf("%q: sessions %s, want 4 times %s", profile, got, want)
		}
	}
}

func TestReloadAfterRejection(t *testing.T) {
	save := profileFile(t)
	rotate := func(id string) { save("aws_secret_access_key=s\naws_access_key_id=" + id + "\n") }
	rotate("FIRST")
	c, err := open(config.WithHTTPClient(new(fakeSTS)))
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	c.now = func() time.Time { return now }
	signsWith := func(id string) security.RejectionObserver {
		t.Helper()
		v, token, err := c.Authenticate(t.Context(), broker)
		if err != nil || !strings.Contains(string(token), id) {
			t.Fatalf("want key %s, got %s, error %v", id, token, err)
		}
		return v.(security.RejectionObserver)
	}
	rotate("SECOND")
	first := signsWith("FIRST")
	first.Rejected()
	second := signsWith("SECOND")
	rotate("THIRD")
	second.Rejected()
	signsWith("SECOND") // within the pause
	now = now.Add(reloadPause)
	signsWith("THIRD")
	rotate("FOURTH")
	now = now.Add(reloadPause)
	first.Rejected()
	signsWith("THIRD")
}
