package container

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"weir/config"
)

// redpandas is the configuration file of Redpanda's image.
const redpandas = "/etc/redpanda/redpanda.yaml"

// ofRedpanda returns the Kafka listeners in Redpanda's configs, and all of these configs. Container
// libraries and compose files mount the file.
func ofRedpanda(file string, env variables) (config.Source, redpandaValues, error) {
	v, err := readRedpanda(file, env)
	if err != nil {
		return config.Source{}, nil, err
	}
	set := map[string]string{}
	listeners := v.endpoints(kafkaAPI, "9092")
	if err := checkNoAuthentication(listeners); err != nil {
		return config.Source{}, nil, err
	}
	if len(listeners) > 0 {
		set["listeners"] = joinEndpoints(listeners, endpoint.String)
		set[protocols] = joinEndpoints(listeners, func(e endpoint) string { return e.listener() + ":PLAINTEXT" })
		set["inter.broker.listener.name"] = listeners[0].listener()
	}
	if advertised := v.endpoints(advertisedKafkaAPI, "9092"); len(advertised) > 0 {
		set["advertised.listeners"] = joinEndpoints(advertised, endpoint.String)
	}
	return config.FromMap("the listeners in Redpanda's configuration", set), v, nil
}

func checkNoAuthentication(listeners []endpoint) error {
	for _, e := range listeners {
		if e.method != "" && e.method != "none" {
			return fmt.Errorf("the Redpanda listener %s has authentication_method=%s, but this image supports only "+
				"none: configure authentication with the variables of Kafka's images", cmp.Or(e.name, e.address()), e.method)
		}
	}
	return nil
}

// isRedpanda reports whether the container has Redpanda's command or configs.
func isRedpanda(v redpandaValues, env variables) bool {
	_, hasCommand := env[redpandaSets]
	return hasCommand || len(v) > 0
}

// withRedpanda completes the sources of a broker that replaces Redpanda.
func withRedpanda(sources []config.Source, v redpandaValues, env variables) ([]config.Source, error) {
	if !isRedpanda(v, env) {
		return sources, nil
	}
	defaults := map[string]string{config.ReplacesRedpanda: "true"}
	if _, ok := v[autoCreateTopics]; ok {
		defaults[config.AutoCreate] = strconv.FormatBool(v.isOn(autoCreateTopics))
	}
	sources = slices.Insert(sources, 0, config.FromMap(Origin, defaults))
	if value(sources, "process.roles") != "" { // a KRaft configuration is complete
		return sources, nil
	}
	sources = append(sources, advertiseLocalhost(sources))
	cluster, err := redpandaCluster(sources, v)
	return append(sources, cluster), err
}

// advertiseLocalhost advertises localhost instead of 0.0.0.0, which Redpanda accepts and Kafka rejects.
// Both lead a client to its own machine.
func advertiseLocalhost(sources []config.Source) config.Source {
	advertised := parseRedpandaAddresses(value(sources, "advertised.listeners"), "")
	for _, l := range parseRedpandaAddresses(value(sources, "listeners"), "") {
		if !slices.ContainsFunc(advertised, func(a endpoint) bool { return a.listener() == l.listener() }) {
			advertised = append(advertised, l)
		}
	}
	changed := false
	for i, a := range advertised {
		if net.ParseIP(a.host).IsUnspecified() {
			advertised[i].host, changed = "localhost", true
		}
	}
	if !changed {
		return config.Source{}
	}
	return config.FromMap(Origin, map[string]string{"advertised.listeners": joinEndpoints(advertised, endpoint.String)})
}

const (
	adminRequiresAuth = "redpanda.admin_api_require_auth"
	autoCreateTopics  = "redpanda.auto_create_topics_enabled"
)

// Redpanda has what a broker that replaces Redpanda needs apart from its configs.
type Redpanda struct {
	AdminAddresses    []string // host:port
	AdminRequiresAuth bool
	Warnings          []string
}

// ReadRedpanda returns nil unless a broker with these configs may be replacing Redpanda. That includes a
// container without a command or listeners, which is how CI services run Redpanda's image.
func ReadRedpanda(environ []string, s *config.Static) (*Redpanda, error) {
	if !IsContainer(environ) {
		return nil, nil
	}
	env := parse(environ)
	v, err := readRedpanda(cmp.Or(env[redpandaConfig], redpandas), env)
	isBare := IsDefault(s, "listeners") && IsDefault(s, "advertised.listeners") &&
		!slices.ContainsFunc(environ, func(e string) bool { return strings.HasPrefix(e, "KAFKA_") })
	if err != nil || !isRedpanda(v, env) && !isBare {
		return nil, err
	}
	r := &Redpanda{AdminAddresses: []string{"0.0.0.0:9644"}, AdminRequiresAuth: v.isOn(adminRequiresAuth)}
	if own := v.endpoints(adminAPI, "9644"); len(own) > 0 {
		r.AdminAddresses = config.SplitList(joinEndpoints(own, endpoint.address))
	}
	if v.isOn("redpanda.admin_api_tls.enabled") {
		r.AdminAddresses = nil
		r.Warnings = append(r.Warnings, "Redpanda's Admin API is disabled, because Weir cannot enforce admin_api_tls")
	}
	if rpc, ok := v.rpc(); ok && s.String("inter.broker.listener.name") != RPCListener {
		why := "process.roles takes precedence"
		if _, err := rpc.protocol(s); err != nil && !s.IsSet("process.roles") {
			why = err.Error()
		}
		r.Warnings = append(r.Warnings, "Redpanda's RPC port stays closed, so --seeds forms no cluster with this node: "+why)
	}
	return r, nil
}
