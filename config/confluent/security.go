package confluent

import (
	"slices"
	"strings"

	"weir/config/demand"
)

const (
	oauthPrefix = "oauthbearer."
	keysURL     = oauthPrefix + "jwks.endpoint.url"
)

// oauthConfigs are the configs that ReadOAuth reads.
var oauthConfigs = []string{
	keysURL, oauthPrefix + "jwks.endpoint.refresh.ms", oauthPrefix + "jwks.endpoint.retry.backoff.ms",
	oauthPrefix + "jwks.endpoint.retry.backoff.max.ms", oauthPrefix + "expected.issuer", oauthPrefix + "expected.audience",
	oauthPrefix + "sub.claim.name", oauthPrefix + "scope.claim.name", oauthPrefix + "clock.skew.seconds",
}

// ReadOAuth returns the configs for validating the callers' bearer tokens, by the names of a broker's.
// It returns nil if the service needs no tokens.
//
// The URL of the keys is enough to require tokens, so that a forgotten handler class leaves nothing
// open. Only authentication.method=NONE without that class says that the URL is unused.
func ReadOAuth(s Settings) Settings {
	if s[keysURL] == "" || strings.EqualFold(s["authentication.method"], "NONE") && !s.hasLoginHandler() {
		return nil
	}
	found := Settings{}
	for _, name := range oauthConfigs {
		if s[name] != "" {
			found["sasl."+name] = s[name]
		}
	}
	return found
}

// ReadPrincipalRules returns the config that maps the subjects of client certificates to users, and its
// value or "". A certificate that matches no rule is rejected.
func ReadPrincipalRules(s Settings, server demand.Server) (name, rules string) {
	const kafkas = "ssl.principal.mapping.rules"
	plugin := "confluent.schema.registry.auth."
	if server == demand.REST {
		plugin = "confluent.rest.auth."
	}
	return s.first(plugin+kafkas, "auth."+kafkas, kafkas)
}

// hasLoginHandler reports whether Confluent's security plugin authenticates the callers.
func (s Settings) hasLoginHandler() bool {
	return slices.ContainsFunc(slices.Concat(s.List("rest.servlet.initializor.classes"), s.List("servlet.initializor.classes")),
		demand.IsSecurityPlugin)
}

// IsSecurity reports whether ReadOAuth or CheckDemands acts on a config.
func (s Settings) IsSecurity(server demand.Server, name string) bool {
	return slices.Contains(oauthConfigs, name) && ReadOAuth(s) != nil || demand.Is(server, name, s[name])
}

// CheckDemands returns an error if the configs demand more security than a service has. It adds the
// features that follow from the listeners and their TLS configs.
func (s Settings) CheckDemands(server demand.Server, has demand.Features, listeners []Listener) error {
	isSecured := func(l Listener) bool { return l.Secured }
	isPlain := func(l Listener) bool { return !l.Secured }
	needsCertificate := strings.EqualFold(ReadTLS(s)["ssl.client.auth"], "required")
	has |= demand.TLS.If(slices.ContainsFunc(listeners, isSecured)) |
		demand.Authenticates.If(needsCertificate && !slices.ContainsFunc(listeners, isPlain))
	for _, l := range listeners {
		get := func(name string) string { return s.text("", "listener.name."+l.Scheme()+"."+name, name) }
		method := strings.ToUpper(get("authentication.method"))
		hasLogin := method != "" && method != "NONE" || s.hasLoginHandler() || ReadOAuth(s) != nil
		roles := Settings{"": get("authentication.roles")}.List("")
		admitsAll := slices.Contains(roles, "*") || slices.Contains(roles, "**")
		err := demand.Check(server, has|demand.Login.If(hasLogin)|demand.ChecksRoles.If(admitsAll), func(name string) string {
			if name == "ssl.client.auth" && get("ssl.client.authentication") != "" { // which replaces it
				return ""
			}
			return get(name)
		})
		if err != nil {
			return err
		}
	}
	return nil
}
