package tokens

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"weir/internal/text/lazyregexp"
)

// ErrUnsigned reports a login module without the options of an unsigned token.
var ErrUnsigned = errors.New("the login module specifies no user for an unsigned token " +
	"(unsecuredLoginStringClaim_sub). To get tokens from an OAuth server or a file, " +
	"set sasl.login.callback.handler.class=org.apache.kafka.common.security.oauthbearer." + loginHandler)

// unsigned returns a function that makes unsigned tokens by the options unsecuredLogin* of the
// login module. A broker accepts such tokens only if its settings allow every client to be any
// user.
func (r reader) unsigned() (fetch, error) {
	const prefix = "unsecuredLogin"
	fixed := claims{}
	for name, value := range r.Module.Options {
		kind, claim, ok := strings.Cut(strings.TrimPrefix(name, prefix), "Claim_")
		if !ok || claim == "" || !strings.HasPrefix(name, prefix) {
			continue
		}
		if claim == "iat" || claim == "exp" {
			return nil, fmt.Errorf("the option %s cannot set the claim %s", name, claim)
		}
		switch kind {
		case "String":
			fixed[claim] = value
		case "List":
			fixed[claim] = splitList(value)
		case "Number":
			n, err := strconv.ParseFloat(value, 64)
			if err != nil || math.IsNaN(n) || math.IsInf(n, 0) {
				return nil, fmt.Errorf("the option %s is not a number", name)
			}
			fixed[claim] = n
		}
	}
	nameClaim := strings.TrimSpace(r.Module.Options[prefix+"PrincipalClaimName"])
	if nameClaim == "" {
		nameClaim = "sub"
	}
	if fixed.check(nameClaim) != nil {
		return nil, ErrUnsigned
	}
	lifetime := int64(3600)
	if text, ok := r.Module.Options[prefix+"LifetimeSeconds"]; ok {
		var err error
		if lifetime, err = strconv.ParseInt(text, 10, 32); err != nil || lifetime < 1 {
			return nil, fmt.Errorf("the option %sLifetimeSeconds is not a number of seconds", prefix)
		}
	}
	return func(context.Context) (string, error) {
		return unsignedToken(fixed, r.Now(), time.Duration(lifetime)*time.Second)
	}, nil
}

func unsignedToken(fixed claims, now time.Time, lifetime time.Duration) (string, error) {
	all := claims{"iat": now.Unix(), "exp": now.Add(lifetime).Unix()}
	for name, value := range fixed {
		all[name] = value
	}
	payload, err := json.Marshal(all)
	if err != nil {
		return "", err
	}
	text := base64.RawURLEncoding
	return text.EncodeToString([]byte(`{"alg":"none"}`)) + "." + text.EncodeToString(payload) + ".", nil
}

// splitList splits the value of a list claim. Its first character is the separator.
func splitList(value string) []string {
	if len(value) < 2 {
		return []string{}
	}
	return strings.Split(value[1:], value[:1])
}

// The form of SASL extensions (RFC 7628).
var (
	extensionName  = lazyregexp.New(`^[A-Za-z]+$`)
	extensionValue = lazyregexp.New(`^[\x21-\x7E \t\r\n]+$`)
)

// extensions returns the SASL extensions in the options of the login module.
func (r reader) extensions() (map[string]string, error) {
	out := map[string]string{}
	for option, value := range r.Module.Options {
		name, ok := strings.CutPrefix(option, "extension_")
		if !ok {
			name, ok = strings.CutPrefix(option, "unsecuredLoginExtension_")
		}
		if !ok {
			continue
		}
		if name == "auth" || !extensionName().MatchString(name) || !extensionValue().MatchString(value) {
			return nil, fmt.Errorf("the option %s of the login module is not a valid SASL extension", option)
		}
		out[name] = value
	}
	return out, nil
}
