package rpc

import (
	"fmt"
	"sync"
	"time"

	"weir/internal/text/repeats"
	"weir/membership/stream"
)

// yieldTime is how long a second cluster may take to yield by itself, which is routine for recreated containers.
const yieldTime = 10 * time.Second

// otherClusters tracks the contacts with nodes of other clusters.
type otherClusters struct {
	logged      repeats.Filter
	mu          sync.Mutex
	first, last time.Time // of the contacts since the last pause or recovery
	generation  stream.Generation
}

// hasLasted notes a contact, and reports whether there have been contacts for yieldTime.
func (o *otherClusters) hasLasted(now time.Time, generation stream.Generation) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if now.Sub(o.last) > yieldTime || generation != o.generation {
		o.first, o.generation = now, generation
	}
	o.last = now
	return now.Sub(o.first) >= yieldTime
}

// reportOtherCluster implements stream.Config.OtherCluster. It only logs, and once a minute, because anybody can
// claim to be a node.
func (x *Calls) reportOtherCluster(address, reason string, isOutbound bool) {
	now := time.Now()
	if !x.otherClusters.hasLasted(now, x.Generation()) || !x.otherClusters.logged.IsNew(now, time.Minute, fmt.Sprint(isOutbound)) {
		return
	}
	const advice = " has started on an empty directory, it has bootstrapped a second cluster, which clients may be using: " +
		"stop it, and mount its disk, or start it on a new empty directory with cluster.join"
	if isOutbound {
		x.log.Error("a node of another cluster has the address of a member. If that node"+advice, "address", address, "response", reason)
	} else {
		x.log.Error("a node of another cluster takes this node for a member. If this node"+advice, "remote", address, "reason", reason)
	}
}
