package callers

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"weir/config"
	"weir/security"
	"weir/security/sasl"
	"weir/security/web"
)

// ListenerNames is the config that overrides which listeners the HTTP ports follow.
const ListenerNames = "http.authentication.listener.names"

// rule is what a client listener requires.
type rule struct {
	config.Listener
	web.Methods
	factors int // how many of SASL and a certificate a client needs
}

func (r rule) hasTLS() bool { return r.Protocol == config.SSL || r.Protocol == config.SASLSSL }
func (r rule) hasSASL() bool {
	return r.Protocol == config.SASLPlaintext || r.Protocol == config.SASLSSL
}

func readRule(layers *config.Layers, l config.Listener) rule {
	r, get := rule{Listener: l}, layers.ForListener(l.Name)
	var clientAuth string
	if r.Protocol == config.SSL || r.Protocol == config.SASLSSL && layers.SetFor(l.Name, "ssl.client.auth") { // KIP-684
		clientAuth, _ = get("ssl.client.auth")
	}
	if r.NeedsCertificate = strings.EqualFold(clientAuth, "required"); r.NeedsCertificate {
		r.factors++
	}
	if r.hasSASL() {
		r.factors++
		enabled, _ := get("sasl.enabled.mechanisms")
		for _, name := range config.SplitList(enabled) {
			r.Password = r.Password || slices.Contains(security.Mechanisms, name)
			r.Token = r.Token || name == sasl.OAuthBearer
		}
	} else {
		r.Certificate = r.NeedsCertificate || strings.EqualFold(clientAuth, "requested")
	}
	r.Anonymous = r.factors == 0
	return r
}

// Policy is what the HTTP ports require: a caller must satisfy one of the strictest client listeners.
// A weaker listener may rely on a private network, which says nothing about who reaches an HTTP port.
type Policy struct {
	web.Methods
	all      []rule
	followed []rule

	limitsAddresses bool // max.connections.per.ip or its overrides are set
}

// ReadPolicy returns the policy of a broker's configs.
func ReadPolicy(layers *config.Layers) (*Policy, error) {
	listeners, err := layers.Static.Listeners()
	if err != nil {
		return nil, err
	}
	p := &Policy{limitsAddresses: layers.Int(perAddress) < math.MaxInt32 || layers.String(perAddress+".overrides") != ""}
	hasClients := slices.ContainsFunc(listeners, func(l config.Listener) bool { return !l.Controller })
	for _, l := range listeners {
		if l.Controller != hasClients { // a controller has only metrics to protect
			p.all = append(p.all, readRule(layers, l))
		}
	}
	names := layers.Static.List(ListenerNames)
	if !hasClients {
		names = nil
	}
	for _, name := range names {
		i := slices.IndexFunc(p.all, func(r rule) bool { return strings.EqualFold(r.Name, name) })
		if i < 0 {
			return nil, fmt.Errorf("%s: %q is not a client listener: use a name from listeners", ListenerNames, name)
		}
		p.followed = append(p.followed, p.all[i])
	}
	if len(names) == 0 {
		p.followed = slices.DeleteFunc(slices.Clone(p.all), p.isWeaker)
	}
	p.NeedsCertificate = true
	for _, r := range p.followed {
		p.Anonymous = p.Anonymous || r.Anonymous
		p.Password = p.Password || r.Password
		p.Token = p.Token || r.Token
		p.Certificate = p.Certificate || r.Certificate
		p.NeedsCertificate = p.NeedsCertificate && r.NeedsCertificate
	}
	return p, nil
}

func (p *Policy) isWeaker(r rule) bool {
	return slices.ContainsFunc(p.all, func(other rule) bool { return other.factors > r.factors })
}

// IsWeakened reports whether ListenerNames has a listener that requires less than another one.
func (p *Policy) IsWeakened() bool { return slices.ContainsFunc(p.followed, p.isWeaker) }

// HasOnlyCertificates reports whether every client listener identifies its clients by certificate.
func (p *Policy) HasOnlyCertificates() bool {
	return !slices.ContainsFunc(p.all, func(r rule) bool { return !r.Certificate || r.Anonymous })
}

// EncryptsSecrets reports whether Kafka clients send passwords and tokens, and only over TLS.
func (p *Policy) EncryptsSecrets() bool {
	return (p.Password || p.Token) && !slices.ContainsFunc(p.followed, func(r rule) bool { return r.Protocol == config.SASLPlaintext })
}

// Listeners returns the names of the listeners that the HTTP ports follow.
func (p *Policy) Listeners() []string {
	var names []string
	for _, r := range p.followed {
		names = append(names, r.Name)
	}
	return slices.Compact(names)
}

// TLSListener returns the listener whose key store serves HTTPS by default, or "".
func (p *Policy) TLSListener() string {
	for _, r := range slices.Concat(p.followed, p.all) {
		if r.hasTLS() {
			return r.Name
		}
	}
	return ""
}

// rulesFor returns the rules of which a caller must satisfy one. A listener on loopback does not admit
// other machines, unless all listeners are there: then publishing the HTTP port was deliberate.
func (p *Policy) rulesFor(address string) []rule {
	public := slices.DeleteFunc(slices.Clone(p.followed), func(r rule) bool { return web.IsLoopback(r.Host) })
	if len(public) == 0 || web.IsLoopback(address) {
		return p.followed
	}
	return public
}
