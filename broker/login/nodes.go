package login

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"weir/config"
	"weir/controller"
	"weir/internal/handshake"
	"weir/internal/syserr"
	"weir/security/acl"
)

// nodes connects this node to the listeners of other nodes.
type nodes struct {
	brokers     *client   // for inter-broker listeners; nil if this node is not a broker
	controllers []*client // for the listeners in controller.listener.names, in that order
	listener    string    // the inter-broker listener
	voters      []string
	image       func() *controller.Image // nil while there is no metadata
	reached     sync.Map                 // the last *client that has connected to an address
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
func (x *Logins) Nodes(dial Dial) Dial {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		routes := x.nodes.routes(address)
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

// routes returns the routes to try, in order, to connect to the node at an address. As in Kafka,
// voters are reached on the first of controller.listener.names. Sometimes this node does not know
// to which listener an address belongs, for example just after it has joined, or while the
// addresses of voters change. It then tries all possible routes, and secured ones first.
func (n *nodes) routes(address string) []route {
	at, known := n.ofBroker(address)
	switch {
	case len(n.controllers) == 0, known && !slices.Contains(n.voters, address):
		return []route{{n.brokers, at}}
	case slices.Contains(n.voters, address):
		return []route{{n.controllers[0], address}}
	}
	brokers := n.brokers
	if brokers == nil {
		brokers = withoutLogin
	}
	var secured, open []route
	for _, c := range append(slices.Clip(n.controllers), brokers) {
		if c.secured() {
			secured = append(secured, route{c, address})
		} else {
			open = []route{{c, address}} // without TLS and login, all routes are the same
		}
	}
	return append(secured, open...)
}

// ofBroker finds the registered broker that has a listener at address, and returns the address of
// the listener to connect to. If there is no such broker, it returns address itself and false.
func (n *nodes) ofBroker(address string) (string, bool) {
	img := n.image()
	if img == nil {
		return address, false
	}
	for _, b := range img.Brokers() {
		for _, e := range b.Endpoints {
			if own, ok := b.Endpoint(n.listener); ok && joinHostPort(e) == address {
				return joinHostPort(own), true
			}
		}
	}
	return address, false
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
	return rules.Allows(img.ACLIndex(), client, acl.ClusterAction, acl.Cluster, "kafka-cluster")
}
