package container

import (
	"net"
	"os"
	"strconv"
	"strings"
	"sync"

	"weir/config"
	"weir/internal/net/zookeeper"
)

// If the settings have no advertised address, clients reach the container in two ways. Clients on
// the host use the published port, localhost:9092. Clients in other containers use the address of
// the container in their network. The broker must tell each client an address that this client can
// reach. So it has a listener for the host, and one for each network. Only the listener for the
// host has a socket. Listen passes each connection to the right listener.

const (
	// firstPort is the port of the first listener for a network. Nothing listens on it.
	firstPort = 1
	// maxNetworks limits the number of listeners. A container that uses the host's network can have
	// hundreds of addresses.
	maxNetworks = 8
)

// networks returns the container's address in each of its networks.
func networks() []*net.IPNet {
	var all []*net.IPNet
	addresses, _ := net.InterfaceAddrs() // without an address, no other container can connect
	for _, a := range addresses {
		if n, ok := a.(*net.IPNet); ok && n.IP.To4() != nil && n.IP.IsGlobalUnicast() &&
			len(all) < maxNetworks {
			all = append(all, &net.IPNet{IP: n.IP.To4(), Mask: n.Mask})
		}
	}
	return all
}

func networkName(i int) string { return "NETWORK" + strconv.Itoa(i+1) }

// IsOfNetwork reports whether a listener is one that the image adds for a network of the container.
func IsOfNetwork(e config.Endpoint) bool { return e.Name == networkName(int(e.Port)-firstPort) }

// reachable adds a listener for each network, if the listener PLAINTEXT accepts connections to all
// addresses and the user advertises no address.
func reachable(all []*net.IPNet, given []config.Source) config.Source {
	listeners := value(given, "listeners")
	if listeners == "" {
		listeners = everywhere
	}
	open, ok := openEndpoint(listeners)
	if !ok || value(given, "advertised.listeners") != "" || len(all) == 0 || securesPlaintext(value(given, protocols)) {
		return config.Source{}
	}
	advertised := localhost(listeners)
	protocol := value(given, protocols)
	if protocol == "" {
		protocol = "PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL"
		for _, name := range config.SplitList(value(given, "controller.listener.names")) {
			if !strings.Contains(protocol, name+":") {
				protocol += "," + name + ":PLAINTEXT"
			}
		}
	}
	for i, n := range all {
		name := networkName(i)
		listeners += "," + name + "://0.0.0.0:" + strconv.Itoa(firstPort+i)
		advertised += "," + name + "://" + n.IP.String() + ":" + strconv.Itoa(int(open.Port))
		protocol += "," + name + ":PLAINTEXT"
	}
	set := map[string]string{
		"listeners":            listeners,
		"advertised.listeners": advertised,
		protocols:              protocol,
	}
	if value(given, "inter.broker.listener.name") == "" &&
		value(given, "security.inter.broker.protocol") == "" {
		set["inter.broker.listener.name"] = networkName(0) // other brokers are in other containers
	}
	return config.FromMap(Origin, set)
}

// openEndpoint returns the listener PLAINTEXT, and whether it listens on all addresses.
func openEndpoint(listeners string) (config.Endpoint, bool) {
	endpoints, _ := config.ParseEndpoints(listeners)
	for _, e := range endpoints {
		if e.Name == "PLAINTEXT" {
			return e, (e.Host == "" || e.Host == "0.0.0.0") && e.Port != 0
		}
	}
	return config.Endpoint{}, false
}

// fromHost reports whether a client is not in another container of the network. Such a client is on
// the host, which has the first address of the network, or on a machine that connects through the
// host. Rootless Podman connects clients of the host from the address of the container itself. In
// Kubernetes, clients in other networks are other pods, which reach the address of this one.
func fromHost(n *net.IPNet, client net.IP, kubernetes bool) bool {
	if kubernetes {
		return client.Equal(n.IP)
	}
	first := n.IP.Mask(n.Mask)
	first[len(first)-1]++
	return !n.Contains(client) || client.Equal(first) || client.Equal(n.IP)
}

// Listen returns the function for broker.Config.Listen, or nil if the image has added no listeners.
func Listen(s *config.Static) func(network, address string) (net.Listener, error) {
	if s.Origin("listeners") == Origin &&
		strings.Contains(s.String("listeners"), publishedListener) {
		return listenPublished
	}
	if s.Origin("listeners") != Origin ||
		!strings.Contains(s.String("listeners"), networkName(0)+"://") {
		return nil
	}
	e, _ := openEndpoint(s.String("listeners"))
	d := &door{
		address: net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))),
		closed:  make(chan struct{}),
		// In a pod, forwarded ports also arrive on loopback.
		hasPeers: s.ZooKeeper().Connect != "" && !zookeeper.ParseAddress(s.ZooKeeper().Connect).IsLoopback() && !kubernetes,
	}
	for _, n := range networks() {
		d.rooms = append(d.rooms, &room{network: n, conns: make(chan net.Conn), door: d})
	}
	return d.listen
}

// door is the socket that all listeners share. It is also the listener for clients on the host.
type door struct {
	*net.TCPListener
	address string
	rooms   []*room
	close   sync.Once
	closed  chan struct{}
	// hasPeers means that other containers may run brokers of this cluster. They advertise localhost too, so
	// clients in this container need the addresses in the network.
	hasPeers bool
}

func (d *door) listen(network, address string) (net.Listener, error) {
	if address == d.address {
		l, err := net.Listen(network, address)
		if err != nil {
			return nil, err
		}
		d.TCPListener = l.(*net.TCPListener)
		return d, nil
	}
	for i, r := range d.rooms {
		if address == "0.0.0.0:"+strconv.Itoa(firstPort+i) {
			return r, nil
		}
	}
	return net.Listen(network, address)
}

// Accept returns the next connection from the host. It passes connections from other containers to
// the listener for their network.
func (d *door) Accept() (net.Conn, error) {
	for {
		c, err := d.TCPListener.Accept()
		if err != nil {
			return nil, err
		}
		r := d.roomOf(c)
		if r == nil {
			return c, nil
		}
		select {
		case r.conns <- c:
		case <-d.closed:
			c.Close()
		}
	}
}

// kubernetes is whether the container is in a pod. Kubernetes sets this variable in each container.
var kubernetes = os.Getenv("KUBERNETES_SERVICE_HOST") != ""

func (d *door) roomOf(c net.Conn) *room {
	local, ok := c.LocalAddr().(*net.TCPAddr)
	remote, good := c.RemoteAddr().(*net.TCPAddr)
	if !ok || !good {
		return nil
	}
	if d.hasPeers && remote.IP.IsLoopback() && len(d.rooms) > 0 {
		return d.rooms[0]
	}
	for _, r := range d.rooms {
		if r.network.IP.Equal(local.IP) && !fromHost(r.network, remote.IP, kubernetes) {
			return r
		}
	}
	return nil
}

// Close closes the socket, and with it the listeners for all networks.
func (d *door) Close() error {
	d.close.Do(func() { close(d.closed) })
	return d.TCPListener.Close()
}

// room is the listener for the clients in a network.
type room struct {
	network *net.IPNet
	conns   chan net.Conn
	door    *door
}

func (r *room) Accept() (net.Conn, error) {
	select {
	case c := <-r.conns:
		return c, nil
	case <-r.door.closed:
		return nil, net.ErrClosed
	}
}

func (r *room) Addr() net.Addr { return r.door.Addr() }

// Close does nothing: the broker closes its listeners together.
func (r *room) Close() error { return nil }
