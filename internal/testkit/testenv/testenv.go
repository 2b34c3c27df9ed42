package testenv

import (
	"os"
	"path/filepath"
	"strings"
)

// prefixes are those of the variables that commands and brokers read as configuration.
var prefixes = []string{"KAFKA_", "WEIR_", "SCHEMA_REGISTRY_", "CLUSTER_ID="}

// Clear removes the variables that configure Kafka or Weir from this process, and so from all
// processes that it starts. Call it in TestMain. WEIR_SEED stays, because it configures the tests.
func Clear() {
	for _, variable := range os.Environ() {
		for _, prefix := range prefixes {
			if strings.HasPrefix(variable, prefix) && !strings.HasPrefix(variable, "WEIR_SEED=") {
				name, _, _ := strings.Cut(variable, "=")
				os.Unsetenv(name)
			}
		}
	}
}

// Fields splits a command line or a list of settings like strings.Fields, but keeps the spaces in
// the path of the temporary directory.
func Fields(line string) []string {
	const standIn = "\x00" // no argument or path can contain it
	// Joining paths cleans them, so a line can have the directory in either form.
	for _, dir := range []string{os.TempDir(), filepath.Clean(os.TempDir())} {
		line = strings.ReplaceAll(line, dir, strings.ReplaceAll(dir, " ", standIn))
	}
	fields := strings.Fields(line)
	for i := range fields {
		fields[i] = strings.ReplaceAll(fields[i], standIn, " ")
	}
	return fields
}
