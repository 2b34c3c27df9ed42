package testrun

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"

	"weir/internal/text/variables"
)

// The variables that the command gets. docs/reference/run.md says who reads them.
var (
	bootstrapVariables = []string{
		"KAFKA_BOOTSTRAP_SERVERS", "KAFKA_BOOTSTRAP_SERVER", "KAFKA_BOOTSTRAP", "KAFKA_BROKERS", "KAFKA_BROKER",
		"BOOTSTRAP_SERVERS", "SPRING_KAFKA_BOOTSTRAP_SERVERS", "SPRING_CLOUD_STREAM_KAFKA_BINDER_BROKERS",
		variables.Servers,
	}
	registryVariables = []string{
		"SCHEMA_REGISTRY_URL", "KAFKA_SCHEMA_REGISTRY_URL", "SPRING_KAFKA_PROPERTIES_SCHEMA_REGISTRY_URL",
		"MP_MESSAGING_CONNECTOR_SMALLRYE_KAFKA_SCHEMA_REGISTRY_URL",
	}
)

// otherCluster are the variables that would lead Weir's commands to another cluster. They find the test
// broker's registry themselves.
var otherCluster = []string{variables.CommandConfig, variables.Registry, variables.RegistryUser, variables.RegistryUser + "_FILE"}

// addresses is the line that an ephemeral broker prints. An address is empty if its server is disabled.
type addresses struct {
	line      string
	Bootstrap string            `json:"bootstrap_servers"`
	Registry  string            `json:"schema_registry_url"`
	Control   Control           `json:"control_url"`
	Security  map[string]string `json:"security"`
}

func parseAddresses(line string) addresses {
	a := addresses{line: strings.TrimSpace(line)}
	if json.Unmarshal([]byte(line), &a) != nil {
		return addresses{}
	}
	return a
}

// exported returns the variables with the addresses, in the form NAME=value.
func (a addresses) exported() (all []string) {
	for _, name := range bootstrapVariables {
		all = append(all, name+"="+a.Bootstrap)
	}
	if a.Registry != "" {
		for _, name := range registryVariables {
			all = append(all, name+"="+a.Registry)
		}
	}
	return all
}

// export returns the command's environment. Without a registry, it has no address of another one either.
func (a addresses) export(environ, brokerArgs []string) []string {
	replaced := slices.Concat(bootstrapVariables, registryVariables, otherCluster, []string{variables.Addresses})
	kept := without(environ, func(name string) bool { return slices.Contains(replaced, name) })
	return slices.Concat(kept, a.exported(), []string{variables.Addresses + "=" + a.lineWith(brokerArgs)})
}

// lineWith returns the line with the field run_flags, which has one of the broker's arguments on each line. A test
// package fails if a test's own options are not among them, because the test would run on another kind of broker.
func (a addresses) lineWith(brokerArgs []string) string {
	var flags []string
	for _, flag := range brokerArgs {
		switch name, value, _ := strings.Cut(flag, "="); name {
		case "--fixtures": // the tests may run in another directory
			// The broker has read the directory, so its path resolves.
			value, _ = filepath.Abs(value)
			value, _ = filepath.EvalSymlinks(value)
			flag = name + "=" + value
		case "--set": // the last value of a config counts
			config, _, _ := strings.Cut(value, "=")
			flags = slices.DeleteFunc(flags, func(f string) bool { return strings.HasPrefix(f, "--set="+config+"=") })
		}
		flags = append(flags, flag)
	}
	field, _ := json.Marshal(strings.Join(flags, "\n")) // a string
	return strings.TrimSuffix(a.line, "}") + `,"run_flags":` + string(field) + "}"
}

func (a addresses) adviceIfUnused() string {
	advice := "no Kafka client has connected to the test broker. Make the tests read KAFKA_BOOTSTRAP_SERVERS"
	if !strings.HasPrefix(a.Bootstrap, "localhost:9092") {
		advice += ", or add --default-ports if they use localhost:9092"
	}
	if a.Security != nil {
		advice += ". They also need the security configs in " + variables.Addresses
	}
	return advice + ". Tests that start their own broker do not need weir run"
}

// withoutConfigs returns the test broker's environment. As with the test packages, it has no variable from which a
// broker reads configs, because those are meant for the application or for another broker.
func withoutConfigs(environ []string) []string {
	return without(environ, func(name string) bool {
		isConfig := strings.HasPrefix(name, "KAFKA_") || strings.HasPrefix(name, "WEIR_") || name == "CLUSTER_ID"
		return isConfig && name != "WEIR_TEST_TIMING" && name != variables.UsedPorts
	})
}

// WithoutExported removes the variables that an outer weir run has set for clients. A broker that its command
// starts would read those with the prefix KAFKA_ as configs.
func WithoutExported(environ []string) []string {
	for _, variable := range environ {
		if line, ok := strings.CutPrefix(variable, variables.Addresses+"="); ok {
			exported := parseAddresses(line).exported()
			return slices.DeleteFunc(slices.Clone(environ), func(v string) bool { return slices.Contains(exported, v) })
		}
	}
	return environ
}

func without(environ []string, isRemoved func(name string) bool) []string {
	return slices.DeleteFunc(slices.Clone(environ), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return isRemoved(name)
	})
}
