package node

import (
	"strconv"
	"sync"
	"time"

	"weir/broker/internal/remote/mirror"
	"weir/broker/internal/remote/source"
)

// newFollower returns the part that follows another cluster, if branch.follow names one.
func (sv *serving) newFollower() *mirror.Follower {
	brokers := sv.settings.Int("default.replication.factor")
	if sv.settings.HasRole("controller") { // otherwise the settings name controllers, not brokers
		brokers = max(brokers, 1+len(sv.seeds()))
	}
	var warned sync.Map // the follower reads the client's file again after each failure
	warn := func(text string) {
		if _, isKnown := warned.LoadOrStore(text, nil); !isKnown {
			sv.log.Warn(text)
		}
	}
	return mirror.New(mirror.Config{
		NodeID:     sv.nodeID,
		Settings:   sv.settings,
		Nodes:      brokers,
		Controller: sv.cluster.controller,
		Replicas:   sv.storage.replicas,
		Brokers:    sv.cluster.otherBrokers().Pool("follow"),
		Connect: func(addresses []string) (*source.Client, error) {
			return newSourceClient(sv.settings, source.Config{
				Dial:     sv.cfg.Dial,
				Seeds:    addresses,
				ClientID: "weir-follow-" + strconv.Itoa(int(sv.nodeID)),
				Patience: sourcePatience,
			}, warn)
		},
		Log: sv.log,
		Now: sv.cfg.Now,
	})
}

// sourcePatience is how long the client of the followed cluster tries again after an error. The
// Follower itself tries again later, and goes on with other partitions meanwhile.
const sourcePatience = 2 * time.Second
