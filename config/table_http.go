package config

import (
	"slices"
	"strings"

	"weir/internal/text/weburl"
)

// httpTable has the settings of the HTTP listener, sorted by name. Kafka has none.
var httpTable = []Setting{
	{Name: "console.read.only", Type: Boolean, Default: "false", Honoured: true, Weir: true,
		Doc: "Make the web console reject all changes, regardless of its users' permissions."},
	{Name: "control.enable", Type: Boolean, Default: "false", Honoured: true, Weir: true,
		Doc: "For tests: serve the control API on the HTTP listener, at a secret address that the " +
			"broker prints. It can read and write everything, inject faults and stop the broker."},
	{Name: "http.authentication.listener.names", Type: List, Honoured: true, Weir: true,
		Doc: "The Kafka listeners whose authentication applies to all HTTP ports. A caller must " +
			"satisfy one of them. Default: the strictest client listeners."},
	{Name: "http.hosts", Type: List, Honoured: true, Weir: true, Rule: &hostNames,
		Doc: "Additional host names of all HTTP ports. IP addresses, localhost, the machine's " +
			"name and the hosts of listeners are always allowed."},
	{Name: "http.listeners", Type: List, Default: "HTTP://127.0.0.1:8092", Honoured: true,
		Weir: true, Rule: &httpListeners,
		Doc: "Addresses of the web console, /metrics, /healthz and /readyz, as HTTP://host:port, " +
			"HTTPS://host:port or host:port. If the default port is taken, Weir uses a free one. Empty disables the " +
			"listener. HTTPS uses the Kafka listener's stores, or else ssl.* configs with the prefix http."},
	{Name: "http.metrics.authentication.enable", Type: Boolean, Default: "false", Honoured: true, Weir: true,
		Doc: "Require authentication and Describe on the cluster for /metrics. If no listener authenticates and there is " +
			"no authorizer, /metrics is closed."},
	{Name: "http.pprof.enable", Type: Boolean, Default: "false", Honoured: true, Weir: true,
		Doc: "Serve the profiles of the Go runtime at /debug/pprof/ on the HTTP listener."},
	{Name: "http.trusted.proxies", Type: List, Honoured: true, Weir: true,
		Doc: "IP addresses or CIDR ranges of the reverse proxies whose X-Forwarded-For and " +
			"X-Forwarded-Proto all HTTP ports accept."},
	{Name: "reset.enable", Type: Boolean, Default: "false", Honoured: true, Weir: true,
		Doc: "For tests: let POST /reset on the HTTP listener remove everything that clients " +
			"have created, and restore the fixtures that the broker read at its start."},
	{Name: "schema.registry.basic.auth.user.info", Type: Password, Null: true, Honoured: true,
		Weir: true,
		Doc:  "The web console's credentials for the schema registry, as user:password."},
	{Name: "schema.registry.host.name", Type: String, Null: true, Honoured: true, Weir: true,
		Doc: "The host at which other schema registries reach the one of this broker. Default: " +
			"the host name of the machine."},
	{Name: "schema.registry.listeners", Type: List, Honoured: true, Weir: true,
		Rule: &registryListeners,
		Doc: "Addresses, such as http://0.0.0.0:8081 or https://0.0.0.0:8081, at which this broker " +
			"serves a schema registry. Other configs of Confluent's registry can have the prefix " +
			"schema.registry. too."},
	{Name: "schema.registry.url", Type: List, Honoured: true, Weir: true, Rule: &registryURLs,
		Doc: "The schema registry with which the web console decodes records, such as " +
			"http://registry:8081. Several URLs are tried in turn."},
	{Name: "test.timing", Type: String, Default: "kafka", Honoured: true, Weir: true,
		Rule: &Rule{Words: []string{"kafka", "quick"}},
		Doc: "For tests: with quick, an idle consumer's Fetch ends early, and consumer, share and streams " +
			"groups have short intervals unless you set them. Test brokers set quick; on them, kafka also " +
			"removes their other conveniences."},
}

