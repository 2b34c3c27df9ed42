package realm

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"time"

	"weir/security/oauth"
	"weir/security/sasl"
	"weir/security/web"
)

// Tokens validates bearer tokens for a service with its own OAuth configs. A nil *Tokens requires none.
type Tokens struct {
	keys      oauth.Keys
	validator *oauth.Validator
}

// OpenTokens reads a broker's sasl.oauthbearer.* configs, and returns nil if there are none. As in
// Confluent's services, the issuer and the audience are optional. An issuer that is down does not
// prevent the start: tokens are accepted once its keys have arrived.
func OpenTokens(configs map[string]string, log *slog.Logger) (*Tokens, error) {
	if len(configs) == 0 {
		return nil, nil
	}
	configs = maps.Clone(configs)
	for _, claim := range []string{"issuer", "audience"} {
		if configs["sasl.oauthbearer.expected."+claim] == "" {
			configs["sasl.oauthbearer.allow.unverified."+claim] = "true"
			log.Warn("signed tokens with any " + claim + " are accepted: set oauthbearer.expected." + claim)
		}
	}
	get := func(name string) (string, bool) {
		value, ok := configs[name]
		return value, ok
	}
	const failed = "cannot validate tokens with the configs oauthbearer.*: %w"
	keys, err := oauth.OpenKeys(context.Background(), oauth.Source{Get: get, Patient: true, Log: log})
	if err != nil {
		return nil, fmt.Errorf(failed, err)
	}
	validator, err := oauth.NewValidator(get, keys, func() int64 { return time.Now().UnixMilli() })
	if err != nil {
		keys.Close()
		return nil, fmt.Errorf(failed, err)
	}
	return &Tokens{keys, validator}, nil
}

// Close stops the updates of the issuer's keys.
func (t *Tokens) Close() {
	if t != nil {
		t.keys.Close()
	}
}

// Require returns an Authenticator that needs a valid token, or else a password if acceptsPasswords is
// set. next checks passwords, and gives callers their access to Kafka. If it takes tokens, it must accept
// them too.
func (t *Tokens) Require(next web.Authenticator, acceptsPasswords bool) web.Authenticator {
	if t == nil {
		return next
	}
	return tokenGuard{t, next, acceptsPasswords}
}

type tokenGuard struct {
	tokens           *Tokens
	next             web.Authenticator
	acceptsPasswords bool
}

func (g tokenGuard) Methods() web.Methods {
	next := g.next.Methods()
	return web.Methods{Token: true, Password: g.acceptsPasswords && next.Password, NeedsCertificate: next.NeedsCertificate}
}

func (g tokenGuard) Authenticate(ctx context.Context, c web.Credentials) (*web.Caller, error) {
	switch {
	case c.Token != "":
	case c.HasPassword() && g.Methods().Password:
		who, err := g.next.Authenticate(ctx, c)
		if err == nil && who.Principal == web.Anonymous { // by a listener that does not check the password
			return nil, g.Methods().Reject("no listener for this address accepts passwords")
		}
		return who, err
	case c.HasPassword():
		return nil, g.Methods().Reject("the client presented a password instead of a token")
	default:
		return nil, g.Methods().Reject("")
	}
	if len(g.tokens.keys.Find("")) == 0 {
		return nil, fmt.Errorf("%w: cannot fetch the token issuer's keys", sasl.ErrUnavailable)
	}
	identity, err := g.tokens.validator.Check(c.Token)
	if err != nil {
		return nil, g.Methods().Reject(err.Error())
	}
	if g.next.Methods().Token {
		return g.next.Authenticate(ctx, c)
	}
	// Kafka does not learn the user, but the service still tells its callers apart.
	next := g.next
	if own, ok := next.(Authenticator); ok {
		own.Passwords = nil // the token replaces the password
		next = own
	}
	who, err := next.Authenticate(ctx, web.Credentials{Address: c.Address})
	if err != nil {
		return nil, err
	}
	who.Principal, who.Expires, who.Unaddressed = "User:"+identity.Name, time.UnixMilli(identity.ExpiresMs), nil
	who.User, who.ID = who.Principal, who.ID+" token of "+who.Principal
	return who, nil
}
