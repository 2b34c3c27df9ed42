package container

import (
	"weir/config"
	"weir/config/confluent"
)

// ofRegistry returns the variables of Confluent's schema registry as settings of the broker's own
// registry.
func ofRegistry(environ []string) config.Source {
	set := map[string]string{}
	for name, value := range confluent.FromEnv(environ, "SCHEMA_REGISTRY_") {
		switch name {
		case "url", "basic.auth.user.info": // clients of a registry have the same variables
		default:
			set["schema.registry."+name] = value
		}
	}
	return config.FromMap("a variable that begins with SCHEMA_REGISTRY_", set)
}
