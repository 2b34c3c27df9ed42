package api

import (
	"slices"

	"weir/controller"
	"weir/protocol"
)

// node is a broker with its address on one listener.
type node struct {
	*controller.Broker
	host string
	port int32
}

// nodes returns the brokers that have a listener, sorted by id. Clients must get only addresses of
// the listener that they use: other listeners may be unreachable for them or use another security
// protocol. Fenced brokers are included only if requested.
func nodes(img *controller.Image, listener string, fenced bool) []node {
	out := make([]node, 0, len(img.Brokers()))
	for _, b := range img.Brokers() {
		if b.Fenced && !fenced {
			continue
		}
		if e, ok := b.Endpoint(listener); ok {
			out = append(out, node{Broker: b, host: e.Host, port: e.Port})
		}
	}
	return out
}

// rackAware is the only replica.selector.class that this broker supports.
const rackAware = "org.apache.kafka.common.replica.RackAwareReplicaSelector"

// selectsReplicas reports whether consumers may be sent to followers.
func (s *Server) selectsReplicas() bool {
	return s.Config.String("replica.selector.class") == rackAware
}

// nearbyBrokers returns the brokers in a consumer's rack that the consumer can reach. It returns
// nil if the consumer has to read from the leader (KIP-392).
func (s *Server) nearbyBrokers(o *fetchOp, rack string) []int32 {
	if rack == "" || o.version < 11 || o.follower || !s.selectsReplicas() {
		return nil
	}
	out := []int32{}
	for _, near := range nodes(s.Image(), o.listener, false) {
		if near.Rack == rack {
			out = append(out, near.ID)
		}
	}
	return out
}

// controllerID returns the broker to which clients send requests for the controller. This is the
// active controller if clients can reach it, else this broker, else any broker, because every
// broker forwards such requests. Clients repeat their request while the id is -1 or not in the list
// of brokers.
func (s *Server) controllerID(alive []node) int32 {
	if s.Starting != nil {
		return -1
	}
	has := func(id int32) bool {
		return id >= 0 && slices.ContainsFunc(alive, func(n node) bool {
			return n.ID == id && !n.Fenced
		})
	}
	if s.LeaderID != nil {
		if id := s.LeaderID(); has(id) {
			return id
		}
	}
	if has(s.NodeID) {
		return s.NodeID
	}
	for _, n := range alive {
		if !n.Fenced {
			return n.ID
		}
	}
	return -1
}

// isOffline reports whether a replica is unavailable to clients of a listener. Its broker may be
// unregistered, fenced or not on that listener, or its log directory may be offline.
func isOffline(img *controller.Image, listener string, p *controller.Partition, i int) bool {
	b := img.Broker(p.Replicas[i])
	if b == nil || b.Fenced {
		return true
	}
	if _, ok := b.Endpoint(listener); !ok {
		return true
	}
	return i < len(p.Directories) && !onlineDir(b, p.Directories[i])
}

// onlineDir follows Kafka's BrokerRegistration.hasOnlineDir: a replica without an assigned
// directory counts as online.
func onlineDir(b *controller.Broker, dir protocol.UUID) bool {
	switch dir {
	case controller.DirUnassigned, controller.DirMigrating:
		return true
	case controller.DirLost:
		return false
	}
	return len(b.LogDirs) == 0 || slices.Contains(b.LogDirs, dir)
}

// offlineReplicas returns the replicas that are offline, or nil.
func offlineReplicas(img *controller.Image, listener string, p *controller.Partition) []int32 {
	var out []int32
	for i, id := range p.Replicas {
		if isOffline(img, listener, p, i) {
			out = append(out, id)
		}
	}
	return out
}
