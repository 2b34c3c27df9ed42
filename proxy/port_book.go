package proxy

import (
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"sync"

	"weir/proxy/internal/ports"
)

// BrokerPort says that clients reach a broker of a cluster at a port of the proxy.
type BrokerPort = ports.BrokerPort

// portBook knows which cluster has which port, see package ports. Its lock is the innermost.
type portBook struct {
	log      *slog.Logger
	remember func([]BrokerPort) error

	mu   sync.Mutex
	book *ports.Book
	last []BrokerPort // what remember has got
}

// newPortBook returns a book for clusters whose brokers had the given ports earlier.
func newPortBook(cfg Config) *portBook {
	clusters, reserved := portsOfClusters(cfg.Clusters)
	b := &portBook{log: cfg.Logger, remember: cfg.RememberPorts}
	b.book = ports.NewBook(clusters, reserved, cfg.KnownPorts)
	b.last = b.book.GivenPorts()
	return b
}

// renew replaces the clusters. Those that stay keep their ports.
func (b *portBook) renew(all []Cluster) {
	clusters, reserved := portsOfClusters(all)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.book = b.book.Renew(clusters, reserved)
	b.save()
}

// portsOfClusters returns what a ports.Book needs to know.
func portsOfClusters(all []Cluster) (clusters []ports.Cluster, reserved []ports.Address) {
	for i := range all {
		v := &all[i]
		c := ports.Cluster{Name: v.Name, Listen: v.Listen, Bootstrap: listenAddress(v.Listen), Base: -1}
		if v.hasBrokerPorts() {
			c.Base = max(v.BasePort, 0)
		}
		clusters = append(clusters, c)
		for _, addr := range v.Reserved {
			if a := listenAddress(addr); a.Port > 0 && !slices.Contains(reserved, a) {
				reserved = append(reserved, a)
			}
		}
	}
	return clusters, reserved
}

// listenAddress returns the address on which net.Listen would listen. Two host names can stand for
// one address.
func listenAddress(addr string) ports.Address {
	a, err := net.ResolveTCPAddr("tcp", addr)
	switch {
	case err != nil: // listening fails, too
		host, port, _ := splitAddr(addr)
		return ports.Address{Host: host, Port: port}
	case len(a.IP) == 0 || a.IP.IsUnspecified():
		return ports.Address{Port: a.Port}
	}
	return ports.Address{Host: a.IP.String(), Port: a.Port}
}

// save remembers the ports that brokers have, before clients learn them. The caller holds b.mu.
func (b *portBook) save() {
	if b.remember == nil {
		return
	}
	now := b.book.GivenPorts()
	if slices.Equal(now, b.last) {
		return
	}
	if err := b.remember(now); err != nil {
		b.log.Error("cannot persist the ports of brokers", "error", err.Error())
		return
	}
	b.last = now
}

// setBrokers sets the brokers of a cluster. If it is served, they get their ports.
func (b *portBook) setBrokers(name string, ids []int32, served bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.book.SetBrokers(name, ids)
	if served {
		b.book.GiveListed(name)
		b.save()
	}
}

// reservePort returns the port for a broker, or 0 if any free port will do. It returns an error if
// the port belongs to another cluster.
func (b *portBook) reservePort(name string, id int32) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	port := b.book.Port(name, id)
	if port == 0 {
		return 0, nil
	}
	if port > 65535 {
		return 0, fmt.Errorf("broker %d would get port %d, which is above 65535; choose a lower base port", id, port)
	}
	if taken := b.book.GivePort(name, id, port); taken != nil {
		return 0, fmt.Errorf("%w: %s", taken, b.proposeBase(name, nil))
	}
	b.save()
	return port, nil
}

// notePort notes a port that the system has chosen for a broker. It returns false if the port
// belongs to another cluster.
func (b *portBook) notePort(name string, id int32, port int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.book.GivePort(name, id, port) != nil {
		return false
	}
	b.save()
	return true
}

// proposeBase says which base port a cluster could have. The caller holds b.mu.
func (b *portBook) proposeBase(name string, isFree func(port int) bool) string {
	if isFree == nil {
		isFree = func(int) bool { return true }
	}
	if base := b.book.FreeBase(name, isFree); base > 0 {
		return "set base-port: " + strconv.Itoa(base)
	}
	return "set another base-port"
}

// PortProblem reports that a cluster cannot have its usual ports.
type PortProblem struct {
	Cluster string
	// Refused is set if the proxy does not serve the cluster with this configuration.
	Refused bool
	err     error
}

func (p *PortProblem) Error() string { return p.err.Error() }
func (p *PortProblem) Unwrap() error { return p.err }

// admit gives the brokers of a cluster their ports. If another cluster needs one of them, admit
// returns a PortProblem. If the cluster has to wait for an earlier one, admit also returns the name
// of that cluster.
func (b *portBook) admit(name string, isFree func(port int) bool) (earlier string, problem *PortProblem) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if taken := b.book.Check(name); taken != nil {
		err := fmt.Errorf("cluster %q is not served: %w", name, taken)
		if taken.Broker >= 0 {
			err = fmt.Errorf("%w: %s", err, b.proposeBase(name, isFree))
		}
		return "", &PortProblem{Cluster: name, Refused: true, err: err}
	}
	if earlier, waits := b.book.WaitsFor(name); waits {
		return earlier, &PortProblem{Cluster: name, err: fmt.Errorf(
			"cluster %q is not served until the brokers of cluster %q are known, because both could need the "+
				"same ports: to serve it immediately, %s", name, earlier, b.proposeBase(name, isFree))}
	}
	b.book.GiveListed(name)
	b.save()
	return "", nil
}

// needsBrokers reports whether admit should know the brokers of a cluster.
func (b *portBook) needsBrokers(name string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.book.NeedsBrokers(name)
}

// explainDetour returns a PortProblem if a broker has another port than its id says.
func (b *portBook) explainDetour(name string, base int, id int32) *PortProblem {
	b.mu.Lock()
	defer b.mu.Unlock()
	usual := base + int(id)
	port := b.book.Port(name, id)
	if base < 0 || port == usual {
		return nil
	}
	return &PortProblem{Cluster: name, err: fmt.Errorf("broker %d of cluster %q gets port %d, because port %d is "+
		"in use by the proxy itself: to avoid this, %s", id, name, port, usual, b.proposeBase(name, nil))}
}

// portOf returns the port that a broker of a cluster has or would get, or 0 if any free port will
// do.
func (b *portBook) portOf(name string, id int32) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.book.Port(name, id)
}

// brokers returns the brokers of a cluster, as far as they are known.
func (b *portBook) brokers(name string) []int32 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.book.Brokers(name)
}

// brokersWithPorts returns the brokers of a cluster that have a port, perhaps from an earlier run.
func (b *portBook) brokersWithPorts(name string) (ids []int32) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, g := range b.book.GivenPorts() {
		if g.Cluster == name {
			ids = append(ids, g.Broker)
		}
	}
	return ids
}
