package login

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"weir/config"
	"weir/controller"
	"weir/internal/net/handshake"
	"weir/internal/sys/syserr"
	"weir/membership/stream"
	"weir/security/acl"
)

// nodes connects this node to the listeners of other nodes.
type nodes struct {
	brokers        *client   // for inter-broker listeners; nil if this node is not a broker
	namesPlaintext bool      // this node is not a broker, but its configuration says that brokers use plaintext
	controllers    []*client // for the listeners in controller.listener.names, in that order
	listener       string    // the inter-broker listener
	voters         []string
	image          func() *controller.Image // nil while there is no metadata
	reached        sync.Map                 // the last *client that has connected to an address
	kindAt         atomic.Pointer[func(address string) ListenerKind]
	guessed        sync.Map // the addresses of Guess
	leaders        sync.Map // the addresses to which a controller listener has redirected this node
}

// ListenerKind is what a node knows about a listener that neither its configuration nor its current
// metadata describes. The first two values are sent by gossip.
type ListenerKind string

// The kinds of listeners.
const (
	ControllerListener ListenerKind = "controller"
	BrokerListener     ListenerKind = "broker"
	PlaintextListener  ListenerKind = "plaintext" // a broker's, according to its stored registration
	PendingListener    ListenerKind = "pending"   // its node is about to tell, or to open a Reverse stream
	UnknownListener    ListenerKind = ""          // only an attempt can tell
)

// SetListenerKinds provides the kinds of other nodes' listeners. Until then, all are unknown.
func (x *Logins) SetListenerKinds(at func(address string) ListenerKind) { x.nodes.kindAt.Store(&at) }

// Guess makes this node try its credentials at an address for which it would wait for a Reverse stream.
func (x *Logins) Guess(address string) { x.nodes.guessed.Store(address, true) }

// NoteRedirect records that the node at an address has named the leader's address. If the first is a
// controller listener, so is the second.
func (x *Logins) NoteRedirect(from, leader string) {
	n := &x.nodes
	if _, ok := n.leaders.Load(from); ok || slices.Contains(n.voters, from) {
		n.leaders.Store(leader, true)
	}
}

// openNodes reads the settings for connections between nodes.
func (x *Logins) openNodes(endpoints []config.Listener) error {
	s := x.cfg.Settings
	n := &x.nodes
	n.image = x.metadata
	for _, e := range endpoints {
		if e.InterBroker && n.brokers == nil {
			client, err := x.client(e.Name, false)
			if err != nil {
				return err
			}
			n.brokers = client
			n.listener = e.Name
		}
	}
	if s.IsSet("process.roles") {
		for i, name := range s.List("controller.listener.names") {
			client, err := x.client(name, true)
			if err != nil && i > 0 {
				// As in Kafka, nodes need no login to the other controller listeners. They only
				// help while the listeners are moved.
				x.cfg.Log.Info("this node cannot connect to a second controller listener",
					"listener", name, "error", err.Error())
				continue
			}
			if err != nil {
				return err
			}
			n.controllers = append(n.controllers, client)
		}
	}
	if name := s.String("inter.broker.listener.name"); name != "" {
		p, err := s.ProtocolOf(name, false)
		n.namesPlaintext = err == nil && p == config.Plaintext
	} else if key := "security.inter.broker.protocol"; s.IsSet(key) {
		n.namesPlaintext = strings.EqualFold(s.String(key), config.Plaintext.String())
	}
	for _, voter := range s.Voters() {
		n.voters = append(n.voters, net.JoinHostPort(voter.Host, strconv.Itoa(int(voter.Port))))
	}
	n.voters = append(n.voters, s.List("controller.quorum.bootstrap.servers")...)
	return nil
}

// metadata returns the newest metadata, or nil if the node has none yet.
func (x *Logins) metadata() *controller.Image {
	if image := x.image.Load(); image != nil {
		return (*image)()
	}
	return nil
}

// InterBrokerListener returns the name of the listener that Brokers connects to.
func (x *Logins) InterBrokerListener() string { return x.nodes.listener }

