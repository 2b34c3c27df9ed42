package web

import (
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"

	"weir/internal/text/weburl"
)

// guard refuses requests that a foreign web page makes through the browser of a user who can reach
// this server. Such a page can send requests, but their Origin is the page's own. It can also make
// its host name resolve to the address of this server, and then read the responses. In that case,
// Host contains a name that does not belong to this server. An IP address in Host is always safe.
func guard(c Config, next http.Handler) http.Handler {
	ours := map[string]bool{"localhost": true}
	machine, _ := os.Hostname() // without one, the other names remain
	for _, name := range slices.Concat(c.Hosts, c.Addresses, c.SecuredAddresses, []string{machine}) {
		if host := hostOf(name); host != "" && !isAddress(host) {
			ours[host] = true
		}
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host := hostOf(r.Host)
		mayBeRebound := c.ChecksBrowsers && strings.Contains(host, ".") && isFromBrowser(r) && !isInvited(r)
		if (!c.AnyHost || mayBeRebound) && !ours[host] && !isAddress(host) {
			message := "This server does not accept the host name " + host + ". "
			if c.HostsAre != "" {
				message += "Add it to " + c.HostsAre + ", or use the IP address."
			} else {
				message += "Use the IP address."
			}
			http.Error(w, message, http.StatusMisdirectedRequest)
			return
		}
		if origin := r.Header.Get("Origin"); origin != "" && !sameOrigin(origin, r, ours) {
			http.Error(w, "A web page from "+origin+" is not allowed to use this server.", http.StatusForbidden)
			return
		}
		w.Header().Set("X-Content-Type-Options", "nosniff")
		next.ServeHTTP(w, r)
	})
}

// isFromBrowser reports whether a request has a header that a web page cannot remove. Over plain HTTP, a GET
// has neither Origin nor Sec-Fetch-*, and a page in Firefox can replace the values of the others. Node.js's
// fetch has Accept-Language too, but also Sec-Fetch-Mode, which a browser sends only with Sec-Fetch-Site.
func isFromBrowser(r *http.Request) bool {
	has := func(name string) bool { return r.Header[name] != nil }
	return has("Origin") || has("Sec-Fetch-Site") || strings.Contains(r.UserAgent(), "Gecko") ||
		has("Accept-Language") && !has("Sec-Fetch-Mode")
}

// sameOrigin reports whether a page was loaded from this server. Its origin must have the host and
// port that the request is sent to, or a host name that belongs to this server, for pages behind a
// proxy.
func sameOrigin(origin string, r *http.Request, ours map[string]bool) bool {
	u, err := url.Parse(origin)
	if err != nil || u.Host == "" {
		return false // "null" among them
	}
	name := strings.ToLower(u.Hostname())
	// A proxy may replace Host. The browser knows better, and no foreign page can take these names.
	if r.Header.Get("Sec-Fetch-Site") == "same-origin" && (name == "localhost" || isAddress(name)) {
		return true
	}
	return strings.EqualFold(u.Host, r.Host) || ours[name] && name != "localhost"
}

// hostOf returns the host of a Host header in lower case, without port and brackets.
func hostOf(header string) string {
	if host, _, err := net.SplitHostPort(header); err == nil {
		header = host
	}
	return strings.ToLower(strings.TrimSuffix(strings.Trim(header, "[]"), "."))
}

func isAddress(host string) bool {
	_, err := netip.ParseAddr(host)
	return err == nil
}

// IsLoopback reports whether only this machine can reach a host.
func IsLoopback(host string) bool { return weburl.IsLoopback(host) }
