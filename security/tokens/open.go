package tokens

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"weir/internal/text/weburl"
	"weir/security"
	"weir/security/jaas"
)

// Config has what a Source needs.
type Config struct {
	Get security.Setting
	// Module is the client's OAuthBearerLoginModule.
	Module jaas.Module
	// Allowed are the URLs and files that the settings may name, by the names of Java's system
	// properties: AllowedURLs and AllowedFiles. A property that is not set allows everything.
	Allowed security.Setting
	Log     *slog.Logger     // nil: no log
	Now     func() time.Time // nil: time.Now
}

// The system properties that limit which URLs and files the settings of a client may name
// (CVE-2025-27817). Both are lists with commas. Kafka 4 allows nothing if they are not set, because
// some programs take the settings of a client from their users. Settings of Weir always come from
// files of the operator.
const (
	AllowedURLs  = "org.apache.kafka.sasl.oauthbearer.allowed.urls"
	AllowedFiles = "org.apache.kafka.sasl.oauthbearer.allowed.files"
)

// fetch gets a new token.
type fetch = func(context.Context) (string, error)

// The classes of Kafka that get tokens, without their package.
const (
	loginHandler     = "OAuthBearerLoginCallbackHandler"
	unsignedHandler  = "OAuthBearerUnsecuredLoginCallbackHandler"
	defaultRetriever = "DefaultJwtRetriever"
	secretRetriever  = "ClientCredentialsJwtRetriever"
	bearerRetriever  = "JwtBearerJwtRetriever"
	fileRetriever    = "FileJwtRetriever"
)

// Open reads the settings. It requests no token yet. As in Kafka, the tokens are unsigned unless
// sasl.login.callback.handler.class names OAuthBearerLoginCallbackHandler.
func Open(c Config) (*Source, error) {
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	r := reader{c}
	extensions, err := r.extensions()
	if err != nil {
		return nil, err
	}
	s := &Source{extensions: extensions, log: c.Log, now: c.Now}
	if s.rules, err = r.refreshRules(); err != nil {
		return nil, err
	}
	handler, err := r.class("sasl.login.callback.handler.class", unsignedHandler, loginHandler)
	if err != nil {
		return nil, err
	}
	if handler == unsignedHandler {
		s.fetch, err = r.unsigned()
		return s, err
	}
	s.subClaim = r.text("sasl.oauthbearer.sub.claim.name", "sub")
	s.fetch, err = r.retriever()
	return s, err
}

// retriever returns the function for sasl.oauthbearer.jwt.retriever.class.
func (r reader) retriever() (fetch, error) {
	retriever, err := r.class("sasl.oauthbearer.jwt.retriever.class", defaultRetriever, secretRetriever,
		bearerRetriever, fileRetriever)
	if err != nil {
		return nil, err
	}
	u, err := r.endpoint()
	if err != nil {
		return nil, err
	}
	isFile := u.Scheme == "file"
	switch {
	case retriever == fileRetriever, retriever == defaultRetriever && isFile:
		return r.file(u)
	case isFile:
		return nil, fmt.Errorf("%s=%s is a file, and %s needs http:// or https://", endpointURL, u, retriever)
	case retriever == bearerRetriever:
		return r.http(u, r.bearerGrant)
	}
	return r.http(u, r.clientCredentials)
}

// reader reads the settings of a client.
type reader struct{ Config }

// get looks up a setting. As in Kafka, one with the prefix "oauthbearer." takes precedence.
func (r reader) get(name string) (string, bool) {
	if v, ok := r.Get("oauthbearer." + name); ok {
		return v, true
	}
	return r.Get(name)
}

// text returns a setting without spaces around it. A blank setting counts as missing.
func (r reader) text(name, otherwise string) string {
	v, _ := r.get(name)
	if v = strings.TrimSpace(v); v != "" {
		return v
	}
	return otherwise
}

// class returns the name of a Java class, without its package. The first of the known classes is
// the default.
func (r reader) class(name string, known ...string) (string, error) {
	full := r.text(name, known[0])
	class := full[strings.LastIndexByte(full, '.')+1:]
	if !slices.Contains(known, class) {
		return "", fmt.Errorf("%s=%s: Java classes cannot be loaded; the built-in ones are %s", name, full,
			strings.Join(known, ", "))
	}
	return class, nil
}

// checkAllowed returns an error if a system property forbids a URL or a file.
func (r reader) checkAllowed(property, setting, value string) error {
	if r.Allowed == nil {
		return nil
	}
	list, isSet := r.Allowed(property)
	if !isSet {
		return nil
	}
	for allowed := range strings.SplitSeq(list, ",") {
		if strings.TrimSpace(allowed) == value {
			return nil
		}
	}
	return fmt.Errorf("%s=%s is not in the list of the system property %s", setting, weburl.Redact(value), property)
}
