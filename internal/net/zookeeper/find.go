package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"
)

// ErrNoBrokers means that ZooKeeper has responded, and lists no member of a cluster.
var ErrNoBrokers = errors.New("no Weir broker is registered there: start a broker with the same zookeeper.connect, " +
	"including the chroot")

// Servers are the brokers that a client can use.
type Servers struct {
	Bootstrap []string
	// Direct has the real address for each advertised one that this machine cannot reach, such as
	// localhost:9092 of another container. Kafka's tools needed only ZooKeeper, so such setups exist.
	Direct map[string]string
}

// Find makes one attempt to find the brokers' listeners with a security protocol.
func Find(ctx context.Context, a Address, protocol string) (Servers, error) {
	dial := (&net.Dialer{Timeout: 2 * time.Second}).DialContext
	s, err := Open(ctx, a, dial, 2*connectTimeout)
	if err != nil {
		return Servers{}, err
	}
	defer s.Close()
	all, err := s.Brokers(ctx)
	if err != nil {
		return Servers{}, err
	}
	host, _, _ := net.SplitHostPort(s.socket.LocalAddr().String())
	return chooseServers(all, protocol, host, func(address string) error {
		c, err := dial(ctx, "tcp", address)
		if err != nil {
			return err
		}
		return c.Close()
	})
}

// chooseServers returns the listeners that a client at an IP address can reach.
func chooseServers(all []Broker, protocol, host string, probe func(address string) error) (Servers, error) {
	members := slices.DeleteFunc(Latest(all), func(b Broker) bool { return b.State != Member })
	if len(members) == 0 {
		return Servers{}, ErrNoBrokers
	}
	if slices.ContainsFunc(members, func(b Broker) bool { return b.Cluster != members[0].Cluster }) {
		return Servers{}, fmt.Errorf("%w: its brokers belong to different clusters; see weir doctor", ErrUnusable)
	}
	found := Servers{Direct: map[string]string{}}
	err := fmt.Errorf("%w: its brokers have no listener with security.protocol=%s", ErrUnusable, protocol)
	for _, b := range members {
		for _, l := range b.Listeners {
			if l.Protocol != protocol {
				continue
			}
			// Here, another machine's loopback address could lead to a broker of another cluster.
			if (b.Host == host || isLoopback(net.JoinHostPort(host, "0")) || !isLoopback(l.Advertised)) && probe(l.Advertised) == nil {
				found.Bootstrap = append(found.Bootstrap, l.Advertised)
				break
			}
			direct := net.JoinHostPort(b.Host, strconv.Itoa(int(l.Port)))
			if err = probe(direct); err == nil {
				found.Bootstrap, found.Direct[l.Advertised] = append(found.Bootstrap, direct), direct
				break
			}
		}
	}
	if len(found.Bootstrap) == 0 {
		return Servers{}, err
	}
	return found, nil
}
