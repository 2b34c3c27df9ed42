package export

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"

	"weir/broker/internal/remote/kafkadata/metadata"
	"weir/config"
	"weir/protocol"
)

// HasDynamicQuorum reports whether Kafka, with these settings, expects the voters in its metadata
// log (KIP-853) instead of controller.quorum.voters.
func HasDynamicQuorum(s *config.Static) bool {
	return len(s.List("controller.quorum.bootstrap.servers")) > 0 && s.String("controller.quorum.voters") == ""
}

// VotersOf returns the voters of a dynamic quorum. addresses has the host:port of each by node id.
func VotersOf(s *config.Static, clusterID string, addresses map[int32]string) ([]metadata.Voter, error) {
	names := s.List("controller.listener.names")
	if len(names) == 0 {
		return nil, errors.New("controller.quorum.bootstrap.servers is set without controller.listener.names: " +
			"pass Kafka's configuration with --config")
	}
	listeners, err := s.Listeners()
	if err != nil {
		return nil, err
	}
	own := slices.IndexFunc(listeners, func(l config.Listener) bool { return l.Controller })
	var voters []metadata.Voter
	for _, id := range slices.Sorted(maps.Keys(addresses)) {
		v := metadata.Voter{ID: id, Directory: Owner{clusterID, id}.metadataDirID()}
		if len(addresses) == 1 && id == s.NodeID() && own >= 0 {
			// A single node does not need its stored address, which can be outdated. Like Kafka's
			// format --standalone, this uses localhost for a listener without a host.
			l := &listeners[own]
			v.Endpoint = config.Endpoint{
				Name: l.Name, Host: cmp.Or(l.AdvertisedHost, "localhost"), Port: l.AdvertisedPort,
			}
		} else if parsed, _ := config.ParseEndpoints(names[0] + "://" + addresses[id]); len(parsed) == 1 {
			v.Endpoint = parsed[0]
		} else {
			return nil, fmt.Errorf("controller %d has the address %q, which Kafka cannot use: set "+
				"controller.quorum.voters", id, addresses[id])
		}
		voters = append(voters, v)
	}
	return voters, nil
}

// metadataDirID returns the id of the node's metadata directory, which is part of a voter's
// identity. It is derived, so that each node knows the ids in the exports of the others.
func (o Owner) metadataDirID() protocol.UUID {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s/%d", o.ClusterID, o.NodeID))
	return protocol.UUID(sum[:16])
}
