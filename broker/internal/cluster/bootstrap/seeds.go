package bootstrap

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"weir/config"
	"weir/internal/net/resolve"
	"weir/internal/sys/steady"
)

// Seeds has the addresses of nodes in the settings cluster.join, controller.quorum.voters and
// controller.quorum.bootstrap.servers.
type Seeds struct {
	All    []string
	Others []string // without the addresses that are known to be this node's
}

// SeedsOf reads the seeds from the settings of a node with these endpoints.
func SeedsOf(ctx context.Context, s *config.Static, endpoints []config.Listener) Seeds {
	var out Seeds
	out.All = append(out.All, s.List("cluster.join")...)
	// A voter's id says whose address it is, even if that is a load balancer's, so it needs no lookup.
	voters := map[string]bool{} // whether the address is this node's
	for _, v := range s.Voters() {
		address := net.JoinHostPort(v.Host, strconv.Itoa(int(v.Port)))
		out.All = append(out.All, address)
		voters[address] = voters[address] || v.ID == s.NodeID() && s.HasRole("controller")
	}
	if s.IsSet("process.roles") {
		out.All = append(out.All, s.List("controller.quorum.bootstrap.servers")...)
	}
	isOwn := make([]bool, len(out.All))
	var lookups sync.WaitGroup
	for i, address := range out.All {
		var isVoter bool
		if isOwn[i], isVoter = voters[address]; !isVoter {
			lookups.Go(func() { isOwn[i] = isOwnAddress(ctx, address, endpoints) })
		}
	}
	lookups.Wait()
	for i, address := range out.All {
		if !isOwn[i] && !slices.Contains(out.Others, address) {
			out.Others = append(out.Others, address)
		}
	}
	return out
}

// dnsGrace outlasts a resolver's first retry, which follows a lost packet after 5 s.
const dnsGrace = 7 * time.Second

// awaitSeeds is SeedsOf, but an empty node does not take DNS's silence for the absence of a node, or its own name
// for another node's. It waits until one other node is known. A node that could bootstrap a second cluster beside
// that of an unresolved node also waits for all names, up to dnsGrace, unless it finds a member of a cluster.
func awaitSeeds(ctx context.Context, c *Config) (Seeds, error) {
	names, began := resolve.FromContext(ctx), time.Now()
	mayBootstrap := c.Settings.HasRole("controller") && !c.Settings.IsSet("cluster.join")
	isMember := func(address string) bool {
		who, _ := c.Calls.WhoIs(ctx, address) // any error: there is no cluster id
		return who.Cluster != ""
	}
	for {
		seeds := SeedsOf(ctx, c.Settings, c.Endpoints)
		// This also starts all lookups together, so that calls in a row do not wait for one after another.
		known := slices.DeleteFunc(slices.Clone(seeds.Others), func(a string) bool { return !names.IsKnown(a) })
		if names == nil || len(seeds.Others) == 0 || c.HasMetadata || len(c.Join) > 0 {
			return seeds, nil
		}
		if len(known) == len(seeds.Others) ||
			len(known) > 0 && (!mayBootstrap || time.Since(began) >= dnsGrace || slices.ContainsFunc(known, isMember)) {
			seeds = SeedsOf(ctx, c.Settings, c.Endpoints) // a response may be newer than seeds
			if slices.ContainsFunc(known, func(a string) bool { return slices.Contains(seeds.Others, a) }) {
				return seeds, nil
			}
		} else if steady.Sleep(ctx, min(time.Since(began)+time.Millisecond, joinPause)) != nil {
			return seeds, fmt.Errorf("no response from DNS about the nodes at %v (check the DNS server): %w", seeds.Others,
				context.Cause(ctx))
		}
	}
}

// isOwnAddress reports whether this node is known to listen on an address. With a resolve.Cache in ctx, it does
// not wait for a slow lookup, so false can become true.
func isOwnAddress(ctx context.Context, address string, endpoints []config.Listener) bool {
	host, text, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return false
	}
	return slices.ContainsFunc(endpoints, func(l config.Listener) bool {
		bound := l.Port
		if bound == 0 {
			bound = l.AdvertisedPort
		}
		if int32(port) != bound && int32(port) != l.AdvertisedPort {
			return false
		}
		return host == l.Host || host == l.AdvertisedHost || !areOtherIPs(host, l.Host) && isLocal(ctx, host)
	})
}

// areOtherIPs reports whether two hosts are different IPv4 addresses of the same kind. Several nodes on one machine
// can then have the same port.
func areOtherIPs(a, b string) bool {
	ip := func(host string) net.IP {
		if host == "localhost" {
			host = "127.0.0.1"
		}
		return net.ParseIP(host).To4()
	}
	x, y := ip(a), ip(b)
	return (x.IsLoopback() && y.IsLoopback() || x.IsGlobalUnicast() && y.IsGlobalUnicast()) && !x.Equal(y)
}

// lookupIP is replaced by tests.
var lookupIP = net.DefaultResolver.LookupIP

// addressesOf returns the known addresses of a host.
func addressesOf(ctx context.Context, host string) (ips []net.IP) {
	names := resolve.FromContext(ctx)
	if names == nil {
		ips, _ = lookupIP(ctx, "ip", host)
		return ips
	}
	found, _ := names.Lookup(ctx, host)
	for _, a := range found {
		ips = append(ips, a.IP)
	}
	return ips
}

// isHostname reports whether an address begins with the host name of this machine.
func isHostname(address string) bool {
	name, err := os.Hostname()
	first, _, _ := strings.Cut(address, ".")
	return err == nil && first == name
}

// isLocal reports whether a host name or address belongs to this machine alone. The name of a
// service can have the addresses of several nodes.
func isLocal(ctx context.Context, host string) bool {
	if name, err := os.Hostname(); err == nil && name == host || host == "localhost" {
		return true
	}
	ips := addressesOf(ctx, host)
	if len(ips) == 0 {
		return false
	}
	mine, _ := net.InterfaceAddrs()
	return !slices.ContainsFunc(ips, func(ip net.IP) bool {
		return !ip.IsLoopback() && !slices.ContainsFunc(mine, func(a net.Addr) bool {
			n, ok := a.(*net.IPNet)
			return ok && n.IP.Equal(ip)
		})
	})
}
