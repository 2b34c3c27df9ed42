package oauth

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/go-jose/go-jose/v4"

	"weir/security/sasl"
)

// Setting looks up a Kafka setting, such as sasl.oauthbearer.expected.issuer. ok is false if the
// setting is not set.
type Setting func(name string) (value string, ok bool)

// algorithms are the accepted signature algorithms. All of them use public keys. HMAC is not
// accepted, because the broker would have to share a secret key with the issuer.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384,
	jose.ES512, jose.EdDSA,
}

// Validator checks signed tokens (org.apache.kafka.common.security.oauthbearer.BrokerJwtValidator).
// It is safe for concurrent use.
type Validator struct {
	keys       Keys
	audiences  []string // empty if a setting allows any audience
	issuer     string   // "" if a setting allows any issuer
	scopeClaim string
	subClaim   string
	skewMs     int64
	nowMs      func() int64
}

// NewValidator reads the settings sasl.oauthbearer.*. As in Kafka, it returns an error if the
// settings do not name the expected audience and issuer, unless other settings allow any audience
// and any issuer.
func NewValidator(get Setting, keys Keys, nowMs func() int64) (*Validator, error) {
	v := &Validator{keys: keys, nowMs: nowMs, scopeClaim: "scope", subClaim: "sub", skewMs: 30_000}
	if keys == nil {
		return nil, errors.New("signed tokens need keys: set sasl.oauthbearer.jwks.endpoint.url")
	}
	text, _ := get("sasl.oauthbearer.expected.audience")
	for _, a := range strings.Split(text, ",") {
		if a = strings.TrimSpace(a); a != "" {
			v.audiences = append(v.audiences, a)
		}
	}
	v.issuer, _ = get("sasl.oauthbearer.expected.issuer")
	v.issuer = strings.TrimSpace(v.issuer)
	allowed := func(name string) bool {
		s, _ := get(
			name,
		)
		return strings.EqualFold(strings.TrimSpace(s), "true")
	}
	switch {
	case len(v.audiences) == 0 && !allowed("sasl.oauthbearer.allow.unverified.audience"):
		return nil, errors.New("set sasl.oauthbearer.expected.audience to the audience of this cluster's " +
			"tokens, or sasl.oauthbearer.allow.unverified.audience=true to accept tokens for any audience")
	case v.issuer == "" && !allowed("sasl.oauthbearer.allow.unverified.issuer"):
		return nil, errors.New("set sasl.oauthbearer.expected.issuer to the issuer of this " +
			"cluster's tokens, or sasl.oauthbearer.allow.unverified.issuer=true to accept " +
			"tokens of any issuer")
	}
	for name, to := range map[string]*string{
		"sasl.oauthbearer.scope.claim.name": &v.scopeClaim,
		"sasl.oauthbearer.sub.claim.name":   &v.subClaim,
	} {
		if s, ok := get(name); ok {
			if *to = strings.TrimSpace(s); *to == "" {
				return nil, fmt.Errorf("%s is empty", name)
			}
		}
	}
	if s, ok := get("sasl.oauthbearer.clock.skew.seconds"); ok {
		seconds, err := strconv.ParseInt(s, 10, 32)
		if err != nil || seconds < 0 {
			return nil, fmt.Errorf("sasl.oauthbearer.clock.skew.seconds=%s is not a number of "+
				"seconds", s)
		}
		v.skewMs = seconds * 1000
	}
	return v, nil
}

// Check validates a token. If the token is invalid, the client does not learn why.
func (v *Validator) Check(token string) (*sasl.Identity, error) {
	who, err := v.check(token)
	if err != nil {
		return nil, &sasl.TokenError{Status: "invalid_token", Reason: err.Error()}
	}
	return who, nil
}

