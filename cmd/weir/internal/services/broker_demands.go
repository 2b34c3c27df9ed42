package services

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"

	"weir/cmd/weir/internal/container"
	"weir/cmd/weir/internal/ephemeral"
	"weir/cmd/weir/internal/services/realm"
	"weir/config"
	"weir/config/confluent"
	"weir/config/demand"
	"weir/security/web"
)

// httpListeners returns the addresses of the port whose configs have a prefix.
func httpListeners(s *config.Static, prefix string) (all []confluent.Listener) {
	for _, address := range s.HTTPAddresses(prefix + "listeners") {
		all = append(all, confluent.Listener{Address: address})
	}
	for _, address := range s.HTTPSAddresses(prefix + "listeners") {
		all = append(all, confluent.Listener{Address: address, Secured: true})
	}
	return all
}

// loginMethod returns the authentication.method that is in effect. Confluent's files have NONE beside OAuth,
// where it only turns off passwords.
func loginMethod(login confluent.Login, oauth confluent.Settings) string {
	if oauth != nil && login.Method != "BASIC" {
		return "BEARER"
	}
	return login.Method
}

// checkDemands returns an error if the configs after the prefix of the registry or the REST proxy demand
// more than the broker gives that service. method comes from loginMethod.
func (e *entry) checkDemands(server demand.Server, prefix, method string) error {
	own, kafka := confluent.Settings(e.settings.Below(prefix)), e.Methods()
	hasOAuth := confluent.ReadOAuth(own) != nil
	// The ACLs and the listener's authentication must apply to the token's user.
	if hasOAuth && !kafka.Token && (!kafka.Anonymous || e.hasAuthorizer()) {
		return errors.New(prefix + "oauthbearer.jwks.endpoint.url requires tokens, but the secured Kafka listeners accept " +
			"none: add OAUTHBEARER to sasl.enabled.mechanisms, or run this service in its own process")
	}
	if name := ignoredRules(own, server, kafka); name != "" && !hasOAuth && method != "BASIC" &&
		len(e.settings.HTTPSAddresses(prefix+"listeners")) > 0 {
		return errors.New(prefix + name + " admits only some certificates, but a broker applies only the rules of its " +
			"Kafka listeners: run this service in its own process, or remove this config")
	}
	// Confluent ignores this older config without https, and files often have it for the Kafka client.
	// Closing the service protects nothing if the cluster is open to everybody. web.WarnIfUnverified warns.
	if strings.EqualFold(own["ssl.client.auth"], "true") && kafka.Anonymous && !e.hasAuthorizer() &&
		len(e.settings.HTTPSAddresses(prefix+"listeners")) == 0 {
		delete(own, "ssl.client.auth")
	}
	followsKafka := !kafka.Anonymous && method != "NONE"
	class := own["confluent.schema.registry.authorizer.class"]
	has := demand.Authenticates.If(followsKafka || hasOAuth) | demand.ActsAsCaller.If(followsKafka) |
		demand.Authorizes.If(e.hasAuthorizer() && (class == "" || class == kafkaAuthorizer))
	if err := own.CheckDemands(server, has, httpListeners(e.settings, prefix)); err != nil {
		return fmt.Errorf("%s%w", prefix, err)
	}
	return nil
}

// ignoredRules returns the name of an embedded service's principal mapping rules, if they would reject some
// client certificates of an https address.
func ignoredRules(own confluent.Settings, server demand.Server, kafka web.Methods) string {
	name, rules := confluent.ReadPrincipalRules(own, server)
	asks := strings.ToLower(confluent.ReadTLS(own)["ssl.client.auth"])
	if rules == "" || slices.Contains(own.List(name), "DEFAULT") || !kafka.Certificate && (asks == "" || asks == "none") {
		return ""
	}
	return name
}

// requireTokens makes a service's gate require the tokens of its own OAuth configs, if it has any.
func (e *entry) requireTokens(gate *web.Gate, prefix, method string) (*realm.Tokens, error) {
	tokens, err := realm.OpenTokens(confluent.ReadOAuth(e.settings.Below(prefix)), e.log)
	if tokens != nil && e.Methods().Anonymous {
		e.log.Warn(prefix + "oauthbearer.jwks.endpoint.url protects only that service's port: Kafka clients, the console " +
			"and the other HTTP ports need no token")
	}
	gate.Authenticator = tokens.Require(gate.Authenticator, method == "BASIC")
	return tokens, err
}

// checkConsoleDemands returns an error if the console's configs demand a login that its gate does not require.
func (e *entry) checkConsoleDemands() error {
	const issuer = "console.oidc.issuer.url"
	gate, err := e.consoleGate()
	if err != nil {
		return nil // the console is closed anyway, and says why
	}
	isOpen := gate.Methods().Anonymous
	if isOpen && !gate.Methods().Token && e.settings.String(issuer) != "" {
		return errors.New(issuer + " requires a login, but no Kafka listener authenticates its clients: add a listener " +
			"with OAUTHBEARER, or remove this config")
	}
	own := confluent.Settings(e.settings.Below("http."))
	if err := own.CheckDemands(demand.Console, demand.Authenticates.If(!isOpen), httpListeners(e.settings, "http.")); err != nil {
		return fmt.Errorf("http.%w", err)
	}
	return nil
}

// keepClosed logs why an embedded service does not start, and returns nil, so that the broker runs without
// it. Only an address that the user has set and that cannot be bound is returned, as for a Kafka listener.
func keepClosed(s *config.Static, service, listeners string, err error, log *slog.Logger) error {
	_, cannotBind := errors.AsType[*net.OpError](err)
	switch {
	case !cannotBind:
		log.Error("this broker has no "+service, "error", err.Error())
	case isDefault(s, listeners):
		log.Warn("this broker has no "+service, "error", err.Error())
	default:
		return fmt.Errorf("%s: %w", listeners, err)
	}
	return nil
}

// isDefault reports whether the user has not given a setting its value. A service that the user has
// not asked for must not keep the broker from starting.
func isDefault(s *config.Static, key string) bool {
	return container.IsDefault(s, key) || s.Origin(key) == ephemeral.Flag
}
