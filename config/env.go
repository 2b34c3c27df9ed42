package config

import (
	"fmt"
	"sort"
	"strconv"
	"strings"

	"weir/internal/text/lazyregexp"
	"weir/internal/text/textfile"
	"weir/internal/text/variables"
)

// notSettings are variables that have the prefix KAFKA_ but configure images or the JVM. Kafka's
// Docker image excludes the same names, except for KAFKA_HOME, which is set on many machines that
// have Kafka installed.
var notSettings = [...]string{
	"KAFKA_VERSION", "KAFKA_HEAP_OPTS", "KAFKA_LOG4J_OPTS", "KAFKA_OPTS", "KAFKA_JMX_OPTS",
	"KAFKA_JVM_PERFORMANCE_OPTS",
	"KAFKA_GC_LOG_OPTS", "KAFKA_LOG4J_ROOT_LOGLEVEL", "KAFKA_LOG4J_LOGGERS",
	"KAFKA_TOOLS_LOG4J_LOGLEVEL", "KAFKA_JMX_HOSTNAME", "KAFKA_HOME",
}

// FromEnv reads settings from environment variables in the form NAME=value. The rules are those of
// Kafka's images:
//
//   - The prefix KAFKA_ or KAFKA_CFG_ is removed. If both set the same key, KAFKA_ wins.
//   - _ becomes a dot, __ an underscore and ___ a hyphen. Hyphens stay.
//   - CLUSTER_ID sets the cluster id.
//   - The prefix WEIR_ does the same for settings that only Weir has, for those of the broker's
//     schema registry, and for those that secure its other HTTP ports. Resolve reports any other
//     variable with this prefix, except those of the commands, the test packages and Kubernetes.
//   - A backslash in the value has the meaning that it has in a properties file, because the image
//     writes the value into one: see unescaped.
//   - KAFKA_X_FILE or WEIR_X_FILE specifies a file with the value of the config X. FromEnv reads it with
//     readFile; if readFile is nil, it ignores the variable.
func FromEnv(environ []string, readFile func(path string) ([]byte, error)) (Source, error) {
	source := Source{kind: kindEnv}
	sorted := append([]string(nil), environ...)
	// Later entries win: CLUSTER_ID, then KAFKA_CFG_, then KAFKA_.
	sort.Slice(sorted, func(i, j int) bool {
		a, b := sorted[i], sorted[j]
		if x, y := envRank(a), envRank(b); x != y {
			return x < y
		}
		return a < b
	})
	for _, variable := range sorted {
		name, value, ok := strings.Cut(variable, "=")
		isOwn := strings.HasPrefix(name, "WEIR_")
		isUnset := variable == "WEIR_TEST_TIMING=" // as in a CI matrix
		if !ok || isUnset || isOwn && variables.IsOther(variable) {
			continue
		}
		key, known := envKey(name)
		if !known {
			if isOwn {
				source.strays = append(source.strays, entry{key: key, value: value, origin: name})
			}
			continue
		}
		if base, isFile := inFile(key); isFile {
			if readFile == nil {
				continue
			}
			contents, err := readFile(value)
			if err != nil {
				return Source{}, fmt.Errorf("%s: %w", name, err)
			}
			secret, err := textfile.Secret(contents)
			if err != nil {
				return Source{}, fmt.Errorf("%s: %s: %w", name, value, err)
			}
			key, value = base, strings.TrimRight(secret, "\r\n")
		} else if strings.HasPrefix(name, "KAFKA_") {
			value = unescaped(value)
		}
		source.entries = append(source.entries, entry{key: key, value: value, origin: name})
	}
	source.fixEnvListeners()
	return source, nil
}

// inFile returns the config whose value is in the file that a key specifies. The names of some SASL
// configs end in .file too, also after a service's prefix.
func inFile(key string) (base string, ok bool) {
	base, ok = strings.CutSuffix(key, ".file")
	return base, ok && Lookup(BrokerScope, key[max(strings.LastIndex(key, "sasl."), 0):]) == nil &&
		(lookupBase(base) != nil || isOwnConfig(base))
}

