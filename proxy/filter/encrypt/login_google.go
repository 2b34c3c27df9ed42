package encrypt

import (
	"cmp"
	"context"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"weir/internal/text/weburl"
	"weir/security/keystore"
)

const (
	// googleScope is what tokens may be used for.
	googleScope = "https://www.googleapis.com/auth/cloudkms"
	// googleMachine is where the machines of Google Cloud get the tokens of their account.
	googleMachine = "metadata.google.internal"
)

// configureGoogleLogin sets up s.login with the credentials in a file.
func configureGoogleLogin(s *service, name string, readFile func(string) ([]byte, error)) error {
	l := &s.login
	if name == "" {
		name = os.Getenv("GOOGLE_APPLICATION_CREDENTIALS")
		readFile = os.ReadFile
	}
	if name == "" {
		l.id = googleMachine
		l.obtain = func(ctx context.Context, _ string) (*token, error) { return askGoogleMachine(ctx, s.local) }
		return nil
	}
	content, err := readFile(name)
	if err != nil {
		return err
	}
	l.id = string(content)
	var kind struct {
		Type string `json:"type"`
	}
	if json.Unmarshal(content, &kind) != nil {
		return fmt.Errorf("%s is not a Google credentials file", name)
	}
	switch kind.Type {
	case "service_account":
		l.obtain, err = parseServiceAccount(s, content)
	case "external_account":
		l.obtain, err = parseExternalAccount(s, content)
	default:
		err = fmt.Errorf("credentials of the type %q are not supported: want service_account or "+
			"external_account", kind.Type)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// askGoogleMachine gets a token of the account that the machine runs as.
func askGoogleMachine(ctx context.Context, client *http.Client) (*token, error) {
	host := cmp.Or(os.Getenv("GCE_METADATA_HOST"), googleMachine)
	to := "http://" + host + "/computeMetadata/v1/instance/service-accounts/default/token"
	q, err := http.NewRequestWithContext(ctx, http.MethodGet, to, nil)
	if err != nil {
		return nil, errors.New("GCE_METADATA_HOST is not a host")
	}
	q.Header.Set("Metadata-Flavor", "Google")
	return requestToken(client, q)
}

// serviceAccount is a file with the key of an account.
type serviceAccount struct {
	Email    string `json:"client_email"`
	KeyID    string `json:"private_key_id"`
	Key      string `json:"private_key"`
	TokenURL string `json:"token_uri"`
	key      *rsa.PrivateKey
}

func parseServiceAccount(s *service, content []byte) (obtainFunc, error) {
	var a serviceAccount
	if json.Unmarshal(content, &a) != nil || a.Email == "" {
		return nil, errors.New("it has no client_email")
	}
	key, err := keystore.PEMPrivateKey([]byte(a.Key), "")
	if err != nil {
		return nil, fmt.Errorf("private_key: %w", err)
	}
	var isRSA bool
	if a.key, isRSA = key.(*rsa.PrivateKey); !isRSA {
		return nil, errors.New("private_key is not an RSA key")
	}
	if _, err := weburl.Parse(a.TokenURL); err != nil {
		return nil, fmt.Errorf("token_uri: %w", err)
	}
	return func(ctx context.Context, _ string) (*token, error) {
		assertion, err := a.sign(time.Now())
		if err != nil {
			return nil, err
		}
		q, err := newForm(ctx, a.TokenURL, url.Values{
			"grant_type": {"urn:ietf:params:oauth:grant-type:jwt-bearer"},
			"assertion":  {assertion},
		})
		if err != nil {
			return nil, err
		}
		return requestToken(s.client, q)
	}, nil
}

// sign returns a JWT with which the account asks for a token.
func (a *serviceAccount) sign(now time.Time) (string, error) {
	var parts []string
	for _, part := range []map[string]any{
		{"alg": "RS256", "typ": "JWT", "kid": a.KeyID},
		{"iss": a.Email, "scope": googleScope, "aud": a.TokenURL, "iat": now.Unix(), "exp": now.Add(time.Hour).Unix()},
	} {
		text, err := json.Marshal(part)
		if err != nil {
			return "", err
		}
		parts = append(parts, base64.RawURLEncoding.EncodeToString(text))
	}
	signed := strings.Join(parts, ".")
	hash := sha256.Sum256([]byte(signed))
	signature, err := rsa.SignPKCS1v15(rand.Reader, a.key, crypto.SHA256, hash[:])
	return signed + "." + base64.RawURLEncoding.EncodeToString(signature), err
}

// externalAccount is a file for workload identity federation: the token of another issuer, such as
// a Kubernetes cluster, is exchanged for one of Google.
type externalAccount struct {
	Audience    string `json:"audience"`
	TokenType   string `json:"subject_token_type"`
	TokenURL    string `json:"token_url"`
	Impersonate string `json:"service_account_impersonation_url"`
	Source      struct {
		Environment string            `json:"environment_id"`
		File        string            `json:"file"`
		URL         string            `json:"url"`
		Headers     map[string]string `json:"headers"`
		Format      struct {
			Type  string `json:"type"` // text (default) or json
			Field string `json:"subject_token_field_name"`
		} `json:"format"`
	} `json:"credential_source"`

	client, local *http.Client
}

func parseExternalAccount(s *service, content []byte) (obtainFunc, error) {
	a := externalAccount{client: s.client, local: s.local}
	if json.Unmarshal(content, &a) != nil || a.Audience == "" {
		return nil, errors.New("it has no audience")
	}
	if (a.Source.File == "") == (a.Source.URL == "") {
		return nil, errors.New("credential_source must have either a file or a url: others are not supported")
	}
	if a.Source.Format.Type == "json" && a.Source.Format.Field == "" {
		return nil, errors.New("credential_source.format has no subject_token_field_name")
	}
	for _, to := range []string{a.TokenURL, a.Impersonate, a.Source.URL} {
		if _, err := weburl.Parse(to); err != nil && to != "" || a.TokenURL == "" {
			return nil, fmt.Errorf("token_url, service_account_impersonation_url or credential_source.url "+
				"is invalid: %q", weburl.Redact(to))
		}
	}
	if a.Source.Environment != "" {
		// The url of such a source returns the name of an AWS role, which is not a token.
		err := fmt.Errorf("credential_source.environment_id %q (federation with AWS) is not supported: "+
			"use a token in a file or at a URL, or the key of a service account", a.Source.Environment)
		s.warnings = append(s.warnings, "google: "+err.Error())
		return func(context.Context, string) (*token, error) { return nil, err }, nil
	}
	return a.obtain, nil
}

func (a *externalAccount) obtain(ctx context.Context, _ string) (*token, error) {
	subject, err := a.subjectToken(ctx)
	if err != nil {
		return nil, fmt.Errorf("credential_source: %w", err)
	}
	scope := googleScope
	if a.Impersonate != "" {
		scope = "https://www.googleapis.com/auth/cloud-platform"
	}
	q, err := newForm(ctx, a.TokenURL, url.Values{
		"grant_type":           {"urn:ietf:params:oauth:grant-type:token-exchange"},
		"requested_token_type": {"urn:ietf:params:oauth:token-type:access_token"},
		"audience":             {a.Audience},
		"scope":                {scope},
		"subject_token_type":   {a.TokenType},
		"subject_token":        {subject},
	})
	if err != nil {
		return nil, err
	}
	t, err := requestToken(a.client, q)
	if err != nil || a.Impersonate == "" {
		return t, err
	}
	return a.impersonate(ctx, t)
}

// subjectToken returns the token of the other issuer.
func (a *externalAccount) subjectToken(ctx context.Context) (string, error) {
	var content []byte
	var err error
	if a.Source.File != "" {
		content, err = os.ReadFile(a.Source.File)
	} else {
		content, err = a.askIssuer(ctx)
	}
	if err != nil {
		return "", err
	}
	token := strings.TrimSpace(string(content))
	if a.Source.Format.Type == "json" {
		var all map[string]any
		_ = json.Unmarshal(content, &all) // then there is no token
		token, _ = all[a.Source.Format.Field].(string)
	}
	if token == "" {
		return "", errors.New("it has no token")
	}
	return token, nil
}

func (a *externalAccount) askIssuer(ctx context.Context) ([]byte, error) {
	q, err := http.NewRequestWithContext(ctx, http.MethodGet, a.Source.URL, nil)
	if err != nil {
		return nil, err
	}
	for name, value := range a.Source.Headers {
		q.Header.Set(name, value)
	}
	r, err := exchangeJSON(a.local, q)
	if err == nil && r.status != http.StatusOK {
		return nil, r.noToken(q.URL.Host, http.StatusText(r.status))
	}
	return r.body, err
}

// impersonate exchanges a token for one of a service account.
func (a *externalAccount) impersonate(ctx context.Context, t *token) (*token, error) {
	q, err := bearerRequest(a.Impersonate, map[string]any{"scope": []string{googleScope}})(ctx, t)
	if err != nil {
		return nil, err
	}
	r, err := exchangeJSON(a.client, q)
	if err != nil {
		return nil, fmt.Errorf("cannot get a token: %w", err)
	}
	var answer struct {
		Token string    `json:"accessToken"`
		Until time.Time `json:"expireTime"`
		googleRefusals
	}
	_ = json.Unmarshal(r.body, &answer) // then there is no token
	if r.status != http.StatusOK || answer.Token == "" {
		return nil, r.noToken(q.URL.Host, answer.Error.Message)
	}
	return &token{text: answer.Token, lifetime: max(time.Until(answer.Until), time.Second)}, nil
}
