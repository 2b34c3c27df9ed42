package config

import (
	"slices"
	"strconv"
	"strings"
)

// Protocol is a security protocol. The numbers are those of Kafka's SecurityProtocol.
type Protocol int16

// The security protocols.
const (
	Plaintext     Protocol = 0
	SSL           Protocol = 1
	SASLPlaintext Protocol = 2
	SASLSSL       Protocol = 3
)

var protocolNames = [...]string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}

// String returns Kafka's name of the protocol.
func (p Protocol) String() string {
	if p < 0 || int(p) >= len(protocolNames) {
		return "UNKNOWN"
	}
	return protocolNames[p]
}

// Listener is an address that the broker listens on. Two listeners can share a name only if one has
// an IPv4 and the other an IPv6 address, with the same port (KIP-797).
type Listener struct {
	Name           string // in upper case
	Protocol       Protocol
	Host           string // a host name, or an address without brackets; "" means all interfaces
	Port           int32  // 0 means any free port
	Controller     bool   // in controller.listener.names, and hidden from clients
	InterBroker    bool   // brokers use this listener to reach each other
	Optional       bool   // skipped if the machine lacks the address family
	AdvertisedHost string // "" or a wildcard address means the machine's host name
	AdvertisedPort int32  // 0 means the port that the listener got
}

// SecurityProtocol returns the number of the protocol in requests.
func (l *Listener) SecurityProtocol() int16 { return int16(l.Protocol) }

// Endpoint is an item of listeners or advertised.listeners.
type Endpoint struct {
	Name string // in upper case
	Host string // without brackets; can be empty
	Port int32
}

// String returns NAME://host:port, with brackets around an IPv6 address.
func (e Endpoint) String() string {
	host := e.Host
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	return e.Name + "://" + host + ":" + strconv.Itoa(int(e.Port))
}

// ParseEndpoints parses the value of listeners or advertised.listeners. It allows empty hosts and
// trailing commas. bad is the first item that is invalid, or "".
func ParseEndpoints(value string) (endpoints []Endpoint, bad string) {
	for _, item := range isUnique(SplitList(value)) {
		if item == "" {
			continue
		}
		name, address, ok := strings.Cut(item, "://")
		host, port, good := splitHostPort(address)
		if !ok || !good || !validListenerName(name) {
			return nil, item
		}
		endpoints = append(endpoints, Endpoint{Name: strings.ToUpper(name), Host: host, Port: port})
	}
	return endpoints, ""
}

func validListenerName(s string) bool {
	for i := range len(s) {
		c := s[i]
		if !(c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '_' ||
			c == '-' || c == '.') {
			return false
		}
	}
	return s != ""
}

// Listeners returns s.Listeners(). A nil s has all defaults.
func Listeners(s *Static) ([]Listener, error) { return s.Listeners() }

// Listeners returns the addresses to listen on and to advertise. It fails only for settings that
// Resolve refuses.
func (s *Static) Listeners() ([]Listener, error) {
	bound, err := s.endpoints("listeners")
	if err != nil {
		return nil, err
	}
	if err := s.checkDuplicates(bound); err != nil {
		return nil, err
	}
	advertised, err := s.advertised(bound)
	if err != nil {
		return nil, err
	}
	inter, err := s.interBroker(bound)
	if err != nil {
		return nil, err
	}
	controllers := s.List("controller.listener.names")
	listeners := make([]Listener, 0, len(bound))
	for _, e := range bound {
		l := Listener{
			Name:           e.Name,
			Host:           e.Host,
			Port:           e.Port,
			AdvertisedHost: e.Host,
			AdvertisedPort: e.Port,
		}
		l.Controller = containsFold(controllers, e.Name)
		l.InterBroker = e.Name == inter
		if l.Protocol, err = s.protocolOf(e.Name, l.Controller); err != nil {
			return nil, err
		}
		if !s.IsSet("listeners") {
			l.Optional = e.Host == "::1"
			l.AdvertisedHost = "localhost"
		}
		for _, a := range advertised {
			if a.Name == e.Name {
				l.AdvertisedHost, l.AdvertisedPort = a.Host, a.Port
			}
		}
		listeners = append(listeners, l)
	}
	return listeners, s.checkRoutable(listeners, advertised)
}

