package callers

import (
	"weir/broker"
	"weir/broker/internal/node"
	"weir/security/sasl"
)

// SCRAMUser is a user with a credential for one mechanism.
type SCRAMUser struct{ Name, Mechanism string }

// SCRAMUsers returns the users in the metadata of a broker that has started.
func SCRAMUsers(b *broker.Broker) (all []SCRAMUser) {
	mechanisms := map[int8]string{1: sasl.SCRAM256, 2: sasl.SCRAM512}
	for key := range node.Of(b).Raft().Image().SCRAMCredentials() {
		all = append(all, SCRAMUser{key.User, mechanisms[key.Mechanism]})
	}
	return all
}