var escapes = lazyregexp.New(`\\(?:[\\nrt"':=#! ]|u[0-9a-fA-F]{4}|\r?\n[ \t\f]*)`)

// unescaped returns the value that a properties file with this text has. Java also removes the
// backslash before letters and dots. Here it stays: it can only belong to a regular expression.
func unescaped(text string) string {
	return escapes().ReplaceAllStringFunc(text, func(s string) string {
		switch s[1] {
		case '\\':
			return `\`
		case 'n':
			return "\n"
		case 'r':
			return "\r"
		case 't':
			return "\t"
		case 'u':
			code, _ := strconv.ParseUint(s[2:], 16, 16) // the expression has checked the digits
			return string(rune(code))
		}
		if s[1] == '\r' || s[1] == '\n' {
			return "" // the next line continues the value
		}
		return s[1:]
	})
}

func envRank(variable string) int {
	switch {
	case strings.HasPrefix(variable, "KAFKA_CFG_"):
		return 1
	case strings.HasPrefix(variable, "KAFKA_"):
		return 2
	}
	return 0
}

// envKey returns the setting that a variable sets, and whether it sets one.
func envKey(name string) (string, bool) {
	switch name {
	case "CLUSTER_ID", "KAFKA_CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID", "KAFKA_CFG_CLUSTER_ID",
		"KAFKA_CFG_KRAFT_CLUSTER_ID":
		return "cluster.id", true
	}
	for _, not := range notSettings {
		if name == not {
			return "", false
		}
	}
	if rest, ok := strings.CutPrefix(name, "WEIR_"); ok {
		key := strings.ReplaceAll(strings.ToLower(rest), "_", ".")
		base := strings.TrimSuffix(key, ".file")
		return key, (isOwnConfig(key) || isOwnConfig(base)) && respelled(base) == ""
	}
	rest, ok := strings.CutPrefix(name, "KAFKA_")
	if !ok {
		return "", false
	}
	rest, bitnami := strings.CutPrefix(rest, "CFG_")
	if rest == "" {
		return "", false
	}
	key := strings.ReplaceAll(strings.ToLower(rest), "_", ".")
	key = strings.ReplaceAll(key, "...", "-")
	key = strings.ReplaceAll(key, "..", "_")
	// Bitnami's image has no escapes, but handles the two listener names with an underscore.
	if bitnami {
		key = strings.ReplaceAll(key, ".sasl.ssl.", ".sasl_ssl.")
		key = strings.ReplaceAll(key, ".sasl.plaintext.", ".sasl_plaintext.")
	}
	return key, true
}

// fixEnvListeners repeats what the start scripts of the images do before Kafka reads the variables.
// Empty lists of listeners count as not set. If only advertised listeners are set, the broker
// listens on their ports on all interfaces.
func (s *Source) fixEnvListeners() {
	kept := s.entries[:0]
	for _, e := range s.entries {
		if (e.key == "listeners" || e.key == "advertised.listeners") &&
			strings.TrimSpace(e.value) == "" {
			continue
		}
		kept = append(kept, e)
	}
	s.entries = kept
	advertised, roles := s.lastEntry("advertised.listeners"), s.lastEntry("process.roles")
	if advertised == nil || s.lastEntry("listeners") != nil ||
		roles != nil && strings.TrimSpace(roles.value) == "controller" {
		return
	}
	var b strings.Builder
	for i, item := range SplitList(advertised.value) {
		if i > 0 {
			b.WriteByte(',')
		}
		name, address, ok := strings.Cut(item, "://")
		if colon := strings.LastIndexByte(address, ':'); ok && colon >= 0 {
			item = name + "://0.0.0.0" + address[colon:]
		}
		b.WriteString(item)
	}
	s.entries = append(s.entries, entry{
		key:    "listeners",
		value:  b.String(),
		origin: advertised.origin,
	})
}

func (s *Source) lastEntry(key string) *entry {
	for i := len(s.entries) - 1; i >= 0; i-- {
		if s.entries[i].key == key {
			return &s.entries[i]
		}
	}
	return nil
}