func (s *Static) endpoints(key string) ([]Endpoint, error) {
	value := s.String(key)
	endpoints, bad := ParseEndpoints(value)
	if bad != "" {
		return nil, s.badValue(key, bad, "NAME://host:port, separated by commas")
	}
	if len(endpoints) == 0 && value != "" {
		return nil, s.badValue(key, value, "at least one NAME://host:port")
	}
	return endpoints, nil
}

func (s *Static) badValue(key, value, allowed string) error {
	return &BadValue{Key: key, Value: redactURLs(key, value), Allowed: allowed, Origin: s.Origin(key)}
}

// checkDuplicates refuses listeners with the same name or port. An IPv4 and an IPv6 address may
// share both, and port 0 is a different port each time.
func (s *Static) checkDuplicates(bound []Endpoint) error {
	for i, b := range bound {
		for _, a := range bound[:i] {
			sameName, samePort := a.Name == b.Name, a.Port == b.Port && a.Port != 0
			if !sameName && !samePort || sameFamily(a.Host, b.Host) && (!sameName ||
				a.Port == b.Port) {
				continue
			}
			what := "a list with a different name for each listener"
			if !sameName {
				what = "a list with a different port for each listener"
			}
			return s.badValue("listeners", s.String("listeners"),
				what+" ("+a.String()+" and "+b.String()+")")
		}
	}
	return nil
}

// sameFamily reports whether one host is an IPv4 address and the other an IPv6 address.
func sameFamily(a, b string) bool {
	return isIPv4(a) && strings.Contains(b, ":") || isIPv4(b) && strings.Contains(a, ":")
}

func isIPv4(host string) bool {
	parts := strings.Split(host, ".")
	for _, p := range parts {
		if n, err := strconv.ParseUint(p, 10, 8); err != nil || n > 255 {
			return false
		}
	}
	return len(parts) == 4
}

// advertised parses advertised.listeners and checks that its names are in listeners. A controller
// ignores the others.
func (s *Static) advertised(bound []Endpoint) ([]Endpoint, error) {
	if !s.IsSet("advertised.listeners") {
		return nil, nil
	}
	advertised, err := s.endpoints("advertised.listeners")
	if err != nil {
		return nil, err
	}
	controllers := s.List("controller.listener.names")
	for i, a := range advertised {
		found := false
		for _, b := range bound {
			found = found || a.Name == b.Name
		}
		if !found && s.HasRole("broker") && !containsFold(controllers, a.Name) {
			return nil, s.badValue("advertised.listeners", a.String(),
				"limited to the names in listeners ("+joinNames(bound)+")")
		}
		for _, other := range advertised[:i] {
			if other.Name == a.Name {
				return nil, s.badValue("advertised.listeners", s.String("advertised.listeners"),
					"one address for each listener; "+a.Name+" has two")
			}
		}
	}
	return advertised, nil
}

// interBroker returns the name of the listener that brokers use to reach each other.
func (s *Static) interBroker(bound []Endpoint) (string, error) {
	const nameKey, protocolKey = "inter.broker.listener.name", "security.inter.broker.protocol"
	key := nameKey
	name := strings.ToUpper(s.String(nameKey))
	switch {
	case !s.IsSet(nameKey):
		key = protocolKey
		name = s.String(protocolKey)
	case name == "":
		return "", s.badValue(key, name, "the name of one of the listeners ("+joinNames(bound)+")")
	case s.IsSet(protocolKey):
		return "", s.badValue(key, name, "unset if "+protocolKey+" is set")
	}
	controllers := s.List("controller.listener.names")
	if s.IsSet(key) && s.HasRole("broker") && containsFold(controllers, name) {
		return "", s.badValue(key, name, "a listener that is not one of controller.listener.names")
	}
	var clients []Endpoint
	for _, e := range bound {
		if containsFold(controllers, e.Name) {
			continue
		}
		if e.Name == name {
			return name, nil
		}
		clients = append(clients, e)
	}
	candidates := joinNames(clients)
	switch {
	case !containsFold(s.List("process.roles"), "broker"):
		return "", nil
	case s.IsSet(key):
		return "", s.badValue(key, name, "the name of one of the listeners ("+joinNames(bound)+")")
	// Kafka requires inter.broker.listener.name even if there is only one candidate.
	case len(clients) > 0 && candidates == clients[0].Name:
		return candidates, nil
	}
	return "", s.badValue("listeners", s.String("listeners"),
		"used together with "+nameKey+": set it to the listener that brokers use ("+
			candidates+")")
}

