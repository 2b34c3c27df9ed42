package weburl

import (
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
)

// loopbackHosts are the patterns that Java adds to http.nonProxyHosts, unless that is set and empty.
const loopbackHosts = "localhost|127.*|[::1]|0.0.0.0|[::0]"

// FindProxy returns the HTTP proxy for a request, or nil. Kafka's JVM takes it from its options
// http.proxyHost and https.proxyHost, which KAFKA_OPTS has. Without them, the environment counts,
// as for other programs: HTTP_PROXY, HTTPS_PROXY and NO_PROXY.
func FindProxy(r *http.Request) (*url.URL, error) {
	options := strings.Fields(os.Getenv("KAFKA_OPTS"))
	host, _ := findOption(options, r.URL.Scheme+".proxyHost")
	if host == "" {
		return http.ProxyFromEnvironment(r)
	}
	// Java uses the same list for both schemes.
	direct, isSet := findOption(options, "http.nonProxyHosts")
	if (direct != "" || !isSet) && matchesHost(direct+"|"+loopbackHosts, r.URL.Hostname()) {
		return nil, nil
	}
	port, _ := findOption(options, r.URL.Scheme+".proxyPort")
	if port == "" {
		port = map[string]string{"http": "80", "https": "443"}[r.URL.Scheme]
	}
	return &url.URL{Scheme: "http", Host: net.JoinHostPort(host, port)}, nil
}

// matchesHost reports whether a host is in a list with the syntax of http.nonProxyHosts: * is a
// wildcard only at the start and the end of a pattern, and IPv6 addresses are in brackets.
func matchesHost(patterns, host string) bool {
	host = strings.ToLower(host)
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	return slices.ContainsFunc(strings.Split(strings.ToLower(patterns), "|"), func(pattern string) bool {
		pattern, anyStart := strings.CutPrefix(pattern, "*")
		pattern, anyEnd := strings.CutSuffix(pattern, "*")
		switch {
		case anyStart && anyEnd:
			return strings.Contains(host, pattern)
		case anyStart:
			return strings.HasSuffix(host, pattern)
		case anyEnd:
			return strings.HasPrefix(host, pattern)
		}
		return host == pattern
	})
}

// findOption returns the value of an option of a JVM such as -Dhttp.proxyHost=proxy. The last one
// counts.
func findOption(options []string, name string) (value string, isSet bool) {
	for _, option := range options {
		if key, text, _ := strings.Cut(strings.Trim(option, `"'`), "="); key == "-D"+name {
			value, isSet = text, true
		}
	}
	return value, isSet
}
