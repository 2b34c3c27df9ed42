package confluent

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"weir/config"
)

// Settings are the settings of a program, by Confluent's names.
type Settings map[string]string

// Load reads a properties file.
func Load(path string) (Settings, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	source, err := config.FromProperties(path, text)
	if err != nil {
		return nil, err
	}
	s := Settings{}
	for name, value := range source.Values {
		s[name] = strings.TrimSpace(value)
	}
	return s, nil
}

// ParseSets reads pairs such as listeners=http://0.0.0.0:8081, the values of --set.
func ParseSets(sets []string) (Settings, error) {
	s := Settings{}
	for _, set := range sets {
		name, value, found := strings.Cut(set, "=")
		if name = strings.TrimSpace(name); !found || name == "" {
			return nil, fmt.Errorf("--set %s: must be name=value", set)
		}
		s[name] = strings.TrimSpace(value)
	}
	return s, nil
}

// notSettings are variables that configure the JVM, its logs or the start of Confluent's images.
// Variables that end in _OPTS do so too.
var notSettings = []string{
	"OPTS", "VERSION", "CLASSPATH", "LOG4J_LOGGERS", "LOG4J_ROOT_LOGLEVEL", "JMX_PORT",
	"JMX_HOSTNAME", "CUB_KAFKA_TIMEOUT", "CUB_KAFKA_MIN_BROKERS",
}

// FromEnv reads the variables with a prefix such as SCHEMA_REGISTRY_. The rules are those of
// Confluent's images: _ stands for a dot, __ for an underscore, and ___ for a hyphen.
func FromEnv(environ []string, prefix string) Settings {
	s := Settings{}
	for _, variable := range environ {
		name, value, _ := strings.Cut(variable, "=")
		rest, found := strings.CutPrefix(name, prefix)
		if !found || rest == "" || slices.Contains(notSettings, rest) ||
			strings.HasSuffix(rest, "_OPTS") || isServiceAddress(rest, value) {
			continue
		}
		key := strings.ReplaceAll(strings.ToLower(rest), "_", ".")
		key = strings.ReplaceAll(key, "...", "-")
		s[strings.ReplaceAll(key, "..", "_")] = strings.TrimSpace(value)
	}
	return s
}

// isServiceAddress reports whether Kubernetes has set a variable, because there is a service whose
// name begins like the prefix: SCHEMA_REGISTRY_PORT=tcp://10.0.0.7:8081.
func isServiceAddress(name, value string) bool {
	return strings.HasPrefix(name, "SERVICE_") || strings.HasPrefix(name, "PORT_") ||
		name == "PORT" && strings.Contains(value, "://")
}

// Merge takes over the settings of others. Later ones take precedence.
func (s Settings) Merge(others ...Settings) {
	for _, other := range others {
		maps.Copy(s, other)
	}
}

// Lookup returns a setting, and whether it is set.
func (s Settings) Lookup(name string) (string, bool) {
	value, found := s[name]
	return value, found
}

// first returns the first setting that is not empty, or else the last name.
func (s Settings) first(names ...string) (name, value string) {
	for _, name = range names {
		if value = s[name]; value != "" {
			return name, value
		}
	}
	return name, ""
}

// text returns the first of several settings that is not empty, or else a default.
func (s Settings) text(otherwise string, names ...string) string {
	if _, value := s.first(names...); value != "" {
		return value
	}
	return otherwise
}

// flag returns a setting that is true or false.
func (s Settings) flag(otherwise bool, names ...string) (bool, error) {
	name, value := s.first(names...)
	switch strings.ToLower(value) {
	case "":
		return otherwise, nil
	case "true":
		return true, nil
	case "false":
		return false, nil
	}
	return false, fmt.Errorf("%s=%s: must be true or false", name, value)
}

// number returns a setting that is a whole number from 0 on.
func (s Settings) number(name string, otherwise, highest int) (int, error) {
	value := s[name]
	if value == "" {
		return otherwise, nil
	}
	n, err := strconv.Atoi(value)
	if err != nil || n < 0 || n > highest {
		return 0, fmt.Errorf("%s=%s: must be an integer from 0 to %d", name, value, highest)
	}
	return n, nil
}

// millis returns a setting in milliseconds.
func (s Settings) millis(name string, otherwise time.Duration) (time.Duration, error) {
	n, err := s.number(name, int(otherwise.Milliseconds()), 1<<31-1)
	return time.Duration(n) * time.Millisecond, err
}

// List returns the items of a setting, which commas separate.
func (s Settings) List(name string) []string {
	var items []string
	for item := range strings.SplitSeq(s[name], ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// cutPrefix returns the settings whose names begin with a prefix, without the prefix. Empty values
// count as missing, as in Confluent's programs, except where they turn off the check of host names.
func (s Settings) cutPrefix(prefix string) Settings {
	found := Settings{}
	for name, value := range s {
		rest, ok := strings.CutPrefix(name, prefix)
		if ok && rest != "" && (value != "" || strings.HasSuffix(rest, "identification.algorithm")) {
			found[rest] = value
		}
	}
	return found
}
