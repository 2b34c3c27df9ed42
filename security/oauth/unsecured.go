package oauth

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"weir/internal/text/lazyregexp"
	"weir/security/sasl"
)

// Unsecured accepts tokens without a signature, so every client can log in as any user. It is only
// for development. Kafka does the same if no callback handler is set
// (OAuthBearerUnsecuredValidatorCallbackHandler).
type Unsecured struct {
	nameClaim, scopeClaim string
	scopes                []string // scopes that a token must have
	skewMs                int64
	nowMs                 func() int64
}

var scopeWord = lazyregexp.New(`^[\x21\x23-\x5B\x5D-\x7E]+$`)

// NewUnsecured reads the options of the JAAS login module that begin with unsecuredValidator.
func NewUnsecured(options map[string]string, nowMs func() int64) (*Unsecured, error) {
	option := func(name, fallback string) string {
		if v := strings.TrimSpace(options["unsecuredValidator"+name]); v != "" {
			return v
		}
		return fallback
	}
	u := &Unsecured{
		nameClaim:  option("PrincipalClaimName", "sub"),
		scopeClaim: option("ScopeClaimName", "scope"),
		nowMs:      nowMs,
	}
	u.scopes = strings.Fields(option("RequiredScope", ""))
	for _, s := range u.scopes {
		if !scopeWord().MatchString(s) {
			return nil, fmt.Errorf("unsecuredValidatorRequiredScope: %q is not a scope", s)
		}
	}
	skew := option("AllowableClockSkewMs", "0")
	ms, err := strconv.ParseInt(skew, 10, 32)
	if err != nil || ms < 0 {
		return nil, fmt.Errorf("unsecuredValidatorAllowableClockSkewMs=%s is not a number of "+
			"milliseconds", skew)
	}
	u.skewMs = ms
	return u, nil
}

// Check validates a token and returns the user that it names.
func (u *Unsecured) Check(token string) (*sasl.Identity, error) {
	c, err := unsecuredClaims(token)
	if err != nil {
		return nil, &sasl.TokenError{Status: "invalid_token", Reason: err.Error()}
	}
	name, _ := c[u.nameClaim].(string)
	expires, hasExpiry := c.timeMs("exp")
	issued, hasIssue := c.timeMs("iat")
	reason := ""
	switch now := u.nowMs(); {
	case strings.TrimSpace(name) == "":
		reason = "the token has no name in its claim " + u.nameClaim
	case !hasExpiry:
		reason = "the token has no expiration time"
	case c["iat"] != nil && !hasIssue:
		reason = "the issued-at time is not a number"
	case hasIssue && issued > now+u.skewMs:
		reason = "the token is not issued yet"
	case now-u.skewMs >= expires:
		reason = "the token has expired"
	case hasIssue && expires <= issued:
		reason = "the token expires before it is issued"
	}
	if reason != "" {
		return nil, &sasl.TokenError{Status: "invalid_token", Reason: reason}
	}
	has := c.strings(u.scopeClaim)
	for _, s := range u.scopes {
		if !slices.ContainsFunc(has, func(h string) bool { return strings.TrimSpace(h) == s }) {
			return nil, &sasl.TokenError{
				Status: "insufficient_scope",
				Scope:  "[" + strings.Join(u.scopes, ", ") + "]",
				Reason: "the token is missing the scope " + s,
			}
		}
	}
	return &sasl.Identity{Name: name, ExpiresMs: expires}, nil
}

func unsecuredClaims(token string) (claims, error) {
	parts := strings.Split(token, ".")
	if len(parts) != 3 || parts[0] == "" || parts[1] == "" {
		return nil, errors.New("the token is malformed")
	}
	var read [2]claims
	for i := range read {
		b, err := base64.RawURLEncoding.DecodeString(strings.NewReplacer("+", "-", "/", "_", "=",
			"").Replace(parts[i]))
		if err != nil {
			return nil, errors.New("the token is malformed")
		}
		if read[i], err = parseClaims(b); err != nil {
			return nil, err
		}
	}
	if read[0]["alg"] != any("none") || parts[2] != "" {
		return nil, errors.New("the token is signed, but the broker has no keys to verify it: set " +
			"sasl.server.callback.handler.class to OAuthBearerValidatorCallbackHandler")
	}
	return read[1], nil
}