// Brokers returns a Dial that connects to the inter-broker listeners of other brokers.
func (x *Logins) Brokers(dial Dial) Dial {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		return x.nodes.brokers.dial(ctx, dial, network, address)
	}
}

// Nodes returns a Dial for the streams between nodes. A node with a controller listener accepts
// these streams there. Other nodes accept them on their listeners for clients.
//
// The address may belong to any listener of a broker. As in Kafka, the connection goes to the
// listener with the same name as this node's own inter-broker listener. So an administrator can
// move the nodes of a cluster to another listener one at a time.
//
// The Dial returns stream.ErrNoLogin if this node has no route to the address.
func (x *Logins) Nodes(dial Dial) Dial {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		routes := x.nodes.routes(address)
		if len(routes) == 0 {
			return nil, stream.ErrNoLogin
		}
		if len(routes) == 1 {
			return routes[0].dial(ctx, dial, network, routes[0].address)
		}
		if last, ok := x.nodes.reached.Load(address); ok {
			slices.SortStableFunc(routes, func(a, b route) int {
				return preferred(b, last) - preferred(a, last)
			})
		}
		// All routes have the same address, so a refused connection ends the attempt. If the node is
		// just starting, a later route would reach it with the wrong protocol, and it would log that.
		ctx, stop := context.WithCancel(ctx)
		defer stop()
		connect := func(ctx context.Context, network, address string) (net.Conn, error) {
			nc, err := dial(ctx, network, address)
			if syserr.IsRefused(err) {
				stop()
			}
			return nc, err
		}
		nc, by, err := race(ctx, routes, func(ctx context.Context, r route) (net.Conn, error) {
			return r.dial(ctx, connect, network, r.address)
		})
		if err == nil {
			x.nodes.reached.Store(address, by.client)
		}
		return nc, err
	}
}

func preferred(r route, last any) int {
	if any(r.client) == last {
		return 1
	}
	return 0
}

// route is the address of a listener of another node, with the client to connect to it.
type route struct {
	*client
	address string
}

// nextRoute is how long a route may take before the next one is tried too. A listener that gets
// another protocol than its own may not answer at all.
const nextRoute = 250 * time.Millisecond

// openRoute is nextRoute for a next route without TLS and login. A secured listener refuses it, and
// the log of its node then warns of a client. So a slow handshake is no reason to try that route.
const openRoute = 3 * time.Second

// race tries routes in order until one of them connects, and returns the connection and its route.
func race(
	ctx context.Context, routes []route, dial func(context.Context, route) (net.Conn, error),
) (net.Conn, route, error) {
	type result struct {
		nc  net.Conn
		by  route
		err error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan result)
	begun, ended := 0, 0
	defer func() {
		go func() { // the slower ones end too, because ctx is done
			for ; ended < begun; ended++ {
				if r := <-results; r.err == nil {
					r.nc.Close()
				}
			}
		}()
	}()
	var errs []error
	for {
		var late <-chan time.Time
		if begun < len(routes) {
			r := routes[begun]
			go func() {
				nc, err := dial(ctx, r)
				results <- result{nc, r, err}
			}()
			begun++
			pause := nextRoute
			if begun < len(routes) && !routes[begun].secured() {
				pause = openRoute
			}
			late = time.After(pause)
		}
		select {
		case r := <-results:
			ended++
			if r.err == nil {
				return r.nc, r.by, nil
			}
			errs = append(errs, r.err)
			if ended == len(routes) || ctx.Err() != nil {
				return nil, route{}, errors.Join(errs...)
			}
		case <-late:
		}
	}
}

// withoutLogin connects to plaintext listeners.
var withoutLogin = &client{}

