package ports

import (
	"fmt"
	"slices"
)

const (
	// near is the distance of two base ports from which on clusters are unlikely to need the same
	// port. Only if a cluster is nearer, it waits for one whose brokers are unknown.
	near = 100
	// detour is the distance of a broker's port from its usual one, if that port is the bootstrap
	// port of a cluster. People number ports in steps of 1, 10, 100 or 1000, but not of 5000.
	detour  = 5000
	maxPort = 65535
)

// Address is an address on which the proxy listens. Host is an IP address, or "" for all addresses
// of the machine.
type Address struct {
	Host string
	Port int
}

// Overlaps reports whether two sockets cannot listen on a and b at the same time.
func (a Address) Overlaps(b Address) bool { return a.Port == b.Port && sharesHost(a.Host, b.Host) }

func sharesHost(a, b string) bool { return a == "" || b == "" || a == b }

// Cluster has the addresses of a cluster of the proxy.
type Cluster struct {
	Name      string
	Listen    string // the bootstrap address, as it is configured
	Bootstrap Address
	// Base is the port of broker 0, 0 if brokers get any free ports, and -1 if they have no ports
	// of their own.
	Base int
}

// BrokerPort says that a broker is offered at a port.
type BrokerPort struct {
	Cluster string
	Listen  string // the bootstrap address of the cluster
	Broker  int32
	Port    int
}

// Book knows the port of each broker. If two clusters need the same port, the cluster that has had
// it keeps it. If neither has, the earlier cluster gets it.
type Book struct {
	clusters []Cluster // the order decides
	reserved []Address
	given    []BrokerPort
	listed   map[string][]int32 // the brokers of a cluster; clusters whose brokers are unknown lack
	proposed map[string]int     // by FreeBase
}

// NewBook returns a book for clusters that had the given ports earlier. reserved are the addresses
// at which other parts of the program listen.
func NewBook(clusters []Cluster, reserved []Address, given []BrokerPort) *Book {
	b := &Book{clusters: clusters, reserved: reserved, listed: map[string][]int32{}, proposed: map[string]int{}}
	for _, g := range given {
		c := b.cluster(g.Cluster)
		isValid := c != nil && c.Listen == g.Listen && c.couldHave(g) && !b.isReserved(c, g.Port)
		if isValid && !slices.Contains(b.given, g) {
			b.given = append(b.given, g)
		}
	}
	return b
}

// couldHave reports whether a broker gets this port with the present base port.
func (c *Cluster) couldHave(g BrokerPort) bool {
	return c.Base == 0 || c.Base > 0 && (g.Port-c.Base-int(g.Broker))%detour == 0
}

// Renew returns a book for other clusters. Those that stay keep their ports.
func (b *Book) Renew(clusters []Cluster, reserved []Address) *Book {
	next := NewBook(clusters, reserved, b.given)
	for _, c := range clusters {
		old := b.cluster(c.Name)
		if ids, ok := b.listed[c.Name]; ok && *old == c {
			next.listed[c.Name] = ids
		}
	}
	return next
}

// GivenPorts returns the ports that brokers have.
func (b *Book) GivenPorts() []BrokerPort { return slices.Clone(b.given) }

func (b *Book) cluster(name string) *Cluster {
	i := slices.IndexFunc(b.clusters, func(c Cluster) bool { return c.Name == name })
	if i < 0 {
		return nil
	}
	return &b.clusters[i]
}

// HasPorts reports whether brokers of a cluster have ports already, maybe from an earlier run.
func (b *Book) HasPorts(name string) bool {
	return slices.ContainsFunc(b.given, func(g BrokerPort) bool { return g.Cluster == name })
}

// NeedsBrokers reports whether the brokers of a cluster must be known to find out whether it gets
// ports that another cluster needs.
func (b *Book) NeedsBrokers(name string) bool {
	c := b.cluster(name)
	return c.Base > 0 && !b.HasPorts(name) && slices.ContainsFunc(b.clusters, func(other Cluster) bool {
		return other.Name != name && other.Base > 0 && sharesHost(c.Bootstrap.Host, other.Bootstrap.Host)
	})
}

// SetBrokers sets the brokers of a cluster.
func (b *Book) SetBrokers(name string, ids []int32) { b.listed[name] = ids }

// Brokers returns what SetBrokers has set.
func (b *Book) Brokers(name string) []int32 { return b.listed[name] }

// WaitsFor returns the earlier cluster that a cluster has to wait for, because the brokers there
// are unknown and could need the same ports. It returns "" and false if there is none.
func (b *Book) WaitsFor(name string) (earlier string, waits bool) {
	c := b.cluster(name)
	if c.Base <= 0 || b.HasPorts(name) {
		return "", false
	}
	for _, e := range b.clusters {
		if e.Name == name {
			break
		}
		_, known := b.listed[e.Name]
		distance := max(e.Base-c.Base, c.Base-e.Base)
		if e.Base > 0 && !known && !b.HasPorts(e.Name) && distance < near &&
			sharesHost(e.Bootstrap.Host, c.Bootstrap.Host) {
			return e.Name, true
		}
	}
	return "", false
}

