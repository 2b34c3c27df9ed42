package container

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"weir/config"
	"weir/config/demand"
)

// redpandaSecurity returns an error if Redpanda's configs secure the Kafka listeners, because Weir reads
// only their addresses. Those that secure the registry or the REST proxy become configs of that service,
// which checks them when it starts.
func redpandaSecurity(values redpandaValues) (config.Source, error) {
	lists := map[string]string{} // the values of all elements, by paths without indexes
	for _, path := range slices.Sorted(maps.Keys(values)) {
		key := listIndex().ReplaceAllString(path, "")
		lists[key] = strings.TrimPrefix(lists[key]+","+values[path], ",")
	}
	if err := demand.Check(demand.Broker, 0, func(key string) string { return lists[key] }); err != nil {
		return config.Source{}, fmt.Errorf("cannot secure the Kafka listeners: %w", err)
	}
	set := map[string]string{}
	for key, value := range lists {
		if demand.Is(demand.Registry, key, value) {
			set["schema.registry."+key] = value
		}
		if demand.Is(demand.REST, key, value) {
			set["rest."+key] = value
		}
	}
	return config.FromMap("Redpanda's configuration", set), nil
}

// RedpandaRequiresSecurity reports whether a value of one of Redpanda's cluster properties secures a port.
func RedpandaRequiresSecurity(property, value string) bool {
	v := redpandaValues{}
	v.set(property + "=" + value)
	services, err := redpandaSecurity(v)
	return err != nil || !services.Empty() || v.isOn(adminRequiresAuth)
}
