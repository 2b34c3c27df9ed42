package services

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"weir/broker/callers"
	"weir/config"
	"weir/config/confluent"
	"weir/internal/report/audit"
	"weir/security"
	"weir/security/web"
)

// entry is the security that all HTTP ports of a broker share.
type entry struct {
	*callers.Authenticator
	settings *config.Static
	proxies  web.Proxies
	audit    *audit.Log
	log      *slog.Logger
}

func newEntry(s *config.Static, log *slog.Logger) (e *entry, err error) {
	e = &entry{settings: s, log: log}
	if e.Authenticator, err = callers.New(s); err != nil {
		return nil, err
	}
	if e.proxies, err = readProxies(s.List(trustedProxies)); err != nil {
		return nil, err
	}
	e.audit = e.NewAudit(log)
	if e.Policy().IsWeakened() {
		log.Warn("the console, the schema registry and the REST proxy require less than the strictest Kafka listener",
			callers.ListenerNames, s.String(callers.ListenerNames))
	}
	if len(s.List("schema.registry.url"))+len(s.List("rest.schema.registry.url")) > 0 && !e.Methods().Anonymous {
		log.Warn("all users of the console and the REST proxy share this broker's access to the registry at " +
			"schema.registry.url; only the broker's own registry applies their ACLs")
	}
	return e, nil
}

func (e *entry) hasAuthorizer() bool { return e.settings.String("authorizer.class.name") != "" }

const (
	trustedProxies = "http.trusted.proxies"
	hostsConfig    = "http.hosts"
)

// hosts returns the host names that all HTTP ports of the broker accept.
func (e *entry) hosts() []string {
	names := e.settings.List(hostsConfig)
	listeners, _ := config.Listeners(e.settings) // broker.Start reports the error
	for _, l := range listeners {
		names = append(names, l.Host, l.AdvertisedHost)
	}
	return names
}

func readProxies(items []string) (web.Proxies, error) {
	proxies, err := web.ParseProxies(items)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", trustedProxies, err)
	}
	return proxies, nil
}

// gate returns the gate of a service. method is its authentication.method.
func (e *entry) gate(service, method string) *web.Gate {
	c := web.GateConfig{Authenticator: e.Authenticator, Service: service, Audit: e.audit,
		FailureDelay: e.settings.Duration("connection.failed.authentication.delay.ms")}
	if method == "NONE" {
		c.Authenticator = e.Waived()
	}
	return web.NewGate(c)
}

// portTLS has the stores of an HTTPS port.
type portTLS struct {
	ssl    *security.SSL
	server *tls.Config
}

// openTLS reads the ssl.* configs after a prefix. A port without a key store of its own uses the stores
// of http.ssl.*, or else of the Kafka listener.
func (e *entry) openTLS(prefix string) (p portTLS, err error) {
	own, common := confluent.ReadTLS(e.settings.Below(prefix)), confluent.ReadTLS(e.settings.Below("http."))
	listener := e.Policy().TLSListener()
	hasKey := func(s confluent.Settings) bool {
		return s["ssl.keystore.location"] != "" || s["ssl.keystore.key"] != ""
	}
	if !hasKey(own) && !hasKey(common) && listener == "" {
		return p, fmt.Errorf("an https address needs a certificate: set %sssl.keystore.location, or add an SSL or "+
			"SASL_SSL listener", prefix)
	}
	get := func(name string) (string, bool) {
		if value, ok := own.Lookup(name); ok || hasKey(own) || name == "ssl.client.auth" {
			return value, ok
		}
		if value, ok := common.Lookup(name); ok || hasKey(common) {
			return value, ok
		}
		return (&config.Layers{Static: e.settings}).ForListener(listener)(name)
	}
	if p.ssl, err = web.OpenSSL(prefix+"listeners", get, e.log); err == nil {
		p.server, err = p.ssl.Server()
	}
	if err != nil {
		return p, err
	}
	p.server = e.TLS(p.server, len(own)+len(common) == 0)
	if asks := strings.ToLower(own["ssl.client.auth"]); asks != "" && asks != "none" && listener != "" {
		e.warnOfTrust(prefix, get, listener)
	}
	return p, nil
}

// warnOfTrust warns if a port verifies client certificates with another trust store than Kafka's.
func (e *entry) warnOfTrust(prefix string, get security.Setting, listener string) {
	for _, name := range []string{"ssl.truststore.location", "ssl.truststore.certificates"} {
		own, _ := get(name)
		if kafka, _ := (&config.Layers{Static: e.settings}).ForListener(listener)(name); own != kafka {
			e.log.Warn(prefix + "listeners has its own trust store, and may accept client certificates that listener " +
				listener + " rejects: to follow the listener, remove " + prefix + "ssl.client.authentication")
			return
		}
	}
}

// secure sets the addresses, TLS and proxies of the port whose configs have a prefix.
func (e *entry) secure(c *web.Config, prefix string) error {
	c.Addresses, c.SecuredAddresses = e.settings.HTTPAddresses(prefix+"listeners"), e.settings.HTTPSAddresses(prefix+"listeners")
	c.Proxies, c.Audit, c.Hosts = e.proxies, e.audit, e.hosts()
	web.WarnIfUnverified(e.log, confluent.ReadTLS(e.settings.Below(prefix)).Lookup, c.Addresses)
	if len(c.SecuredAddresses) == 0 {
		return nil
	}
	stores, err := e.openTLS(prefix)
	c.TLS = stores.server
	return err
}

// checkAPI returns a warning if the configs of the registry or the REST proxy are weaker than the Kafka
// listener or lock clients out, and an error if they contradict it.
func (e *entry) checkAPI(name, prefix, method string) (warning string, err error) {
	p, isPlain := e.Policy(), len(e.settings.HTTPAddresses(prefix+"listeners")) > 0
	waiver := prefix + "authentication.method=NONE"
	switch {
	case method == "BASIC" && !p.Password:
		return "", errors.New("clients of this broker have no passwords: add a SASL_PLAINTEXT or SASL_SSL listener, " +
			"or remove " + prefix + "authentication.method")
	case p.Anonymous:
	case method == "NONE":
		warning = "Kafka clients must authenticate, but " + name + " admits everybody as User:ANONYMOUS: remove " + waiver
	case isPlain && p.HasOnlyCertificates():
		return "", errors.New("clients of this broker authenticate with certificates: use https addresses")
	case isPlain && p.NeedsCertificate:
		warning = name + " rejects all requests to its http address, because Kafka clients need certificates: use an " +
			"https address, or admit everybody with " + waiver
	case !p.Password && !p.Token && !p.Certificate:
		warning = name + " rejects all requests, because " + p.Reject("").Public
	case isPlain && p.EncryptsSecrets():
		warning = name + " does not use TLS, so its clients' passwords can be read on the network: use an https address"
	}
	return warning, nil
}
