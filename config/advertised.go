package config

import "slices"

const advertisedListeners = "advertised.listeners"

// canAlter reports whether a read-only config is dynamic for this broker. With ZooKeeper, Kafka lets a
// client alter advertised.listeners, and launchers do that once they know a container's published port.
func (l *Layers) canAlter(name string) bool {
	return name == advertisedListeners && l.Static.ZooKeeper().Connect != ""
}

// Advertised returns the address that the broker registers for one of its listeners. The inter-broker
// listener keeps its static address, by which the metadata quorum knows the node.
func (l *Layers) Advertised(own Listener) Endpoint {
	if value := l.Broker[advertisedListeners]; value != "" && !own.InterBroker && l.canAlter(advertisedListeners) {
		altered, _ := ParseEndpoints(value)
		if i := slices.IndexFunc(altered, func(e Endpoint) bool { return e.Name == own.Name }); i >= 0 {
			return altered[i]
		}
	}
	return Endpoint{Name: own.Name, Host: own.AdvertisedHost, Port: own.AdvertisedPort}
}

// checkAdvertised returns why a new dynamic advertised.listeners cannot take effect, or "".
func (l *Layers) checkAdvertised(before *Layers) string {
	value := l.Broker[advertisedListeners]
	if value == before.Broker[advertisedListeners] {
		return ""
	}
	altered, bad := ParseEndpoints(value)
	if bad != "" {
		return "Unable to parse " + bad + " to a broker endpoint"
	}
	listeners, _ := l.Static.Listeners() // the broker has started with them
	for _, e := range altered {
		i := slices.IndexFunc(listeners, func(own Listener) bool { return own.Name == e.Name && !own.Controller })
		switch {
		case i < 0:
			return "Advertised listener " + e.Name + " must be one of the broker's listeners"
		case e.Host == "" || e.Host == "0.0.0.0" || e.Host == "::" || e.Port == 0:
			return "Advertised listener " + e.String() + " must have a host and a port that clients can reach"
		case l.Advertised(listeners[i]) != e:
			return "Cannot advertise " + e.String() + ": each listener has one address, and changing the " +
				"inter-broker listener's requires a restart"
		}
	}
	return ""
}
