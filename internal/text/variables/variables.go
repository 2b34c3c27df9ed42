package variables

import (
	"iter"
	"slices"
	"strings"

	"weir/internal/text/lazyregexp"
	"weir/internal/text/spelling"
)

// The variables that specify a cluster for all commands. Those of the schema registry also configure brokers.
const (
	Servers       = "WEIR_BOOTSTRAP_SERVERS"
	CommandConfig = "WEIR_COMMAND_CONFIG"
	Registry      = "WEIR_SCHEMA_REGISTRY_URL"
	RegistryUser  = "WEIR_SCHEMA_REGISTRY_BASIC_AUTH_USER_INFO"
)

// Addresses has the line that an ephemeral broker prints, for tests.
const Addresses = "WEIR_ADDRESSES"

// UsedPorts lists the ports that an ephemeral broker must not choose.
const UsedPorts = "WEIR_USED_PORTS"

// others belong to the commands, the test packages and the image. Compose files select a tag with WEIR_VERSION.
var others = []string{
	Servers, CommandConfig, "WEIR_BINARY", Addresses, "WEIR_BIN", "WEIR_SEED", "WEIR_VERSION",
	"WEIR_CONTAINER", "WEIR_RECOVER", "WEIR_REDPANDA_CONFIG", "WEIR_REDPANDA_SETS", "WEIR_STARTED_AS_KAFKA",
	"WEIR_KEEP_FAILED", "WEIR_REPORT_DIR", UsedPorts,
}

// serviceLink matches what Kubernetes sets for each service in a pod's namespace.
var serviceLink = lazyregexp.New(`^\w+_(SERVICE_(HOST|PORT\w*)=|PORT_\d+_(TCP|UDP|SCTP)\w*=|PORT=(tcp|udp|sctp)://)`)

// WithoutServiceLinks removes the variables that Kubernetes sets for services. A service such as kafka-0 or
// kafka-rest gives them the prefix of configs.
func WithoutServiceLinks(environ []string) []string {
	return slices.DeleteFunc(slices.Clone(environ), func(variable string) bool {
		isCandidate := strings.Contains(variable, "_PORT") || strings.Contains(variable, "_SERVICE_") // most starts compile no regexp
		return isCandidate && serviceLink().MatchString(variable)
	})
}

// IsOther reports whether a variable, in the form NAME=value, has another purpose than to configure a broker.
func IsOther(variable string) bool {
	name, _, _ := strings.Cut(variable, "=")
	return slices.Contains(others, name) || serviceLink().MatchString(variable)
}

// Similar returns the variable of IsOther that a name is a misspelling of, or "".
func Similar(name string) string { return spelling.Similar(name, others) }

// Misspelled yields each variable that resembles one of the commands', and the one that it resembles.
func Misspelled(environ []string) iter.Seq2[string, string] {
	return func(yield func(name, meant string) bool) {
		for _, variable := range environ {
			name, _, _ := strings.Cut(variable, "=")
			meant := spelling.Similar(strings.TrimSuffix(name, "_FILE"), []string{Servers, CommandConfig, Registry, RegistryUser})
			isMisspelled := meant != "" && meant != name && name != RegistryUser+"_FILE" && strings.HasPrefix(name, "WEIR_")
			if isMisspelled && !yield(name, meant) {
				return
			}
		}
	}
}

// services has, for each command that runs a service alone, the prefix of the variables that configure this
// service in a broker, and what the command reads instead.
var services = map[string]struct{ prefix, instead string }{
	"weir console":  {"WEIR_CONSOLE_", "its flags, such as --read-only and --config"},
	"weir registry": {"WEIR_SCHEMA_REGISTRY_", "the prefix SCHEMA_REGISTRY_"},
	"weir rest":     {"WEIR_REST_", "the prefix KAFKA_REST_"},
}

// ForBrokers returns a warning for each variable that would configure a command's service only in a broker.
func ForBrokers(command string, environ []string) (warnings []string) {
	s, isService := services[command]
	for _, variable := range environ {
		name, _, _ := strings.Cut(variable, "=")
		if isService && strings.HasPrefix(name, s.prefix) && !IsOther(variable) && name != Registry && name != RegistryUser {
			warnings = append(warnings, "variable "+name+" has no effect on "+command+": use "+s.instead)
		}
	}
	return warnings
}
