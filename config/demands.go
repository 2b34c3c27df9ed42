package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"weir/config/demand"
)

// demands are the configs of Kafka and Confluent Server that secure a listener, and that Weir cannot act on.
// The broker checks authorizer.class.name and sasl.server.callback.handler.class where it reads them.
var demands = []demand.Rule{
	{Of: demand.Broker, Key: "principal.builder.class", Demands: isCustomBuilder,
		UsedBy: demand.TLS | demand.Authenticates | demand.Authorizes, Problem: demand.ForeignClass("rename or reject users")},
	{Of: demand.Broker, Key: "ssl.engine.factory.class", Demands: demand.IsCustomClass, UsedBy: demand.TLS,
		Problem: demand.ForeignClass("decide which certificates and ciphers are accepted")},
	{Of: demand.Broker, Key: "ssl.trustmanager.algorithm", UsedBy: demand.Certificates,
		Demands: demand.Not(demand.OneOf("PKIX", "SunPKIX", "IbmPKIX", "X509", "X.509", "SunX509", "IbmX509")),
		Problem: "selects a Java provider to verify client certificates, but Weir has only the trust store: remove this " +
			"config, and set ssl.truststore.location"},
	{Of: demand.Broker, Key: "sasl.oauthbearer.jwt.validator.class", Demands: demand.IsCustomClass, UsedBy: demand.Tokens,
		Problem: demand.ForeignClass("reject more tokens than the built-in validator")},
	{Of: demand.Broker, Key: "enable.fips", Demands: demand.OneOf("true"),
		Problem: "requires FIPS encryption on all listeners, which Weir does not enforce: remove it, and use TLS " +
			"listeners with ssl.cipher.suites"},
}

// isCustomBuilder reports whether a principal builder can name users differently than Kafka's. Those of
// Strimzi and Confluent only add a token's groups, for authorizers that Weir rejects.
func isCustomBuilder(class string) bool {
	return demand.IsCustomClass(class) && class != "io.strimzi.kafka.oauth.server.OAuthKafkaPrincipalBuilder" &&
		class != "io.confluent.kafka.security.authenticator.OAuthKafkaPrincipalBuilder"
}

// checkDemands rejects configs that Weir would ignore although they secure one of the listeners.
func (l *Layers) checkDemands(listeners []Listener) error {
	for _, listener := range listeners {
		lookup := l.ForListener(listener.Name)
		get := func(key string) string {
			value, ok := lookup("oauthbearer." + key)
			if !ok || !strings.HasPrefix(key, ofOAuth) {
				value, _ = lookup(key)
			}
			return value
		}
		hasTLS := listener.Protocol == SSL || listener.Protocol == SASLSSL
		hasSASL := listener.Protocol == SASLPlaintext || listener.Protocol == SASLSSL
		asks := hasTLS && (!hasSASL || l.SetFor(listener.Name, "ssl.client.auth")) && get("ssl.client.auth") != "none"
		port := demand.TLS.If(hasTLS) | demand.Certificates.If(asks) | demand.Authenticates.If(hasSASL) |
			demand.Tokens.If(hasSASL && slices.Contains(SplitList(get("sasl.enabled.mechanisms")), "OAUTHBEARER")) |
			demand.Authorizes.If(l.String("authorizer.class.name") != "")
		if err := demand.Check(demand.Broker, port, get, demands...); err != nil {
			return fmt.Errorf("cannot secure listener %s: %w", listener.Name, err)
		}
	}
	return nil
}

// CheckStoredSecurity returns an error if a listener ignores dynamic configs that would secure it, which Kafka or
// an earlier release has accepted. The error says how to remove them, all at once, because checkAlteredSecurity
// would report the next one.
func (l *Layers) CheckStoredSecurity(broker int32) error {
	listeners, _ := l.Static.Listeners() // Resolve has checked them
	err := l.checkDemands(listeners)
	advise := func(entity string, set map[string]string) {
		keys := slices.DeleteFunc(slices.Sorted(maps.Keys(set)), func(key string) bool {
			return !slices.ContainsFunc(demands, func(r demand.Rule) bool { return strings.HasSuffix(key, r.Key) && r.Demands(set[key]) })
		})
		if err != nil && len(keys) > 0 {
			err = fmt.Errorf("%w: weir kafka-configs --bootstrap-server HOST:PORT --entity-type brokers %s --alter --delete-config %s",
				err, entity, strings.Join(keys, ","))
		}
	}
	advise(fmt.Sprint("--entity-name ", broker), l.Broker)
	advise("--entity-default", l.Cluster)
	return err
}

// checkAlteredSecurity rejects dynamic configs that would secure a listener, but have no effect. Those that
// are stored already must not prevent other changes.
func (l *Layers) checkAlteredSecurity(before *Layers) error {
	if l.Static == nil {
		return nil
	}
	listeners, _ := l.Static.Listeners() // Resolve has checked them
	const key = "listener.security.protocol.map"
	protocols, _ := protocolMap(l.Broker[key])
	for _, listener := range listeners {
		if to := protocols[listener.Name]; to != "" && to != listener.Protocol.String() && l.Broker[key] != before.Broker[key] {
			return errors.New("Security protocol cannot be updated for existing listener " + listener.Name)
		}
		rules := listenerPrefix(listener.Name) + "ssl.principal.mapping.rules"
		if to := l.Broker[rules]; to != "" && to != before.Broker[rules] {
			return errors.New("cannot update " + rules + " dynamically: set it in the broker's configuration, and restart")
		}
		one := []Listener{listener}
		if err := l.checkDemands(one); err != nil && err.Error() != fmt.Sprint(before.checkDemands(one)) {
			return err
		}
	}
	return nil
}

// isRESTSecurity reports whether a config secures the broker's REST proxy without having a row in
// restTable. The REST proxy checks it when it starts.
func isRESTSecurity(key string) bool {
	name, ok := strings.CutPrefix(key, "rest.")
	return ok && (strings.HasPrefix(name, "oauthbearer.") || demand.HasKey(demand.REST, name))
}