// routes returns the routes to try, in order, to connect to the node at an address. A wrong one is a
// failed authentication in that node's audit log, so:
//
//  1. As in Kafka, configured voters are reached on the first of controller.listener.names. Other
//     controller listeners may have any of the names, because they can be changed in a rolling restart.
//  2. A dedicated controller has no route to a broker, unless the broker has registered a plaintext listener.
//  3. Only an unknown listener gets all of this node's credentials, and plaintext only if this node's
//     configuration names such a listener.
func (n *nodes) routes(address string) []route {
	if len(n.controllers) > 0 && slices.Contains(n.voters, address) {
		return []route{{n.controllers[0], address}}
	}
	b, e := registeredAt(n.image(), address)
	switch {
	case b != nil && n.brokers != nil:
		if own, ok := b.Endpoint(n.listener); ok {
			address = joinHostPort(own)
		}
		return []route{{n.brokers, address}}
	case b != nil && config.Protocol(e.SecurityProtocol) == config.Plaintext:
		return []route{{withoutLogin, address}}
	case len(n.controllers) == 0:
		return []route{{n.brokers, address}}
	}
	kind := UnknownListener
	if at := n.kindAt.Load(); b != nil {
		kind = BrokerListener
	} else if at != nil {
		kind = (*at)(address)
	}
	if _, isLeader := n.leaders.Load(address); isLeader && kind == UnknownListener {
		kind = ControllerListener
	}
	all := slices.Clip(n.controllers)
	if n.brokers != nil {
		all = append(all, n.brokers)
	} else if n.namesPlaintext && b == nil {
		all = append(all, withoutLogin)
	}
	_, isGuessed := n.guessed.Load(address)
	switch {
	case kind == ControllerListener:
		all = n.controllers
	case (kind == BrokerListener || kind == PlaintextListener) && n.brokers != nil:
		all = []*client{n.brokers}
	case kind == PlaintextListener:
		all = []*client{withoutLogin}
	case kind == UnknownListener, isGuessed:
	case n.brokers == nil || slices.ContainsFunc(all, (*client).secured):
		return nil
	}
	var secured, open []route
	for _, c := range all {
		if c.secured() {
			secured = append(secured, route{c, address})
		} else if b == nil {
			open = []route{{c, address}} // without TLS and login, all routes are the same
		}
	}
	return append(secured, open...)
}

// RegisteredKind returns the kind of a broker's listener, or UnknownListener. img may be nil.
func RegisteredKind(img *controller.Image, address string) ListenerKind {
	switch b, e := registeredAt(img, address); {
	case b == nil:
		return UnknownListener
	case config.Protocol(e.SecurityProtocol) == config.Plaintext:
		return PlaintextListener
	}
	return BrokerListener
}

// registeredAt returns the broker that has registered a listener at an address, or nil. A replaced
// broker stays registered, so the latest registration counts.
func registeredAt(img *controller.Image, address string) (latest *controller.Broker, at controller.Endpoint) {
	if img != nil {
		for _, b := range img.Brokers() {
			for _, e := range b.Endpoints {
				if joinHostPort(e) == address && (latest == nil || b.Epoch > latest.Epoch) {
					latest, at = b, e
				}
			}
		}
	}
	return latest, at
}

func joinHostPort(e controller.Endpoint) string {
	return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))
}

func (c *client) secured() bool { return c.TLS != nil || c.Mechanism != nil }

func (c *client) dial(ctx context.Context, dial Dial, network, address string) (net.Conn, error) {
	var nc net.Conn
	err := handshake.Step(ctx, func() (err error) { nc, err = dial(ctx, network, address); return err })
	if err != nil || !c.secured() {
		return nc, err
	}
	if p, ok := c.Mechanism.(*passwordLogin); ok {
		return p.secure(ctx, c.Client, nc, address, func() (net.Conn, error) {
			return dial(ctx, network, address)
		})
	}
	return c.Secure(ctx, nc, address)
}

// MayJoin reports whether a client may act as a node while this node starts. As in Kafka, if there
// is an authorizer but no metadata yet, the client must be a super user.
func (x *Logins) MayJoin(client acl.Client) bool {
	get := (&config.Layers{Static: x.cfg.Settings}).ForListener("")
	if class, _ := get("authorizer.class.name"); class == "" {
		return true
	}
	users, _ := get("super.users")
	open, _ := get("allow.everyone.if.no.acl.found")
	rules, err := acl.NewRules(users, open)
	if err != nil {
		return false
	}
	img := x.metadata()
	if img == nil || img.Offset == 0 {
		return rules.SuperUser(client.Principal)
	}
	return rules.Allows(img.ACLIndex(), client, acl.ClusterAction, acl.Cluster, acl.ClusterName)
}
