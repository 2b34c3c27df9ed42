package node

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"

	"weir/broker/internal/cluster/quorum"
	"weir/broker/internal/cluster/registration"
	"weir/broker/internal/cluster/rpc"
	"weir/broker/internal/request/api"
	"weir/broker/internal/request/logging"
	"weir/broker/internal/request/login"
	"weir/broker/internal/request/server"
	"weir/controller/raft"
	"weir/internal/report/nodehealth"
)

// Slot has the latest run of a broker. A handle embeds it, so that packages below broker reach the
// node without an exported method of the handle.
type Slot struct {
	latest   atomic.Pointer[Instance]
	services atomic.Pointer[server.Services]
}

func (s *Slot) self() *Slot { return s }

// Handle is a type that embeds a Slot.
type Handle interface{ self() *Slot }

// Of returns the latest node of a handle, which may have stopped. It is nil before the first start.
func Of(h Handle) *Node {
	n, _ := InstanceOf(h).(*Node)
	return n
}

// Instance is a *Node where a handle's importers can see it: in the handle's fields and signatures, and
// in methods that are short enough to be inlined. They would compile Node's generic types again.
type Instance interface {
	ID() int32
	ClusterID() string
	Reset(ctx context.Context, allMembers bool) error
}

// InstanceOf is Of without the node's type.
func InstanceOf(h Handle) Instance {
	if latest := h.self().latest.Load(); latest != nil {
		return *latest
	}
	return nil
}

// Store makes n the latest node of a handle.
func Store(h Handle, n *Node) {
	h.self().latest.Store(new(Instance(n)))
	if services := h.self().services.Load(); services != nil {
		n.serving.server.SetServices(*services)
	}
}

// SetServices lets other brokers reach the HTTP services of a handle, in this run and all later ones.
func SetServices(h Handle, services server.Services) {
	h.self().services.Store(&services)
	Of(h).serving.server.SetServices(services)
}

// DialCaller returns an in-memory Kafka connection with a caller's principal and address.
func (n *Node) DialCaller(who login.Caller) (net.Conn, error) {
	return n.serving.server.DialCaller(who)
}

// ID returns node.id.
func (n *Node) ID() int32 { return n.nodeID }

// ClusterID returns the id of the node's cluster.
func (n *Node) ClusterID() string { return n.clusterID }

// Config returns what the node was started with.
func (n *Node) Config() Config { return n.cfg }

// Log returns the node's logger.
func (n *Node) Log() *slog.Logger { return n.log }

// AuditLogger returns the logger to which Audit writes.
func (n *Node) AuditLogger() *slog.Logger { return n.loggers.Logger(logging.Audit) }

// Context ends when the node stops serving.
func (n *Node) Context() context.Context { return n.ctx }

// Listeners returns all listeners, in the order of their config.
func (n *Node) Listeners() []*server.Listener { return n.serving.listeners }

// Logins returns the rules of authentication.
func (n *Node) Logins() *login.Logins { return n.serving.logins }

// Authorizer returns what checks the ACLs.
func (n *Node) Authorizer() api.Authorizer { return n.serving.authorizer }

// Raft returns the node's part of the metadata quorum.
func (n *Node) Raft() *raft.Node { return n.cluster.raft }

// Quorum returns what manages the voters.
func (n *Node) Quorum() *quorum.Quorum { return n.cluster.quorum }

// Disks returns what watches the node's directories.
func (n *Node) Disks() nodehealth.Disks { return n.storage.disks }

// Calls returns the streams to other nodes.
func (n *Node) Calls() *rpc.Calls { return n.cluster.calls }

// Registration returns the broker's registration at the controller.
func (n *Node) Registration() *registration.Registration { return n.cluster.registration }

// Use calls f with the request handlers, and keeps the node from stopping until f has returned. ok is
// false if the node is stopping already.
func (n *Node) Use(ctx context.Context, f func(context.Context, *api.Server) error) (ok bool, err error) {
	if !n.tasks.enter() {
		return false, nil
	}
	defer n.tasks.running.Done()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(n.ctx, cancel)()
	return true, f(ctx, n.serving.api)
}

// Addr implements broker.Broker.Addr.
func (n *Node) Addr() string {
	for _, l := range n.serving.listeners {
		if !l.Endpoint.Controller {
			return l.Addr().String()
		}
	}
	return ""
}

// Ready implements broker.Broker.Ready.
func (n *Node) Ready() string {
	var on []string
	kind := "broker"
	if !n.settings.HasRole(kind) {
		kind = "controller"
	}
	for _, e := range n.endpoints {
		if e.Controller == (kind == "broker") {
			continue
		}
		u := e.Name + "://" + net.JoinHostPort(e.AdvertisedHost, fmt.Sprint(e.AdvertisedPort))
		if len(on) == 0 || on[len(on)-1] != u {
			on = append(on, u)
		}
	}
	return fmt.Sprintf("%s %d on %s, cluster %s, data %s", kind, n.nodeID, strings.Join(on, ","),
		n.clusterID, strings.Join(n.settings.LogDirs(), ","))
}