var (
	hostNames = Rule{
		Custom:       checkHostNames,
		CustomAllows: "a list of host names, separated by commas",
	}
	registryURLs = Rule{
		Custom: checkRegistryURLs,
		CustomAllows: "a URL such as http://registry:8081, without a user, or several " +
			"separated by commas",
	}
	registryListeners = Rule{
		Custom:       checkRegistryListeners,
		CustomAllows: "a list of http://host:port or https://host:port, separated by commas",
	}
	httpListeners = Rule{
		Custom:       checkHTTPListeners,
		CustomAllows: "a list of HTTP://host:port or HTTPS://host:port, separated by commas",
	}
)

func checkHostNames(name, value string) string {
	for _, item := range SplitList(value) {
		if item == "" || strings.ContainsAny(item, "/:@* \t") {
			return "Invalid value " + item + " for configuration " + name +
				": Expected a host name without a port"
		}
	}
	return ""
}

func checkHTTPListeners(name, value string) string {
	for _, item := range SplitList(value) {
		if _, _, ok := httpAddress(item); !ok {
			return "Invalid value " + item + " for configuration " + name +
				": Expected HTTP://host:port or HTTPS://host:port"
		}
	}
	return ""
}

func checkRegistryListeners(name, value string) string {
	for _, item := range SplitList(value) {
		if _, _, ok := httpAddress(item); !ok {
			return "Invalid value " + item + " for configuration " + name +
				": Expected http://host:port or https://host:port"
		}
	}
	return ""
}

// checkRegistryURLs refuses a user in the address, because that is shown in messages.
func checkRegistryURLs(name, value string) string {
	for _, item := range SplitList(value) {
		rest, ok := strings.CutPrefix(item, "http://")
		if !ok {
			rest, ok = strings.CutPrefix(item, "https://")
		}
		if _, err := weburl.Parse(item); err != nil || !ok || strings.ContainsAny(rest, "@?# \t") {
			return "Invalid value for configuration " + name + ": Expected a URL " +
				"such as http://registry:8081, without a user"
		}
	}
	return ""
}

// httpAddress returns the host:port of an item of http.listeners. Without a host, it stands for all
// interfaces, as in listeners.
func httpAddress(item string) (address string, isSecured, ok bool) {
	if scheme, rest, _ := strings.Cut(item, "://"); strings.EqualFold(scheme, "http") || strings.EqualFold(scheme, "https") {
		item, isSecured = rest, strings.EqualFold(scheme, "https")
	}
	_, _, ok = splitHostPort(item)
	return item, isSecured, ok
}

// HTTPAddresses returns the addresses without TLS, host:port, of a config such as http.listeners.
func (s *Static) HTTPAddresses(setting string) []string { return s.httpAddresses(setting, false) }

// HTTPSAddresses returns the addresses with TLS.
func (s *Static) HTTPSAddresses(setting string) []string { return s.httpAddresses(setting, true) }

func (s *Static) httpAddresses(setting string, secured bool) []string {
	var out []string
	for _, item := range s.List(setting) {
		if address, isSecured, _ := httpAddress(item); isSecured == secured {
			out = append(out, address)
		}
	}
	return out
}

// isHTTPSConfig reports whether a key is a TLS config with the prefix of an HTTP port, which checks the
// value when it opens.
func isHTTPSConfig(key string) bool {
	port, name, _ := strings.Cut(key, ".")
	return (port == "http" || port == "rest") && strings.HasPrefix(name, "ssl.") &&
		(name == "ssl.client.authentication" || Lookup(BrokerScope, name) != nil)
}

func (s *Static) hasHTTPS() bool {
	return slices.ContainsFunc([]string{"http.listeners", "rest.listeners", "schema.registry.listeners"},
		func(name string) bool { return len(s.HTTPSAddresses(name)) > 0 })
}
