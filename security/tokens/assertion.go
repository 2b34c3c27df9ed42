package tokens

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"strconv"
	"strings"

	"github.com/go-jose/go-jose/v4"

	"weir/internal/text/textfile"
	"weir/security/keystore"
)

const (
	assertionFile   = "sasl.oauthbearer.assertion.file"
	assertionIssuer = "sasl.oauthbearer.assertion.claim.iss"
	privateKeyFile  = "sasl.oauthbearer.assertion.private.key.file"
	templateFile    = "sasl.oauthbearer.assertion.template.file"
)

// assertions returns a function that returns the client's assertion: the content of a file, or a
// JWT that the client signs itself (KIP-1139). Files are read again for each token, so they may
// change.
func (r reader) assertions() (func() (string, error), error) {
	path, err := r.path(assertionFile)
	if err != nil {
		return nil, err
	}
	if path != "" {
		return func() (string, error) { return textfile.ReadSecret(path) }, nil
	}
	algorithm := strings.ToUpper(r.text("sasl.oauthbearer.assertion.algorithm", "RS256"))
	s := signer{algorithm: jose.SignatureAlgorithm(algorithm)}
	if s.algorithm != jose.RS256 && s.algorithm != jose.ES256 {
		return nil, fmt.Errorf("sasl.oauthbearer.assertion.algorithm=%s: use RS256 or ES256", s.algorithm)
	}
	if s.keyFile, err = r.path(privateKeyFile); err != nil {
		return nil, err
	}
	if s.keyFile == "" {
		return nil, fmt.Errorf("an assertion needs %s or %s", privateKeyFile, assertionFile)
	}
	s.passphrase = r.text("sasl.oauthbearer.assertion.private.key.passphrase", "")
	if s.template, err = r.path(templateFile); err != nil {
		return nil, err
	}
	if s.fixed, s.dynamic, err = r.assertionClaims(); err != nil {
		return nil, err
	}
	_, err = s.sign() // finds mistakes before the first login
	return s.sign, err
}

// assertionClaims returns the claims that settings fix, and a function for those that depend on the
// time.
func (r reader) assertionClaims() (fixed claims, dynamic func() claims, err error) {
	fixed = claims{}
	for _, name := range []string{"aud", "iss", "sub"} {
		if v := r.text("sasl.oauthbearer.assertion.claim."+name, ""); v != "" {
			fixed[name] = v
		}
	}
	var seconds [2]int64
	for i, s := range []struct{ name, otherwise string }{{"exp", "300"}, {"nbf", "60"}} {
		name := "sasl.oauthbearer.assertion.claim." + s.name + ".seconds"
		text := r.text(name, s.otherwise)
		if seconds[i], err = strconv.ParseInt(text, 10, 32); err != nil || seconds[i] < 0 {
			return nil, nil, fmt.Errorf("%s=%s is not a number of seconds", name, text)
		}
	}
	hasID := r.text("sasl.oauthbearer.assertion.claim.jti.include", "") == "true"
	return fixed, func() claims {
		now := r.Now().Unix()
		c := claims{"iat": now, "exp": now + seconds[0], "nbf": now - seconds[1]}
		if hasID {
			c["jti"] = rand.Text()
		}
		return c
	}, nil
}

// signer makes assertions.
type signer struct {
	algorithm           jose.SignatureAlgorithm
	keyFile, passphrase string
	template            string // a file, or ""
	fixed               claims
	dynamic             func() claims
}

// sign returns a new assertion. As in Kafka, the template takes precedence over the fixed claims,
// and the times of now over both.
func (s signer) sign() (string, error) {
	pem, err := os.ReadFile(s.keyFile)
	if err != nil {
		return "", fmt.Errorf("%s: %w", privateKeyFile, err)
	}
	key, err := keystore.PEMPrivateKey(pem, s.passphrase)
	if errors.Is(err, keystore.ErrEncrypted) || errors.Is(err, keystore.ErrPassword) {
		err = errors.New("the key is encrypted, and sasl.oauthbearer.assertion.private.key.passphrase is " +
			"wrong or not set")
	}
	if err != nil {
		return "", fmt.Errorf("%s %s: %w", privateKeyFile, s.keyFile, err)
	}
	header, payload, err := s.readTemplate()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w", templateFile, s.template, err)
	}
	all := maps.Clone(s.fixed)
	maps.Copy(all, payload)
	maps.Copy(all, s.dynamic())
	options := (&jose.SignerOptions{}).WithType("JWT")
	for name, value := range header {
		if name != "alg" && name != "typ" {
			options.WithHeader(jose.HeaderKey(name), value)
		}
	}
	by, err := jose.NewSigner(jose.SigningKey{Algorithm: s.algorithm, Key: key}, options)
	if err != nil {
		return "", fmt.Errorf("%s %s does not match the algorithm %s", privateKeyFile, s.keyFile, s.algorithm)
	}
	text, err := json.Marshal(all)
	if err != nil {
		return "", err
	}
	signed, err := by.Sign(text)
	if err != nil {
		return "", fmt.Errorf("%s %s does not match the algorithm %s", privateKeyFile, s.keyFile, s.algorithm)
	}
	return signed.CompactSerialize()
}

// readTemplate reads the JSON file with further headers and claims.
func (s signer) readTemplate() (header, payload claims, err error) {
	if s.template == "" {
		return nil, nil, nil
	}
	text, err := os.ReadFile(s.template)
	if err != nil {
		return nil, nil, err
	}
	var t struct{ Header, Payload claims }
	if json.Unmarshal(text, &t) != nil {
		return nil, nil, errors.New(`it is not a JSON object with the objects "header" and "payload"`)
	}
	return t.Header, t.Payload, nil
}
