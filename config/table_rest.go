package config

// restTable has the settings of the REST proxy in a broker's process, sorted by name. Behind
// "rest.", the names are those of Confluent's REST proxy.
var restTable = []Setting{
	{Name: "rest.access.control.allow.methods", Type: List, Honoured: true, Weir: true,
		Doc: "The CORS methods that the REST proxy allows. Default: GET, POST and HEAD."},
	{Name: "rest.access.control.allow.origin", Type: List, Honoured: true, Weir: true,
		Doc: "The CORS origins that the REST proxy allows, such as https://app:3000, or * for all."},
	{Name: "rest.advertised.listeners", Type: List, Honoured: true, Weir: true,
		Rule: &registryURLs,
		Doc: "The address of the REST proxy in its responses, such as http://proxy:8082. Default: " +
			"the address to which the client has sent its request."},
	{Name: "rest.api.v2.enable", Type: Boolean, Default: "true", Honoured: true, Weir: true,
		Doc: "Serve version 2 of the REST proxy's API."},
	{Name: "rest.api.v3.enable", Type: Boolean, Default: "true", Honoured: true, Weir: true,
		Doc: "Serve version 3 of the REST proxy's API."},
	{Name: "rest.authentication.method", Type: String, Null: true, Honoured: true, Weir: true,
		Rule: &Rule{Words: []string{"BASIC", "BEARER", "NONE"}, Fold: true},
		Doc: "With NONE, the REST proxy admits everybody as User:ANONYMOUS. Otherwise its callers " +
			"authenticate like Kafka clients. BEARER needs rest.oauthbearer.jwks.endpoint.url."},
	{Name: "rest.consumer.instance.timeout.ms", Type: Int, Default: "300000", Honoured: true,
		Weir: true, Rule: &atLeast1,
		Doc: "How long the REST proxy keeps a consumer instance that gets no request."},
	{Name: "rest.consumer.request.max.bytes", Type: Long, Default: "67108864", Honoured: true,
		Weir: true, Rule: &atLeast1,
		Doc: "Maximum bytes of keys and values in one response of the REST proxy."},
	{Name: "rest.consumer.request.timeout.ms", Type: Int, Default: "1000", Honoured: true,
		Weir: true, Rule: &atLeast1,
		Doc: "How long the REST proxy waits for records before it responds to a consumer."},
	{Name: "rest.fetch.min.bytes", Type: Int, Default: "-1", Honoured: true, Weir: true,
		Rule: &Rule{Min: -1, Max: 10_000_000},
		Doc: "The REST proxy responds to a consumer as soon as it has more bytes than this. With -1, " +
			"it always waits for the timeout."},
	{Name: "rest.host.name", Type: String, Null: true, Honoured: true, Weir: true,
		Doc: "The host of the REST proxy in its responses, if rest.advertised.listeners is not set."},
	{Name: "rest.id", Type: String, Null: true, Honoured: true, Weir: true,
		Doc: "A part of the names that the REST proxy gives consumer instances. It tells several " +
			"proxies apart."},
	{Name: "rest.ignore.encrypt.rules", Type: Boolean, Default: "false", Honoured: true, Weir: true,
		Doc: "Let the REST proxy write fields in plaintext although their schema has an ENCRYPT rule."},
	{Name: "rest.listeners", Type: List, Honoured: true, Weir: true, Rule: &httpListeners,
		Doc: "Addresses, each as HTTP://host:port, HTTPS://host:port or host:port, at which this broker serves a " +
			"REST proxy. Its own ssl.* configs have the prefix rest."},
	{Name: "rest.schema.registry.url", Type: List, Honoured: true, Weir: true,
		Rule: &registryURLs,
		Doc: "The address of the schema registry that the REST proxy uses. Default: " +
			"schema.registry.url, or else the schema registry of this broker."},
}
