package encrypt

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"strings"

	"weir/internal/text/lazyregexp"
	"weir/internal/text/weburl"
)

// AzureConfig configures Azure Key Vault as the source of keys.
type AzureConfig struct {
	// The URL of an RSA key, in which {topic} stands for the topic:
	// https://shop.vault.azure.net/keys/kafka. It may end with a version, which then encrypts.
	Key string `yaml:"key"`

	// The login, see configureLogin.
	Tenant           string `yaml:"tenant"`
	ClientID         string `yaml:"client-id"`
	ClientSecret     string `yaml:"client-secret" secret:"true"`
	ClientSecretFile string `yaml:"client-secret-file"` // read for each login
	Authority        string `yaml:"authority"`          // the URL of the login server
}

const (
	azureVersion   = "7.4" // of the interface of Key Vault
	azureAlgorithm = "RSA-OAEP-256"
)

// azureSource gets data keys from Azure Key Vault, which encrypts and decrypts keys, but makes
// none. The wrapped form of a data key is the version of the vault's key, preceded by its length,
// and the ciphertext. So older records stay readable when the key is rotated.
type azureSource struct {
	*service
	key     string // the URL without a version
	version string // "" stands for the latest
}

var (
	azureKey        = lazyregexp.New(`^(.+/keys/[^/]+)(?:/([^/]+))?$`)
	azureKeyVersion = lazyregexp.New(`^[0-9A-Za-z]{1,64}$`)
)

func newAzureSource(c AzureConfig) (*azureSource, error) {
	u, err := weburl.Parse(c.Key)
	if err != nil {
		return nil, fmt.Errorf("azure: invalid key: %w", err)
	}
	parts := azureKey().FindStringSubmatch(strings.TrimRight(c.Key, "/"))
	if parts == nil || u.User != nil || u.RawQuery != "" || strings.Count(u.Path, "/") > 3 {
		return nil, errors.New("azure: key must be the URL of a key, such as https://shop.vault.azure.net/keys/kafka")
	}
	s := &azureSource{service: newService("azure", classifyAzureError), key: parts[1], version: parts[2]}
	s.keyID = parts[0]
	if err := c.configureLogin(s.service, u.Hostname()); err != nil {
		return nil, fmt.Errorf("azure: %w", err)
	}
	return s, nil
}

// azureText is binary data in the form that Key Vault uses.
type azureText []byte

func (t azureText) MarshalText() ([]byte, error) {
	return []byte(base64.RawURLEncoding.EncodeToString(t)), nil
}

func (t *azureText) UnmarshalText(text []byte) (err error) {
	*t, err = base64.RawURLEncoding.DecodeString(strings.TrimRight(string(text), "="))
	return err
}

// azureAnswer is the body of a response, also of one with an error.
type azureAnswer struct {
	KeyID string    `json:"kid"`
	Value azureText `json:"value"`
	Error struct {
		Code    string `json:"code"`
		Message string `json:"message"`
	} `json:"error"`
}

func (s *azureSource) create(topic string) (key, wrapped []byte, err error) {
	key = make([]byte, fileKeySize)
	if _, err := rand.Read(key); err != nil {
		return nil, nil, err
	}
	a, err := s.useKey("wrapkey", topic, s.version, key)
	if err != nil {
		return nil, nil, err
	}
	used := path.Base(a.KeyID)
	if !azureKeyVersion().MatchString(used) || len(a.Value) == 0 {
		return nil, nil, errors.New("azure: the response is not from Key Vault")
	}
	wrapped = append([]byte{byte(len(used))}, used...)
	return key, append(wrapped, a.Value...), nil
}

func (s *azureSource) unwrap(topic string, wrapped []byte) ([]byte, error) {
	foreign := &unusable{"the data key is not from Azure Key Vault"}
	if len(wrapped) == 0 || len(wrapped) <= 1+int(wrapped[0]) {
		return nil, foreign
	}
	used := string(wrapped[1 : 1+int(wrapped[0])])
	if !azureKeyVersion().MatchString(used) { // it becomes part of a URL
		return nil, foreign
	}
	a, err := s.useKey("unwrapkey", topic, used, wrapped[1+len(used):])
	return a.Value, finalIfRejected(err)
}

// useKey makes a call to Key Vault.
func (s *azureSource) useKey(operation, topic, version string, value []byte) (a azureAnswer, err error) {
	key := strings.ReplaceAll(s.key, topicMark, url.PathEscape(topic))
	to := key + "/" + version + "/" + operation + "?api-version=" + azureVersion
	err = s.call(key, bearerRequest(to, map[string]any{"alg": azureAlgorithm, "value": azureText(value)}), &a)
	return a, err
}

func classifyAzureError(r response, _ *token) (verdict, string) {
	var a azureAnswer
	if json.Unmarshal(r.body, &a) != nil || a.Error.Code == "" {
		return keyFailed, ""
	}
	why := a.Error.Code + ": " + a.Error.Message
	switch r.status {
	case http.StatusBadRequest:
		return inputRejected, why
	case http.StatusForbidden, http.StatusNotFound:
		return keyRevoked, why
	}
	return keyFailed, why
}
