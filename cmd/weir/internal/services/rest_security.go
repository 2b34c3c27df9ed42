package services

import (
	"cmp"
	"errors"
	"maps"
	"net"
	"net/http"
	"strings"

	"weir/client"
	"weir/cmd/weir/internal/services/realm"
	"weir/config/confluent"
	"weir/config/demand"
	"weir/internal/report/audit"
	"weir/schema/remote"
	"weir/security"
	"weir/security/web"
)

// resolveSecurity takes the configs of weir rest's port and authentication out of all. kafka has the
// configs of its Kafka clients. If it is not "", privateFile has credentials that anonymous callers on other machines must not get.
func (s *RESTSetup) resolveSecurity(all, kafka client.Properties, privateFile string, environ []string) (err error) {
	own := confluent.Settings{"authentication.method": s.settings.String(restMethod)}
	for name, value := range all {
		own[name] = strings.TrimSpace(value)
	}
	rules, _ := confluent.ReadPrincipalRules(own, demand.REST)
	maps.DeleteFunc(all, func(name, _ string) bool {
		return strings.HasPrefix(strings.TrimPrefix(name, "listener.name.https."), "ssl.") || name == trustedProxies || name == hostsConfig ||
			name == rules || name == "authentication.realm" || name == "authentication.roles" || own.IsSecurity(demand.REST, name)
	})
	s.audit = audit.New(s.log)
	if err := s.resolvePort(own); err != nil {
		return err
	}
	login, err := confluent.ReadLogin(own)
	if err != nil {
		return err
	}
	oauth := confluent.ReadOAuth(own)
	login.Method = loginMethod(login, oauth)
	gate := web.GateConfig{Service: "rest", Realm: login.Realm, Audit: s.audit}
	if strings.TrimSpace(kafka["sasl.jaas.config"]) == "" { // --set can only empty a file's value
		delete(kafka, "sasl.jaas.config")
	}
	if s.passesOn = kafka.LacksCredentials(); s.passesOn {
		gate.Authenticator, err = passOn(login, kafka)
	} else {
		gate.Authenticator, err = s.shareUser(login, own, kafka, environ)
	}
	if err != nil {
		return err
	}
	has := demand.Authenticates.If(!gate.Methods().Anonymous || oauth != nil) | demand.ActsAsCaller.If(s.passesOn) |
		demand.ChecksRoles.If(!s.passesOn && login.Method == "BASIC" && oauth == nil)
	if err := own.CheckDemands(demand.REST, has, httpListeners(s.settings, restPrefix)); err != nil {
		return err
	}
	if privateFile != "" && hasIdentity(kafka) && gate.Methods().Anonymous && oauth == nil {
		if err := checkLending(privateFile, s.port, confluent.ReadTLS(own)["ssl.client.auth"]); err != nil {
			return err
		}
	}
	if s.tokens, err = realm.OpenTokens(oauth, s.log); err != nil {
		return err
	}
	gate.Authenticator = s.tokens.Require(gate.Authenticator, login.Method == "BASIC")
	s.gate = web.NewGate(gate)
	if !gate.Methods().Anonymous && !allLoopback(s.port.Addresses) {
		s.log.Warn("the REST proxy does not use TLS, so its clients' passwords can be read on the network: use an https address")
	}
	return nil
}

func allLoopback(addresses []string) bool {
	for _, address := range addresses {
		if host, _, _ := net.SplitHostPort(address); !web.IsLoopback(host) {
			return false
		}
	}
	return true
}

func (s *RESTSetup) resolvePort(own confluent.Settings) (err error) {
	s.port = web.Config{Addresses: s.settings.HTTPAddresses(restListeners),
		SecuredAddresses: s.settings.HTTPSAddresses(restListeners), Audit: s.audit, Hosts: own.List(hostsConfig)}
	stores := confluent.ReadTLS(own)
	if len(stores) > 0 && len(s.port.SecuredAddresses) == 0 {
		s.log.Warn("the configs ssl.* have no effect without an https address; those for Kafka begin with client.ssl")
	}
	web.WarnIfUnverified(s.log, stores.Lookup, s.port.Addresses)
	if s.port.Proxies, err = readProxies(own.List(trustedProxies)); err != nil || len(s.port.SecuredAddresses) == 0 {
		return err
	}
	ssl, err := web.OpenSSL("the REST proxy", stores.Lookup, s.log)
	if err == nil {
		s.port.TLS, err = ssl.Server()
	}
	return err
}

func passOn(login confluent.Login, kafka client.Properties) (web.Authenticator, error) {
	if login.Method == "NONE" || len(login.Roles) > 0 {
		return nil, errors.New("authentication.method=NONE and authentication.roles need a Kafka user for all callers: set " +
			"client.sasl.jaas.config, or remove them to pass on each caller's password or token")
	}
	return web.PassThrough(confluent.Settings(kafka).Lookup, nil)
}

func (s *RESTSetup) shareUser(login confluent.Login, own confluent.Settings, kafka client.Properties, environ []string) (_ web.Authenticator, err error) {
	var users realm.Authenticator
	_, rules := confluent.ReadPrincipalRules(own, demand.REST)
	if users.Names, err = security.NewPrincipalMapper(cmp.Or(rules, "DEFAULT")); err != nil {
		return nil, err
	}
	if login.Method == "BASIC" {
		if users.Passwords, err = realm.Open(serviceLoginFile(environ, "KAFKAREST_OPTS"), login.Realm, login.Roles, s.log); err != nil {
			return nil, err
		}
	} else if login.Realm != "" || len(login.Roles) > 0 {
		s.log.Warn("authentication.realm and authentication.roles have no effect: to require passwords, set authentication.method=BASIC")
	}
	if hasIdentity(kafka) {
		s.log.Warn("all callers of the REST proxy share the permissions of its Kafka user. With SASL, remove that user's " +
			"sasl.jaas.config or sasl.username to pass on each caller's password or token instead")
	}
	return users, nil
}

// resolveRegistry takes the configs with which weir rest authenticates to its registry out of all.
func (s *RESTSetup) resolveRegistry(all client.Properties) {
	s.registryTransport = remote.NewTransportOrWarn(all, registryPrefix, s.log.Warn)
	maps.DeleteFunc(all, func(name, _ string) bool {
		return strings.HasPrefix(name, registryPrefix+"ssl.") || strings.HasPrefix(strings.TrimPrefix(name, registryPrefix), "bearer.auth.")
	})
	const source = registryPrefix + "basic.auth.credentials.source"
	if s.passesOn && all[source] == "SASL_INHERIT" {
		delete(all, source)
		s.registryAs = func(p *web.Place) http.RoundTripper {
			return asCaller{p, cmp.Or(s.registryTransport, http.DefaultTransport)}
		}
	} else if s.passesOn && (s.settings.String(registryUser) != "" || remote.SendsToken(s.registryTransport)) {
		s.log.Warn("all callers of the REST proxy share its user at the schema registry: to pass on their own " +
			"credentials, set " + source + "=SASL_INHERIT")
	}
}

// asCaller sends the password or token of a place's caller.
type asCaller struct {
	place *web.Place
	next  http.RoundTripper
}

func (t asCaller) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	t.place.Caller().Credentials.Authorize(r)
	return t.next.RoundTrip(r)
}
