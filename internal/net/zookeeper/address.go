package zookeeper

import (
	"cmp"
	"net"
	"path"
	"strings"
)

// DefaultPort is ZooKeeper's client port.
const DefaultPort = "2181"

// Address is a parsed value of zookeeper.connect.
type Address struct {
	Servers []string // host:port
	Chroot  string   // at least "/"
}

// ParseAddress parses host[:port][,host[:port]]...[/chroot]. As in ZooKeeper's client, the chroot is
// everything from the first slash, even if further hosts follow.
func ParseAddress(connect string) Address {
	servers, chroot, _ := strings.Cut(strings.TrimSpace(connect), "/")
	a := Address{Chroot: path.Clean("/" + chroot)}
	for server := range strings.SplitSeq(servers, ",") {
		if server = strings.TrimSpace(server); server == "" {
			continue
		}
		host, port, err := net.SplitHostPort(server)
		if err != nil {
			host = strings.Trim(server, "[]")
		}
		a.Servers = append(a.Servers, net.JoinHostPort(cmp.Or(host, "localhost"), cmp.Or(port, DefaultPort)))
	}
	return a
}

// IsLoopback reports whether there are servers, and all have a loopback address.
func (a Address) IsLoopback() bool {
	for _, server := range a.Servers {
		if !isLoopback(server) {
			return false
		}
	}
	return len(a.Servers) > 0
}

func isLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	ip := net.ParseIP(host)
	return host == "localhost" || ip.IsLoopback() || ip.IsUnspecified()
}
