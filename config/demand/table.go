package demand

import (
	"slices"
	"strings"
)

const (
	services = Registry | REST

	needsLogin = "requires authentication, but anonymous callers would be admitted: in a broker, add a SASL listener; " +
		"in a standalone service, set authentication.method=BASIC; in both, the service's oauthbearer.jwks.endpoint.url works too"
	needsHTTPS = "requires client certificates, but there is no https address, so anonymous callers would be admitted: " +
		"use an https address, or remove this config"
	needsAuthorizer = "requires authorization, but no permissions would be checked: set " +
		"confluent.schema.registry.authorizer.class=org.apache.kafka.metadata.authorizer.StandardAuthorizer; in a " +
		"broker, also set authorizer.class.name"
	needsCaller = "requires that Kafka authorizes each caller, but callers would share one Kafka user: to pass on " +
		"their passwords or tokens, use SASL without client.sasl.jaas.config; in a broker, add a SASL listener"
	allEndpoints = "restricts the API, but Weir's REST proxy serves all endpoints: remove this config, and restrict " +
		"them in a reverse proxy"
	redpandaKafka = "is Redpanda's, and Weir cannot enforce it: remove it, and secure the listeners with the variables " +
		"of Kafka's images"
	redpandaHTTP = "is Redpanda's, and Weir cannot enforce it: remove it, and secure this port with an https address " +
		"or a SASL listener"
)

var (
	isOn     = Not(OneOf("false", "no", "off", "0", "null", "~"))
	isMethod = Not(OneOf("none", "null", "~"))
)

// table has the configs of Confluent's services and of Redpanda that demand security. Keys have no prefix
// of a listener or an embedded service. Redpanda's are paths in its file, without list indexes.
var table = slices.Concat([]Rule{
	// Confluent's schema registry and REST proxy.
	{Of: services, Key: "authentication.method", Demands: isMethod, MetBy: Authenticates, Problem: needsLogin},
	{Of: services, Key: "authentication.roles", Demands: anything, UsedBy: Login, MetBy: ChecksRoles,
		Problem: "admits only some users, but only the users of a standalone service's password file have roles: remove " +
			"this config, and restrict users with ACLs"},
	{Of: services | Console, Key: "ssl.client.authentication", Demands: OneOf("required"), MetBy: TLS | Authenticates,
		Problem: needsHTTPS},
	{Of: services | Console, Key: "ssl.client.auth", Demands: OneOf("true", "required"), MetBy: TLS | Authenticates,
		Problem: needsHTTPS},
	{Of: services, Key: "ssl.spire.enabled", Demands: OneOf("true"), UsedBy: TLS,
		Problem: "takes certificates and trust from SPIRE, which Weir does not support: remove it, and set " +
			"ssl.keystore.location and ssl.truststore.location"},
	{Of: Registry, Key: "confluent.schema.registry.authorizer.class", Demands: anything, MetBy: Authorizes,
		Problem: needsAuthorizer},
	{Of: REST, Key: "api.endpoints.allowlist", Demands: anything, Problem: allEndpoints},
	{Of: REST, Key: "api.endpoints.blocklist", Demands: anything, Problem: allEndpoints},

	// Redpanda.
	{Of: Broker, Key: "redpanda.enable_sasl", Demands: isOn, Problem: redpandaKafka},
	{Of: Broker, Key: "redpanda.kafka_enable_authorization", Demands: isOn, Problem: redpandaKafka},
	{Of: Broker, Key: "redpanda.kafka_api.authentication_method", Demands: isMethod, Problem: redpandaKafka},
	{Of: Broker, Key: "redpanda.kafka_api_tls.enabled", Demands: isOn, Problem: redpandaKafka},
	{Of: Registry, Key: "redpanda.schema_registry_enable_authorization", Demands: isOn, MetBy: Authorizes,
		Problem: redpandaHTTP},
	{Of: Registry, Key: "schema_registry.schema_registry_api.authentication_method", Demands: isMethod,
		MetBy: Authenticates, Problem: redpandaHTTP},
	{Of: Registry, Key: "schema_registry.schema_registry_api_tls.enabled", Demands: isOn, Problem: redpandaHTTP},
	{Of: REST, Key: "pandaproxy.pandaproxy_api.authentication_method", Demands: isMethod, MetBy: Authenticates,
		Problem: redpandaHTTP},
	{Of: REST, Key: "pandaproxy.pandaproxy_api_tls.enabled", Demands: isOn, Problem: redpandaHTTP},
},
	plugins(services, "rest.servlet.initializor.classes", Authenticates, needsLogin),
	plugins(REST, "servlet.initializor.classes", Authenticates, needsLogin), // a broker's prefix is rest. too
	plugins(Registry, "resource.extension.class", Authorizes, needsAuthorizer),
	plugins(Registry, "schema.registry.resource.extension.class", Authorizes, needsAuthorizer),
	plugins(Registry, "resource.extension.classes", Authorizes, needsAuthorizer),
	plugins(REST, "kafka.rest.resource.extension.class", ActsAsCaller, needsCaller),
	plugins(REST, "resource.extension.class", ActsAsCaller, needsCaller), // KAFKA_REST_RESOURCE_EXTENSION_CLASS
	plugins(REST, "resource.extension.classes", ActsAsCaller, needsCaller),
)

// plugins returns the rules for a list of Java classes. Confluent's security plugin demands a feature,
// and its other plugins nothing. What the classes of other authors do is unknown, and some restrict access.
func plugins(of Server, key string, metBy Features, problem string) []Rule {
	return []Rule{
		{Of: of, Key: key, Demands: IsSecurityPlugin, MetBy: metBy, Problem: problem},
		{Of: of, Key: key, Demands: Not(isConfluents), Problem: ForeignClass("restrict access")},
	}
}

// IsSecurityPlugin reports whether a Java class belongs to Confluent's security plugins.
func IsSecurityPlugin(class string) bool {
	return isConfluents(class) && strings.Contains(class, ".security.")
}

func isConfluents(class string) bool { return strings.HasPrefix(class, "io.confluent.") }
