package config

import (
	"strings"

	"weir/internal/text/weburl"
)

// IsSecret reports whether no part of a config's value may be shown. That is true of the type
// Password, also with a listener's prefix. As in Kafka, it is true of a name that no table has,
// which may be a plugin's credential or a misspelled password.
func IsSecret(name string) bool {
	if s := lookupBase(name); s != nil {
		return s.Sensitive()
	}
	for _, scope := range [...]Scope{TopicScope, GroupScope, ClientMetricsScope} {
		if s := Lookup(scope, name); s != nil {
			return s.Sensitive()
		}
	}
	return true
}

// Redact returns a config's value for logs, traces and errors: "[hidden]" if the config is a
// secret, and otherwise the value without the passwords in its URLs.
func Redact(name, value string) string {
	if IsSecret(name) {
		return weburl.Hidden
	}
	return redactURLs(name, value)
}

// redactURLs leaves other values with an @ unchanged, such as voters and Kerberos principals.
func redactURLs(name, value string) string {
	if strings.HasSuffix(name, ".url") || strings.Contains(value, "://") {
		return weburl.Redact(value)
	}
	return value
}

// hasURLPassword reports whether a value is sensitive although its config is not.
func hasURLPassword(name, value string) bool { return redactURLs(name, value) != value }
