package liveness

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"weir/broker/internal/request/login"
	"weir/internal/net/handshake"
	"weir/internal/net/socket"
	"weir/membership"
	"weir/protocol"
)

// gossip has the instance of Serf.
type gossip struct {
	mu      sync.RWMutex
	members *membership.Membership // nil if Serf is not running
	// leaving replaces members in Close, whose messages still need the kinds of the listeners.
	leaving *membership.Membership
	closed  bool
}

// maxRack is how much of broker.rack is sent with gossip packets, in bytes.
const maxRack = 64

// startGossip waits until the cluster has an id, and then starts Serf on the ports that other nodes
// connect to.
func (w *Watcher) startGossip() {
	select {
	case <-w.cfg.Calls.ClusterKnown():
	case <-w.ctx.Done():
		return
	}
	packets, bound := w.listenPackets()
	ip, port := w.packetAddress(bound)
	cluster, node, _ := w.cfg.Calls.Cluster()
	rack := w.cfg.Settings.String("broker.rack")
	listener := login.BrokerListener
	if w.cfg.Calls.OnController() {
		listener = login.ControllerListener
	}
	m, err := membership.Start(membership.Config{
		Self: membership.Member{
			Node:        node,
			Incarnation: w.cfg.Incarnation.String(),
			Address:     w.cfg.Calls.Address(),
			Listener:    string(listener),
			Rack:        rack[:min(len(rack), maxRack)],
			Version:     "1",
		},
		Cluster: cluster,
		Key:     []byte(w.cfg.Settings.String("cluster.key")),
		Streams: w.cfg.Calls.Gossip,
		Links:   w.cfg.Calls.Packets,
		Packets: packets,
		IP:      ip,
		Port:    port,
		Seeds:   w.Seeds,
		Voters:  w.voters,
		Failed:  w.memberFailed,
		Joined:  w.memberAlive,
		Logger:  w.cfg.MembershipLog,

		RoundTrip: w.roundTrip,
		MayBeCopy: w.mayBeCopy,
	})
	if err != nil {
		w.cfg.Log.Warn("cannot start gossip: host failures will take longer to detect",
			"error", err.Error())
		return
	}
	g := &w.gossip
	g.mu.Lock()
	closed := g.closed
	if !closed {
		g.members = m
	}
	g.mu.Unlock()
	if closed {
		m.Close()
	}
}

// roundTrip measures the last step of a new stream's handshake, which needs no computation.
func (w *Watcher) roundTrip(ctx context.Context, address string) (time.Duration, error) {
	ctx, cancel := handshake.WithTimeout(ctx, time.Second)
	defer cancel()
	_, err := w.cfg.Calls.WhoIs(ctx, address)
	return handshake.LastStep(ctx), err
}

// listenPackets opens the sockets for gossip packets, and returns the first address.
//
// If nodes have to log in to each other, but there is no cluster.key to encrypt packets, there are
// no sockets, because anybody could forge packets. They then travel on authenticated streams.
func (w *Watcher) listenPackets() (packets []net.PacketConn, bound *net.TCPAddr) {
	streamsOnly := w.cfg.Secured && w.cfg.Settings.String("cluster.key") == ""
	for _, address := range w.cfg.Addresses {
		a, ok := address.(*net.TCPAddr)
		if !ok {
			continue
		}
		if streamsOnly {
			return nil, a
		}
		p, err := w.cfg.ListenPacket("udp", a.String())
		if err != nil {
			w.cfg.Log.Warn("cannot listen for gossip packets: node discovery and failure detection use "+
				"only TCP",
				"address", a.String(), "error", socket.Cause(err).Error())
			continue
		}
		packets = append(packets, p)
		if bound == nil {
			bound = a
		}
	}
	return packets, bound
}

// packetAddress returns the address to which other nodes send packets. Serf requires an IP address.
func (w *Watcher) packetAddress(bound *net.TCPAddr) (net.IP, int) {
	host, text, _ := net.SplitHostPort(w.cfg.Calls.Address())
	port, _ := strconv.Atoi(text)
	if bound != nil && !bound.IP.IsUnspecified() {
		return bound.IP, port
	}
	ips, _ := net.DefaultResolver.LookupIP(w.ctx, "ip", host)
	for _, ip := range ips {
		if ip.To4() != nil {
			return ip, port
		}
	}
	if len(ips) > 0 {
		return ips[0], port
	}
	return net.IPv4(127, 0, 0, 1), port
}

