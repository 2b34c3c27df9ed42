package container

import (
	"testing"

	"weir/config"
)

// TestRegistryVariables checks where the broker of a container serves a schema registry.
func TestRegistryVariables(t *testing.T) {
	const listeners = "schema.registry.listeners"
	for _, x := range []struct {
		variable, want string
		isDefault      bool
	}{
		{"KAFKA_NODE_ID=1", "http://0.0.0.0:8081", true},
		{"SCHEMA_REGISTRY_LISTENERS=http://0.0.0.0:80", "http://0.0.0.0:80", false},
		{"WEIR_SCHEMA_REGISTRY_LISTENERS=", "", false},
		// These variables are for clients, and from Kubernetes.
		{"SCHEMA_REGISTRY_URL=registry", "http://0.0.0.0:8081", true},
		{"SCHEMA_REGISTRY_PORT=tcp://10.0.0.7:8081", "http://0.0.0.0:8081", true},
	} {
		sources, err := Sources([]string{variable, x.variable}, config.Source{}, config.Source{})
		if err != nil {
			t.Fatal(err)
		}
		s, warnings, err := config.Resolve(sources...)
		if err != nil || len(warnings) > 0 {
			t.Errorf("%s: %v, %v", x.variable, err, warnings)
			continue
		}
		if got := s.String(listeners); got != x.want || IsDefault(s, listeners) != x.isDefault {
			t.Errorf("%s: got %q from %s, want %q", x.variable, got, s.Origin(listeners), x.want)
		}
	}
}
