package encrypt

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"weir/internal/text/weburl"
)

// VaultConfig configures the transit engine of HashiCorp Vault as the source of keys.
type VaultConfig struct {
	URL       string `yaml:"url"`
	Mount     string `yaml:"mount"` // the path of the engine; default: transit
	Key       string `yaml:"key"`   // the name of a key, in which {topic} stands for the topic
	Namespace string `yaml:"namespace"`
	Token     string `yaml:"token" secret:"true"`
	TokenFile string `yaml:"token-file"` // read for each call: agents renew tokens
	TokenEnv  string `yaml:"token-env"`  // a variable that the caller of New has read into Token
	CA        string `yaml:"ca"`         // a file with trusted certificates; default: the system's
	// Logins, instead of a token:
	Kubernetes *VaultKubernetes `yaml:"kubernetes"`
	AppRole    *VaultAppRole    `yaml:"approle"`
}

// topicMark stands for the name of the topic in the name of a key.
const topicMark = "{topic}"

// vaultSource gets data keys from Vault. The wrapped form of a data key is Vault's ciphertext, such
// as vault:v1:…
type vaultSource struct {
	*service
	config VaultConfig
}

func newVaultSource(c VaultConfig, readFile func(string) ([]byte, error)) (*vaultSource, error) {
	u, err := weburl.Parse(c.URL)
	if err != nil {
		return nil, fmt.Errorf("invalid vault URL: %w", err)
	}
	if u.User != nil {
		return nil, errors.New("the vault URL must not contain a username: set token or token-file")
	}
	if c.Mount == "" {
		c.Mount = "transit"
	}
	if c.Key == "" {
		c.Key = topicMark
	}
	c.URL, c.Mount = strings.TrimRight(c.URL, "/"), strings.Trim(c.Mount, "/")
	s := &vaultSource{config: c}
	s.service = newService("vault", s.classifyError)
	s.keyID = fmt.Sprintf("%q", []string{c.URL, c.Namespace, c.Mount, c.Key})
	s.client.CheckRedirect = checkRedirect
	if c.CA != "" {
		pem, err := readFile(c.CA)
		if err != nil {
			return nil, err
		}
		trusted := x509.NewCertPool()
		if !trusted.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("%s has no certificate", c.CA)
		}
		trustOnly(s.client, trusted)
	}
	return s, s.configureLogin()
}

// checkRedirect lets a standby node of Vault send requests to the active node, but not without TLS:
// the request has the token.
func checkRedirect(r *http.Request, earlier []*http.Request) error {
	if len(earlier) > 2 || earlier[0].URL.Scheme == "https" && r.URL.Scheme != "https" {
		return errors.New("the redirect is not followed")
	}
	return nil
}

// vaultAnswer is the body of a response.
type vaultAnswer struct {
	Data struct {
		Plaintext  []byte `json:"plaintext"`
		Ciphertext string `json:"ciphertext"`
	} `json:"data"`
}

func (s *vaultSource) create(topic string) (key, wrapped []byte, err error) {
	a, err := s.transit("datakey/plaintext", topic, map[string]any{"bits": 8 * fileKeySize})
	return a.Data.Plaintext, []byte(a.Data.Ciphertext), err
}

func (s *vaultSource) unwrap(topic string, wrapped []byte) ([]byte, error) {
	a, err := s.transit("decrypt", topic, map[string]any{"ciphertext": string(wrapped)})
	return a.Data.Plaintext, finalIfRejected(err)
}

// transit makes a call to the transit engine.
func (s *vaultSource) transit(operation, topic string, body map[string]any) (a vaultAnswer, err error) {
	name := strings.ReplaceAll(s.config.Key, topicMark, topic)
	path := s.config.Mount + "/" + operation + "/" + url.PathEscape(name)
	err = s.call(name, func(ctx context.Context, t *token) (*http.Request, error) {
		return s.newRequest(ctx, path, t.text, body)
	}, &a)
	return a, err
}

// vaultErrors returns the errors in the body of a response on one line, or "" if it has none.
func vaultErrors(body []byte) string {
	var a struct {
		Errors []string `json:"errors"`
	}
	_ = json.Unmarshal(body, &a) // then there are none
	return strings.Join(strings.Fields(strings.Join(a.Errors, "; ")), " ")
}

func (s *vaultSource) classifyError(r response, t *token) (verdict, string) {
	why := vaultErrors(r.body)
	switch {
	case why == "":
	case why == "missing client token": // with the status 400 from older versions
		return tokenRejected, why
	case strings.Contains(why, "backend is nil"): // with the status 404: the engine has not started
		return unavailable, why
	case r.status == http.StatusBadRequest: // also if the key does not exist
		return inputRejected, why
	case r.status == http.StatusNotFound:
		return keyRevoked, why
	case r.status == http.StatusForbidden:
		return s.classifyDenial(why, t), why
	}
	return keyFailed, why
}

// classifyDenial finds out whether Vault rejects the token, or only denies the use of a key: both
// have the same status. An authentication for each denied key would fill Vault with tokens.
func (s *vaultSource) classifyDenial(why string, t *token) verdict {
	switch {
	case strings.Contains(why, "invalid token"):
		return tokenRejected
	case why == "1 error occurred: * permission denied": // from the check of policies
		return keyRevoked
	}
	r, err := s.send(func(ctx context.Context, t *token) (*http.Request, error) {
		q, err := s.newRequest(ctx, "auth/token/lookup-self", t.text, nil)
		if err == nil {
			q.Method = http.MethodGet
		}
		return q, err
	}, t)
	switch {
	case err == nil && r.status == http.StatusOK:
		return keyRevoked
	case err == nil && r.status == http.StatusForbidden:
		return tokenOrKey // a token without the default policy may not look itself up
	}
	return keyFailed
}

// newRequest returns a request to Vault. The token is "" for a login.
func (s *vaultSource) newRequest(ctx context.Context, path, token string, body any) (*http.Request, error) {
	q, err := newJSONRequest(ctx, s.config.URL+"/v1/"+path, body)
	if err != nil {
		return nil, err
	}
	if token != "" {
		q.Header.Set("X-Vault-Token", token)
	}
	q.Header.Set("X-Vault-Request", "true")
	if s.config.Namespace != "" {
		q.Header.Set("X-Vault-Namespace", s.config.Namespace)
	}
	return q, nil
}
