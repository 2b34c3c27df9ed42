package proxy

import (
	"crypto/tls"
	"net"
	"strings"
)

// BrokerAddress says where the proxy connects to for brokers that advertise another address, such
// as one that is only reachable through a tunnel.
type BrokerAddress struct {
	// Advertised is the address in Upstream or in the responses of brokers, host:port. A * in it
	// stands for any characters.
	Advertised string
	// ConnectTo is the address to connect to instead, host:port. A * stands for the same characters
	// as in Advertised.
	ConnectTo string
	// ServerName is the name that the broker's certificate must have. If it is empty, UpstreamTLS
	// says what it must have: by default, the advertised host.
	ServerName string
}

// matches returns what the * stands for if addr is the advertised address.
func (b *BrokerAddress) matches(addr string) (middle string, ok bool) {
	before, after, isPattern := strings.Cut(b.Advertised, "*")
	if !isPattern {
		return "", strings.EqualFold(b.Advertised, addr)
	}
	if len(addr) < len(before)+len(after) {
		return "", false
	}
	end := len(addr) - len(after)
	ok = strings.EqualFold(addr[:len(before)], before) && strings.EqualFold(addr[end:], after)
	return addr[len(before):end], ok
}

// dialAddress returns where the proxy connects to for the brokers' address addr, and the name in
// their certificate. The name is empty if the broker addresses do not say it.
func (v *Cluster) dialAddress(addr string) (to, serverName string) {
	for i := range v.BrokerAddresses {
		b := &v.BrokerAddresses[i]
		if middle, ok := b.matches(addr); ok {
			return strings.ReplaceAll(b.ConnectTo, "*", middle), strings.ReplaceAll(b.ServerName, "*", middle)
		}
	}
	return addr, ""
}

// checkBrokerAddresses validates BrokerAddresses.
func (v *Cluster) checkBrokerAddresses() error {
	for _, b := range v.BrokerAddresses {
		for _, addr := range []string{b.Advertised, b.ConnectTo} {
			host, port, err := splitAddr(strings.ReplaceAll(addr, "*", "1"))
			if err != nil || host == "" || port == 0 {
				return invalidSetting("broker-addresses", "broker-addresses: invalid address %q: want host:port", addr)
			}
		}
		stars := strings.Count(b.Advertised, "*")
		if stars > 1 {
			return invalidSetting("broker-addresses", "broker-addresses: %q has more than one *", b.Advertised)
		}
		if stars == 0 && strings.Contains(b.ConnectTo+b.ServerName, "*") {
			return invalidSetting("broker-addresses", "broker-addresses: %q contains no *, so its other keys "+
				"cannot use *", b.Advertised)
		}
		if b.ServerName != "" && v.UpstreamTLS == nil {
			return invalidSetting("broker-addresses", "broker-addresses: server-name needs upstream-tls")
		}
	}
	return nil
}

// upstreamTLS returns the configuration for TLS with a broker. serverName comes from dialAddress.
func (v *Cluster) upstreamTLS(addr, serverName string) (*tls.Config, error) {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	c := v.UpstreamTLS.Client(host)
	if serverName != "" {
		c.ServerName = serverName
	}
	return c, nil
}
