package bootstrap

import (
	"context"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"weir/config"
)

// Seeds has the addresses of nodes in the settings cluster.join, controller.quorum.voters and
// controller.quorum.bootstrap.servers.
type Seeds struct {
	All    []string
	Others []string // without this node's own addresses
}

// SeedsOf reads the seeds from the settings of a node with these endpoints.
func SeedsOf(ctx context.Context, s *config.Static, endpoints []config.Listener) Seeds {
	var out Seeds
	out.All = append(out.All, s.List("cluster.join")...)
	own := "" // in the list of voters, where it may be the address of a load balancer
	for _, v := range s.Voters() {
		address := net.JoinHostPort(v.Host, strconv.Itoa(int(v.Port)))
		out.All = append(out.All, address)
		if v.ID == s.NodeID() && s.HasRole("controller") {
			own = address
		}
	}
	if s.IsSet("process.roles") {
		out.All = append(out.All, s.List("controller.quorum.bootstrap.servers")...)
	}
	for _, address := range out.All {
		if address != own && !isOwnAddress(ctx, address, endpoints) &&
			!slices.Contains(out.Others, address) {
			out.Others = append(out.Others, address)
		}
	}
	return out
}

// isOwnAddress reports whether this node listens on an address.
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
	ips, err := lookupIP(ctx, "ip", host)
	if err != nil {
		return false
	}
	mine, _ := net.InterfaceAddrs()
	return len(ips) > 0 && !slices.ContainsFunc(ips, func(ip net.IP) bool {
		return !ip.IsLoopback() && !slices.ContainsFunc(mine, func(a net.Addr) bool {
			n, ok := a.(*net.IPNet)
			return ok && n.IP.Equal(ip)
		})
	})
}
