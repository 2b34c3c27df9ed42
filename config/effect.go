package config

import "strings"

// authorizerKeys are settings of Kafka's authorizer, which the table of broker settings does not
// have.
var authorizerKeys = [...]string{"allow.everyone.if.no.acl.found", "super.users"}

// withoutEffect collects the keys that are set but do not change what Weir does.
type withoutEffect struct {
	yet, ever []string
}

// warningText returns a single line, because compose files written for Kafka set several such keys.
func (w *withoutEffect) warningText() string {
	var parts []string
	if len(w.yet) > 0 {
		parts = append(parts, "configs that are not supported yet and have no effect: "+strings.Join(w.yet, ", "))
	}
	if len(w.ever) > 0 {
		parts = append(parts, "configs that Weir does not need and ignores: "+strings.Join(w.ever, ", "))
	}
	return strings.Join(parts, "; ")
}

// noteEffect records e if its value differs from the default and has no effect.
func (s *Static) noteEffect(w *withoutEffect, e *entry, row *Setting) {
	switch {
	case row.Name == topologiesPlugin && e.value != "" && e.value != InMemoryTopologies:
		w.ever = append(w.ever, e.key)
	case row.Honoured && (e.key == row.Name || perListener(row.Name) || perLogin(row.Name)):
	case !row.Null && row.Canonical(e.value) == row.Canonical(row.Default):
	case row.Null && e.value == "":
	case row.Needless != "":
		w.ever = append(w.ever, e.key)
	default:
		w.yet = append(w.yet, e.key)
	}
}

// perListener reports whether Weir supports different values of a setting for single listeners.
func perListener(name string) bool {
	return name == "max.connections" || name == "max.connection.creation.rate"
}

// perLogin reports whether a setting says how clients prove who they are. Listeners can have
// different values of all of them.
func perLogin(name string) bool {
	return strings.HasPrefix(name, "ssl.") || strings.HasPrefix(name, "sasl.") ||
		name == "connections.max.reauth.ms"
}
