package node

import (
	"weir/broker/internal/cluster/liveness"
	"weir/broker/internal/request/coordinators"
	"weir/protocol"
)

func (n *Node) Fail(err error)               { n.fail(err) }
func (n *Node) Groups() *coordinators.Groups { return n.serving.groups }
func (n *Node) Watcher() *liveness.Watcher   { return n.cluster.watcher }
func (n *Node) Incarnation() protocol.UUID   { return n.incarnation }
func (n *Node) IsOutdated() bool             { return n.cluster.outdated.Load() }

func (n *Node) MarkOutdated() {
	n.cluster.outdated.Store(true)
	n.serving.server.SetOutdated(true)
}
