package confluent

import (
	"fmt"
	"net"
	"strconv"
	"strings"
)

// Listener is an address at which a program serves HTTP.
type Listener struct {
	Secured bool   // with TLS
	Address string // host:port; without a host, it stands for all interfaces
}

// Scheme returns http or https.
func (l Listener) Scheme() string {
	if l.Secured {
		return "https"
	}
	return "http"
}

// ParseListeners reads a list of addresses such as http://0.0.0.0:8081. An address without a scheme
// is served over plain HTTP.
func ParseListeners(setting string, items []string) ([]Listener, error) {
	var all []Listener
	for _, item := range items {
		scheme, address, found := strings.Cut(item, "://")
		if !found {
			scheme, address = "http", item
		}
		l := Listener{
			Secured: strings.EqualFold(scheme, "https"),
			Address: strings.TrimSuffix(address, "/"),
		}
		_, port, err := net.SplitHostPort(l.Address)
		_, invalid := strconv.ParseUint(port, 10, 16)
		if err != nil || invalid != nil || !l.Secured && !strings.EqualFold(scheme, "http") {
			return nil, fmt.Errorf("%s: %s is not supported: use http://host:port "+
				"or https://host:port", setting, item)
		}
		all = append(all, l)
	}
	return all, nil
}