// protocolOf returns the protocol of a listener. As in Kafka, controller listeners default to
// PLAINTEXT unless listener.security.protocol.map is set.
func (s *Static) protocolOf(name string, controller bool) (Protocol, error) {
	const key = "listener.security.protocol.map"
	for _, item := range SplitList(s.String(key)) {
		if item == "" {
			continue
		}
		listener, protocol, ok := strings.Cut(item, ":")
		if !ok {
			return 0, s.badValue(key, item, "NAME:PROTOCOL, separated by commas")
		}
		if strings.ToUpper(strings.TrimSpace(listener)) != name {
			continue
		}
		protocol = strings.ToUpper(strings.TrimSpace(protocol))
		for i, known := range protocolNames {
			if known == protocol {
				return Protocol(i), nil
			}
		}
		return 0, s.badValue(key, item,
			"one of PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL for each name")
	}
	switch {
	case s.IsSet(key):
		return 0, s.badValue(key, s.String(key), "a map with an entry for each listener; "+name+" has none")
	case controller:
		return Plaintext, nil
	}
	return 0, s.badValue("listeners", s.String("listeners"),
		"a name that is a security protocol, is in controller.listener.names, or has an entry in "+
			key+"; "+name+" has none")
}

// checkRoutable refuses to advertise addresses that clients cannot connect to. Like Kafka, it
// accepts a listener on [::], and one that advertised.listeners omits unless brokers need it.
func (s *Static) checkRoutable(listeners []Listener, advertised []Endpoint) error {
	for _, l := range listeners {
		if l.Controller || !isWildcard(l.AdvertisedHost) {
			continue
		}
		isOmitted := !slices.ContainsFunc(advertised, func(a Endpoint) bool { return a.Name == l.Name })
		if isOmitted && (l.Host == "::" || len(advertised) > 0 && !l.InterBroker) {
			continue
		}
		address := Endpoint{l.Name, l.AdvertisedHost, l.AdvertisedPort}.String()
		if !s.IsSet("advertised.listeners") {
			return s.badValue("listeners", address,
				"an address that clients can reach, unless advertised.listeners is set")
		}
		return s.badValue("advertised.listeners", address, "an address that clients can reach")
	}
	return nil
}

func isWildcard(host string) bool { return host == "0.0.0.0" || host == "::" }

// wildcardWarnings names the client listeners that checkRoutable has accepted without an address.
func (s *Static) wildcardWarnings() (warnings []Warning) {
	listeners, err := s.Listeners()
	for _, l := range listeners {
		if err == nil && !l.Controller && isWildcard(l.AdvertisedHost) {
			warnings = append(warnings, Warning{Key: "advertised.listeners", Text: "listener " + l.Name +
				" is advertised with this machine's name: to choose the address, add it to advertised.listeners"})
		}
	}
	return warnings
}

func joinNames(endpoints []Endpoint) string {
	var all []string
	for _, e := range endpoints {
		if !containsFold(all, e.Name) {
			all = append(all, e.Name)
		}
	}
	return strings.Join(all, ", ")
}

// containsFold reports whether the list has the item. Kafka ignores the case of listener names and
// security protocols.
func containsFold(list []string, item string) bool {
	return slices.ContainsFunc(list, func(s string) bool { return strings.EqualFold(s, item) })
}

// ProtocolOf returns the security protocol of a listener by its name. The listener may be one that
// only other nodes have.
func (s *Static) ProtocolOf(listener string, controller bool) (Protocol, error) {
	return s.protocolOf(strings.ToUpper(listener), controller)
}