// Seeds returns the addresses of all other nodes that are known: those in the settings, and those
// of the quorum.
func (w *Watcher) Seeds() []string {
	out := w.cfg.Seeds()
	for _, s := range w.node.Load().Servers() {
		if s.ID != w.cfg.NodeID {
			out = append(out, s.Address)
		}
	}
	return out
}

func (w *Watcher) voters() (ids []int32) {
	for _, s := range w.node.Load().Servers() {
		if s.Voter {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// memberFailed handles a process that does not answer Serf.
func (w *Watcher) memberFailed(m membership.Member) {
	incarnation, err := protocol.ParseUUID(m.Incarnation)
	if err != nil || !w.node.Load().Voter() {
		return
	}
	w.cfg.Go(func() { w.Suspect(m.Node, incarnation, m.Address) })
}

// memberAlive handles a process that answers Serf again. The process may have been disconnected or
// suspended for some time.
func (w *Watcher) memberAlive(m membership.Member) {
	if incarnation, err := protocol.ParseUUID(m.Incarnation); err == nil {
		w.setAlive(m.Node, incarnation)
	}
}

// mayBeCopy keeps gossip from redirecting traffic while a node responds at its committed address. Nodes of
// earlier versions pass on the gossip of copies.
func (w *Watcher) mayBeCopy(m membership.Member) bool {
	incarnation, err := protocol.ParseUUID(m.Incarnation)
	return err == nil && m.Address != w.committedAddress(m.Node) && w.cfg.Calls.MayBeCopy(m.Node, incarnation)
}

// HeardAt returns the address at which a node answers Serf.
func (w *Watcher) HeardAt(node int32) (string, bool) {
	g := &w.gossip
	g.mu.RLock()
	defer g.mu.RUnlock()
	if g.members == nil {
		return "", false
	}
	return g.members.Address(node)
}

// ListenerAt returns the kind of the listener at another node's address. Each node tells its own by
// gossip. Until that has arrived, the node's place in the quorum decides.
func (w *Watcher) ListenerAt(address string) login.ListenerKind {
	if kind := w.gossipedListener(address); kind != login.UnknownListener {
		return kind
	}
	node := w.node.Load()
	// A member may have recovered the quorum, and then shares no gossip with this node. It calls the nodes that it
	// has a route to, but the registration of one with both roles lacks its controller listener.
	leader, _ := node.LeaderAddress()
	hasBothRoles := w.cfg.Settings.HasRole("broker") && w.cfg.Settings.HasRole("controller")
	seeksRecovery := leader < 0 && (hasBothRoles || w.cfg.Calls.HasMetOtherGeneration())
	for _, s := range node.Servers() {
		switch {
		case s.Address != address:
		case s.Voter:
			return login.ControllerListener
		case slices.Contains(w.cfg.Seeds(), address): // gossip begins there
		case seeksRecovery:
		default:
			return login.PendingListener
		}
	}
	return login.UnknownListener
}

// gossipedListener prefers a live member to one that had the address earlier.
func (w *Watcher) gossipedListener(address string) (kind login.ListenerKind) {
	w.gossip.mu.RLock()
	members := cmp.Or(w.gossip.members, w.gossip.leaving)
	w.gossip.mu.RUnlock()
	if members == nil {
		return kind
	}
	for _, m := range members.Members() {
		if m.Address == address && (kind == login.UnknownListener || m.Status == membership.Alive) {
			kind = login.ListenerKind(m.Listener)
		}
	}
	return kind
}

// Hears reports whether a process answers Serf.
func (w *Watcher) Hears(node int32, incarnation protocol.UUID) bool {
	g := &w.gossip
	g.mu.RLock()
	defer g.mu.RUnlock()
	return g.members != nil && g.members.Alive(node, incarnation.String())
}

// Close stops Serf, and tells the other nodes that this node leaves.
func (w *Watcher) Close() {
	g := &w.gossip
	g.mu.Lock()
	g.closed = true
	m := g.members
	g.members, g.leaving = nil, cmp.Or(m, g.leaving)
	g.mu.Unlock()
	if m != nil {
		m.Close() // an error means that no other node has received the message
	}
}
