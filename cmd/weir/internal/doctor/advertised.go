package doctor

import (
	"fmt"
	"net"
	"slices"
	"strings"

	"weir/internal/sys/syserr"
)

// advertised explains why the client cannot connect to the addresses that the metadata names.
// Brokers with the same problem share one explanation.
func (f *Facts) advertised() []Problem {
	var out []Problem
	others := map[Cause][]*Contact{}
	for i := range f.Brokers {
		c := &f.Brokers[i]
		p, bad := f.broker(c)
		if !bad {
			continue
		}
		if _, known := others[p.Cause]; !known {
			out = append(out, p)
			others[p.Cause] = nil
			continue
		}
		others[p.Cause] = append(others[p.Cause], c)
	}
	for i := range out {
		for _, c := range others[out[i].Cause] {
			out[i].What += fmt.Sprintf(" The same applies to broker %d, %s.", c.Node, c.Address)
		}
	}
	return out
}

// broker explains what is wrong with the advertised address of a broker, if anything.
func (f *Facts) broker(c *Contact) (p Problem, bad bool) {
	led := fmt.Sprintf("%s responds, and advertises broker %d at %s.",
		f.Bootstrap.Address, c.Node, c.Address)
	problem := func(cause Cause, what, change string) (Problem, bool) {
		return Problem{cause, led + " " + what, change}, true
	}
	ip := net.ParseIP(c.Host)
	abroad := loopback(c.Host) && !loopback(f.Bootstrap.Host)
	switch {
	case ip != nil && ip.IsUnspecified():
		return problem(AdvertisedWildcard, "A client cannot connect to that address.",
			f.advertise(c))
	case c.Failed == Resolve:
		what := fmt.Sprintf("The name %q does not resolve on this machine.", c.Host)
		if !strings.Contains(c.Host, ".") {
			what += " It may be the name of a container, which only containers of the same " +
				"network can resolve."
		}
		return problem(AdvertisedName, what, f.advertise(c))
	case c.Failed == Done && f.Bootstrap.ClusterID != "" && c.ClusterID != f.Bootstrap.ClusterID:
		return problem(AdvertisedElsewhere,
			fmt.Sprintf("From this machine, that address belongs to a broker of another cluster: %s, not %s.",
				c.ClusterID, f.Bootstrap.ClusterID), f.advertise(c))
	case c.Failed == Done:
		return Problem{}, false
	case abroad:
		return problem(AdvertisedLocalhost,
			"To the client, that is its own machine, not the broker's.", f.advertise(c))
	case c.Failed == Connect && f.sameHost(c):
		return problem(AdvertisedPort,
			fmt.Sprintf("Port %d is not reachable there, but port %d is. A container's port may be published under "+
				"another number.", c.Port, f.Bootstrap.Port), f.advertise(c))
	case c.Failed == Connect && syserr.IsRefused(c.Err):
		return problem(AdvertisedPort, "Nothing is listening there: connection refused.",
			f.advertise(c))
	case c.Failed == Connect:
		what := fmt.Sprintf("This machine cannot reach that address (%v).", reason(c.Err))
		if ip != nil && ip.IsPrivate() {
			what += " It is a private address, perhaps one of a container network."
		}
		return problem(AdvertisedHost, what, f.advertise(c))
	}
	return f.port(c, led+" "), true
}

// sameHost reports whether an advertised address is on the host of the bootstrap server.
func (f *Facts) sameHost(c *Contact) bool {
	return c.Port != f.Bootstrap.Port &&
		(c.Host == f.Bootstrap.Host || slices.ContainsFunc(c.IPs, func(ip string) bool {
			return slices.Contains(f.Bootstrap.IPs, ip)
		}))
}

// advertise explains how to change advertised.listeners. If there is only one broker, its right
// address is that of the bootstrap server.
func (f *Facts) advertise(c *Contact) string {
	address := "HOST:PORT, with an address of the broker that this machine can reach"
	if len(f.Brokers) == 1 {
		address = f.Bootstrap.Address.String()
	}
	s := fmt.Sprintf("On broker %d, set advertised.listeners=%s://%s "+
		"(KAFKA_ADVERTISED_LISTENERS in a container).",
		c.Node, f.Client.protocol(), address)
	if ip := net.ParseIP(c.Host); ip == nil || !ip.IsUnspecified() {
		s += fmt.Sprintf(" If other clients need %s, give the broker a second listener with its own port: each "+
			"listener advertises its own address.", c.Address)
	}
	return s
}

// loopback reports whether a host means the machine itself.
func loopback(host string) bool {
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}
