package container

import (
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"

	"weir/config"
)

// RPCListener is the inter-broker listener at Redpanda's RPC address. Seeds refer to that address, and it
// is the only one that other nodes are known to reach: Kafka listeners often advertise localhost.
const RPCListener = "RPC"

const rpcPort = "33145"

// redpandaRPC has Redpanda's configs for the connections between nodes.
type redpandaRPC struct {
	bound, advertised endpoint
	seeds             []string
	requiresTLS       bool
}

// rpc returns false if no config suggests that there are other nodes.
func (v redpandaValues) rpc() (r redpandaRPC, ok bool) {
	bound, advertised := v.endpoints(rpcServer, rpcPort), v.endpoints(advertisedRPCAPI, rpcPort)
	r.bound = append(bound, endpoint{host: "0.0.0.0", port: rpcPort})[0]
	r.advertised = append(advertised, r.bound)[0]
	r.bound.name, r.advertised.name = RPCListener, RPCListener
	if net.ParseIP(r.advertised.host).IsUnspecified() {
		r.advertised.host = "" // the container's host name
	}
	for _, seed := range v.endpoints(seedServers, rpcPort) {
		if !slices.Contains(r.seeds, seed.address()) {
			r.seeds = append(r.seeds, seed.address())
		}
	}
	r.requiresTLS = v.isOn("redpanda.rpc_server_tls.enabled")
	return r, len(bound)+len(advertised)+len(r.seeds) > 0
}

// protocol returns the security protocol of the RPC listener, or why it cannot be added to s. The listener
// also serves Kafka requests, so it is never open by default beside a secured one.
func (r redpandaRPC) protocol(s *config.Static) (config.Protocol, error) {
	if r.requiresTLS {
		return 0, errors.New("rpc_server_tls is Redpanda's, and Weir cannot enforce it: remove it, and add " +
			RPCListener + ":SSL to KAFKA_LISTENER_SECURITY_PROTOCOL_MAP")
	}
	if s.IsSet("security.inter.broker.protocol") {
		return 0, errors.New("security.inter.broker.protocol selects another listener: remove it")
	}
	protocol, unmapped := s.ProtocolOf(RPCListener, false)
	listeners, _ := s.Listeners() // Resolve has checked them
	for _, l := range listeners {
		if unmapped != nil && l.Protocol != config.Plaintext {
			return 0, fmt.Errorf("it would bypass the security of listener %s: add %s:%s to "+
				"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP on every node", l.Name, RPCListener, l.Protocol)
		}
		if l.Name == RPCListener || strconv.Itoa(int(l.Port)) == r.bound.port {
			return 0, fmt.Errorf("listener %s has its name or port: change one of them", l.Name)
		}
	}
	if len(r.seeds) > 0 {
		return protocol, nil
	}
	probe, err := net.Listen("tcp", r.bound.address())
	if err != nil {
		return 0, err
	}
	return protocol, probe.Close()
}

// redpandaCluster translates Redpanda's RPC address and seeds. A node without seeds bootstraps a cluster.
// It may be the only node, so it also starts if it cannot have the RPC listener. For the other nodes, see
// package bootstrap.
func redpandaCluster(sources []config.Source, v redpandaValues) (config.Source, error) {
	r, ok := v.rpc()
	if !ok {
		return config.Source{}, nil
	}
	s, _, err := config.Resolve(sources...)
	if err != nil {
		return config.Source{}, err
	}
	protocol, err := r.protocol(s)
	if err != nil && len(r.seeds) == 0 {
		return config.Source{}, nil // ReadRedpanda has the warning
	}
	if err != nil {
		return config.Source{}, fmt.Errorf("cannot open the RPC port, which seeds require: %w", err)
	}
	with := func(key, item string) string { return strings.TrimPrefix(s.String(key)+","+item, ",") }
	set := map[string]string{
		"listeners":                  with("listeners", r.bound.String()),
		"advertised.listeners":       with("advertised.listeners", r.advertised.String()),
		"inter.broker.listener.name": RPCListener,
	}
	if _, err := s.ProtocolOf(RPCListener, false); err != nil {
		set[protocols] = with(protocols, RPCListener+":"+protocol.String())
	}
	setDefault := func(key, value string) {
		if !s.IsSet(key) {
			set[key] = value
		}
	}
	// Redpanda's nodes wait for each other without a limit.
	setDefault("initial.broker.registration.timeout.ms", strconv.Itoa(math.MaxInt32))
	if len(r.seeds) > 0 && len(s.List("cluster.join")) == 0 {
		set["process.roles"] = "broker,controller"
		set["controller.quorum.bootstrap.servers"] = strings.Join(r.seeds, ",")
		// A majority is not enough: a seed that has not started may have no seeds itself.
		setDefault("controller.quorum.bootstrap.require.all", "true")
		if len(r.seeds) == 2 { // otherwise the internal topics would wait for a third broker
			for _, topic := range []string{"offsets.topic", "transaction.state.log", "share.coordinator.state.topic"} {
				setDefault(topic+".replication.factor", "2")
			}
		}
	}
	return config.FromMap(Origin, set), nil
}
