package rpc

import (
	"fmt"
	"time"
)

// reportOtherCluster implements stream.Config.OtherCluster. It only logs, and once a minute, because anybody can
// claim to be a node.
func (x *Calls) reportOtherCluster(address, reason string, isOutbound bool) {
	if !x.otherClusters.IsNew(time.Now(), time.Minute, fmt.Sprint(isOutbound)) {
		return
	}
	const advice = " has started on an empty directory, it has bootstrapped a second cluster, which clients may be using: " +
		"stop it, and mount its disk, or start it on a new empty directory with cluster.join. In the image, " +
		"act only if this line repeats: a new cluster may still yield by itself"
	if isOutbound {
		x.log.Error("a node of another cluster has the address of a member. If that node"+advice, "address", address, "response", reason)
	} else {
		x.log.Error("a node of another cluster takes this node for a member. If this node"+advice, "remote", address, "reason", reason)
	}
}