// Collision reports that a port belongs to another cluster.
type Collision struct {
	Cluster string
	Broker  int32 // -1 for the bootstrap port
	Port    int
	Other   BrokerPort // the broker that has the port
}

func (c *Collision) Error() string {
	if c.Broker < 0 {
		return fmt.Sprintf("port %d is assigned to broker %d of cluster %q: listen on another port",
			c.Port, c.Other.Broker, c.Other.Cluster)
	}
	return fmt.Sprintf("broker %d would get port %d, which is assigned to broker %d of cluster %q",
		c.Broker, c.Port, c.Other.Broker, c.Other.Cluster)
}

// Check returns a Collision if a cluster cannot have all its ports. Brokers that joined a cluster
// after it got its ports do not count.
func (b *Book) Check(name string) *Collision {
	c := b.cluster(name)
	for _, g := range b.given {
		if g.Cluster != name && b.address(g).Overlaps(c.Bootstrap) {
			return &Collision{Cluster: name, Broker: -1, Port: g.Port, Other: g}
		}
	}
	if c.Base <= 0 || b.HasPorts(name) {
		return nil
	}
	for _, id := range b.listed[name] {
		if found := b.collision(c, id, b.Port(name, id)); found != nil {
			return found
		}
	}
	return nil
}

// address returns the address at which a broker is offered.
func (b *Book) address(g BrokerPort) Address {
	return Address{b.cluster(g.Cluster).Bootstrap.Host, g.Port}
}

// collision returns a Collision if a broker needs the port of another one. Brokers of an earlier
// cluster keep their ports even if that cluster is not served. Otherwise a port could go to the
// earlier cluster after a start at which fewer brokers are known.
func (b *Book) collision(c *Cluster, id int32, port int) *Collision {
	at := Address{c.Bootstrap.Host, port}
	for _, g := range b.given {
		isSame := g.Cluster == c.Name && g.Broker == id
		if !isSame && b.address(g).Overlaps(at) {
			return &Collision{Cluster: c.Name, Broker: id, Port: port, Other: g}
		}
		if isSame && g.Port == port {
			return nil
		}
	}
	for _, e := range b.clusters {
		if e.Name == c.Name {
			break
		}
		for _, other := range b.listed[e.Name] {
			wanted := BrokerPort{
				Cluster: e.Name,
				Listen:  e.Listen,
				Broker:  other,
				Port:    b.Port(e.Name, other),
			}
			if e.Base > 0 && b.address(wanted).Overlaps(at) {
				return &Collision{Cluster: c.Name, Broker: id, Port: port, Other: wanted}
			}
		}
	}
	return nil
}

// isReserved reports whether a port is a bootstrap port, or that of another part of the program.
func (b *Book) isReserved(c *Cluster, port int) bool {
	at := Address{c.Bootstrap.Host, port}
	return slices.ContainsFunc(b.reserved, at.Overlaps)
}

// Port returns the port for a broker: the one that it has, or else the base port plus its id. 0
// stands for any free port.
func (b *Book) Port(name string, id int32) int {
	for _, g := range b.given {
		if g.Cluster == name && g.Broker == id {
			return g.Port
		}
	}
	c := b.cluster(name)
	if c.Base <= 0 {
		return 0
	}
	usual := c.Base + int(id)
	for port := usual; port <= maxPort; port += detour {
		at := Address{c.Bootstrap.Host, port}
		isBootstrap := func(other Cluster) bool { return other.Bootstrap.Overlaps(at) }
		if !b.isReserved(c, port) && !slices.ContainsFunc(b.clusters, isBootstrap) {
			return port
		}
	}
	return usual
}

// GivePort gives a port to a broker. It returns a Collision if another broker has the port.
func (b *Book) GivePort(name string, id int32, port int) *Collision {
	c := b.cluster(name)
	if found := b.collision(c, id, port); found != nil {
		return found
	}
	g := BrokerPort{Cluster: name, Listen: c.Listen, Broker: id, Port: port}
	if !slices.Contains(b.given, g) {
		b.given = append(slices.DeleteFunc(b.given, func(old BrokerPort) bool {
			return old.Cluster == name && old.Broker == id
		}), g)
	}
	return nil
}

// GiveListed gives all listed brokers of a cluster their ports, except those whose port another
// broker has.
func (b *Book) GiveListed(name string) {
	if b.cluster(name).Base <= 0 {
		return
	}
	for _, id := range b.listed[name] {
		if port := b.Port(name, id); port <= maxPort {
			_ = b.GivePort(name, id, port)
		}
	}
}
