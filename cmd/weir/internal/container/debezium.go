package container

import (
	"slices"

	"weir/config"
)

// controllerListener is the name of the listener for controllers in the properties files of
// Debezium's image. Compose files for that image name the listener only in KAFKA_LISTENERS.
const controllerListener = "CONTROLLER"

// nodeRoles are the values of NODE_ROLE in Debezium's image, which choose a properties file there.
var nodeRoles = map[string]string{
	"combined":   "broker,controller",
	"broker":     "broker",
	"controller": "controller",
}

// debezium sets what Debezium's image has in its properties files.
func (v variables) debezium(given []config.Source, set func(name, key, value string)) {
	role := v["NODE_ROLE"]
	if value(given, "process.roles") == "" {
		set("NODE_ROLE", "process.roles", nodeRoles[role])
	}
	listeners, _ := config.ParseEndpoints(value(given, "listeners"))
	named := slices.ContainsFunc(listeners, func(e config.Endpoint) bool {
		return e.Name == controllerListener
	})
	if value(given, "controller.listener.names") == "" && (named || nodeRoles[role] != "") {
		set("listeners", "controller.listener.names", controllerListener)
	}
}
