package sasl

import (
	"encoding/json"
	"errors"
	"strings"

	"weir/internal/text/lazyregexp"
)

// TokenCheck validates a bearer token and returns its user. If the error is a *TokenError, the
// client gets its status.
type TokenCheck func(token string) (*Identity, error)

// ErrUnavailable is the error of a check that cannot be made now. The client gets no response, and
// its connection must be closed: clients try again then, but give up after a refusal.
var ErrUnavailable = errors.New("authentication is temporarily unavailable")

// TokenError is the reason why a token was refused, with the status of RFC 7628 for the client.
type TokenError struct {
	Status string // invalid_token or insufficient_scope
	Scope  string // the required scope, or ""
	Reason string // for the log of the broker
}

// Error returns the reason.
func (e *TokenError) Error() string { return e.Reason }

// The form of a client's message (org.apache.kafka.common.security.oauthbearer.internals).
var (
	bearerMessage = lazyregexp.New(`\An,(?:a=((?:[\x01-+\--<>-\x7F]|=2C|=3D)+))?,` +
		`\x01((?:[A-Za-z]+=[\x21-\x7E \t\r\n]+\x01)*)\x01\z`)
	bearerAuth = lazyregexp.New(`\A(\w+) +([-_~+/.a-zA-Z0-9]+=*)\z`)
)

// NewOAuthBearer starts a login with a bearer token.
func NewOAuthBearer(check TokenCheck) Exchange { return &bearerExchange{check: check} }

type bearerExchange struct {
	check   TokenCheck
	refused string // the error that was sent; the login fails when the client confirms it
	reason  string
}

// Refused returns the reason why the token was refused, if the client has not confirmed the refusal
// yet. Some clients close the connection instead of confirming it.
func (e *bearerExchange) Refused() string {
	if e.refused == "" {
		return ""
	}
	return e.reason
}

// Step reads a client's message of RFC 7628.
func (e *bearerExchange) Step(message []byte) ([]byte, *Identity, error) {
	if e.refused != "" {
		if string(message) == "\x01" {
			return nil, nil, &Refusal{Public: e.refused, Reason: e.reason}
		}
		e.refused = ""
	}
	authzID, token, err := readBearer(string(message))
	if err != nil {
		return nil, nil, err
	}
	who, err := e.check(token)
	if errors.Is(err, ErrUnavailable) {
		return nil, nil, err
	}
	if err != nil {
		refusal, ok := err.(*TokenError)
		if !ok {
			return nil, nil, hiddenRefusal(err.Error())
		}
		e.refused = refusal.toJSON()
		e.reason = refusal.Reason
		return []byte(e.refused), nil, nil
	}
	if authzID != "" && authzID != who.Name {
		return nil, nil, publicRefusal("Authentication failed: Client requested an authorization id "+
			"(%s) that is different from the token's principal name (%s)",
			authzID, who.Name)
	}
	return []byte{}, who, nil
}

// readBearer returns the authorization id and the token in a client's first message.
func readBearer(message string) (authzID, token string, err error) {
	parts := bearerMessage().FindStringSubmatch(message)
	if parts == nil {
		return "", "", hiddenRefusal("Invalid OAUTHBEARER client first message")
	}
	auth := ""
	for _, pair := range strings.Split(parts[2], "\x01") {
		if key, value, _ := strings.Cut(pair, "="); key == "auth" {
			auth = value
		}
	}
	words := bearerAuth().FindStringSubmatch(auth)
	switch {
	case auth == "":
		return "", "", hiddenRefusal("Invalid OAUTHBEARER client first message: 'auth' not specified")
	case words == nil:
		return "", "", hiddenRefusal("Invalid OAUTHBEARER client first message: invalid 'auth' format")
	case !strings.EqualFold(words[1], "bearer"):
		return "", "", hiddenRefusal("Invalid scheme in OAUTHBEARER client first message")
	}
	return parts[1], words[2], nil
}

func (e *TokenError) toJSON() string {
	quote := func(s string) string { b, _ := json.Marshal(s); return string(b) }
	out := `{"status":` + quote(e.Status)
	if e.Scope != "" {
		out += `, "scope":` + quote(e.Scope)
	}
	return out + "}"
}