func (v *Validator) check(token string) (*sasl.Identity, error) {
	signed, err := jose.ParseSignedCompact(token, algorithms)
	if err != nil {
		return nil, errors.New("the token is malformed, or its signature algorithm is not accepted")
	}
	payload, err := v.verify(signed)
	if err != nil {
		return nil, err
	}
	c, err := parseClaims(payload)
	if err != nil {
		return nil, err
	}
	return v.identity(c)
}

// verify returns the payload of the token if the signature is valid for one of the issuer's keys.
func (v *Validator) verify(signed *jose.JSONWebSignature) ([]byte, error) {
	header := signed.Signatures[0].Header
	keys := v.keys.Find(header.KeyID)
	for _, k := range keys {
		if payload, err := signed.Verify(k.Key); err == nil {
			return payload, nil
		}
	}
	if len(keys) == 0 {
		return nil, errors.New("no key of sasl.oauthbearer.jwks.endpoint.url matches the token")
	}
	return nil, errors.New("the token's signature is invalid")
}

func (v *Validator) identity(c claims) (*sasl.Identity, error) {
	now := v.nowMs()
	expires, ok := c.timeMs("exp")
	if !ok {
		return nil, errors.New("the token has no expiration time")
	}
	issued, ok := c.timeMs("iat")
	notBefore, hasNotBefore := c.timeMs("nbf")
	switch {
	case !ok || issued < 0:
		return nil, errors.New("the token has no issued-at time")
	case now-v.skewMs >= expires:
		return nil, errors.New("the token has expired")
	case hasNotBefore && now+v.skewMs < notBefore:
		return nil, errors.New("the token is not valid yet")
	case !hasNotBefore && c["nbf"] != nil:
		return nil, errors.New("the claim nbf is not a time")
	case v.issuer != "" && c["iss"] != any(v.issuer):
		return nil, errors.New("the token's issuer does not match sasl.oauthbearer.expected.issuer")
	case len(v.audiences) > 0 &&
		!slices.ContainsFunc(c.strings("aud"), func(a string) bool {
			return slices.Contains(v.audiences, a)
		}):
		return nil, errors.New("the token's audience does not match sasl.oauthbearer.expected.audience")
	}
	if err := c.checkScopes(v.scopeClaim); err != nil {
		return nil, err
	}
	name, _ := c[v.subClaim].(string)
	if name = strings.TrimSpace(name); name == "" {
		return nil, fmt.Errorf("the token has no name in its claim %s", v.subClaim)
	}
	return &sasl.Identity{Name: name, ExpiresMs: expires}, nil
}

// claims are the claims in a token, by name.
type claims map[string]any

func parseClaims(payload []byte) (claims, error) {
	var c claims
	if err := json.Unmarshal(payload, &c); err != nil || c == nil {
		return nil, errors.New("the token's payload is not a JSON object")
	}
	return c, nil
}

// timeMs converts a claim with a time in seconds to milliseconds.
func (c claims) timeMs(name string) (int64, bool) {
	seconds, ok := c[name].(float64)
	if !ok || math.Abs(seconds) > math.MaxInt64/2000 {
		return 0, false
	}
	return int64(seconds * 1000), true
}

// strings returns the value of a claim that is a string or a list of strings.
func (c claims) strings(name string) []string {
	switch v := c[name].(type) {
	case string:
		return []string{v}
	case []any:
		var out []string
		for _, e := range v {
			if s, ok := e.(string); ok {
				out = append(out, s)
			}
		}
		return out
	}
	return nil
}

// checkScopes returns an error for an empty or repeated scope, as Kafka does.
func (c claims) checkScopes(name string) error {
	all := c.strings(name)
	if list, ok := c[name].([]any); ok && len(list) != len(all) {
		return fmt.Errorf("the claim %s has a value that is not a string", name)
	}
	for i, s := range all {
		all[i] = strings.TrimSpace(s)
		if all[i] == "" || slices.Contains(all[:i], all[i]) {
			return fmt.Errorf("the claim %s has an empty or repeated scope", name)
		}
	}
	return nil
}
