package compat

import (
	"os"
	"slices"
	"strings"
)

// testVariables are prefixes of the variables that configure these tests and kafka/kafka.sh.
var testVariables = []string{
	"WEIR_BIN=", "WEIR_COMPAT_", "WEIR_BANK_", "WEIR_DIFF_", "WEIR_KAFKA_JARS=", "WEIR_SCREENSHOTS=",
	"WEIR_SEED=", "WEIR_WINE_", "KAFKA_HEAP=", "KAFKA_LOG_LEVEL=", "KAFKA_TOOL_OPTS=",
	"KAFKA_TOOLS_VERSION=",
}

// clearInheritedSettings removes the variables that would configure the brokers and commands that
// tests start.
func clearInheritedSettings() {
	for _, variable := range os.Environ() {
		hasPrefix := func(prefix string) bool { return strings.HasPrefix(variable, prefix) }
		isSetting := slices.ContainsFunc(
			[]string{"KAFKA_", "WEIR_", "SCHEMA_REGISTRY_", "CLUSTER_ID="}, hasPrefix)
		if isSetting && !slices.ContainsFunc(testVariables, hasPrefix) {
			name, _, _ := strings.Cut(variable, "=")
			os.Unsetenv(name)
		}
	}
}
