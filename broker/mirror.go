package broker

import (
	"strconv"
	"time"

	"weir/broker/mirror"
	"weir/broker/source"
)

// newFollower returns the part that follows another cluster, if branch.follow names one.
func (b *Broker) newFollower() *mirror.Follower {
	brokers := b.settings.Int("default.replication.factor")
	if b.settings.HasRole("controller") { // otherwise the settings name controllers, not brokers
		brokers = max(brokers, 1+len(b.seeds()))
	}
	return mirror.New(mirror.Config{
		NodeID:     b.nodeID,
		Settings:   b.settings,
		Nodes:      brokers,
		Controller: b.controller,
		Replicas:   b.replicas,
		Brokers:    b.otherBrokers().Pool("follow"),
		Connect: func(addresses []string) (*source.Client, error) {
			return newSourceClient(b.settings, source.Config{
				Dial:     b.cfg.Dial,
				Seeds:    addresses,
				ClientID: "weir-follow-" + strconv.Itoa(int(b.nodeID)),
				Patience: sourcePatience,
			})
		},
		Log: b.log,
		Now: b.cfg.Now,
	})
}

// sourcePatience is how long the client of the followed cluster tries again after an error. The
// Follower itself tries again later, and goes on with other partitions meanwhile.
const sourcePatience = 2 * time.Second
