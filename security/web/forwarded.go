package web

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// Proxies are the reverse proxies whose X-Forwarded-For and X-Forwarded-Proto count.
type Proxies []netip.Prefix

// ParseProxies parses IP addresses and CIDR ranges.
func ParseProxies(items []string) (Proxies, error) {
	var all Proxies
	for _, item := range items {
		prefix, err := netip.ParsePrefix(item)
		if err != nil {
			ip, err := netip.ParseAddr(item)
			if err != nil {
				return nil, fmt.Errorf("%q is neither an IP address nor a range such as 10.0.0.0/24", item)
			}
			prefix = netip.PrefixFrom(ip.Unmap(), ip.Unmap().BitLen())
		}
		all = append(all, prefix)
	}
	return all, nil
}

func (p Proxies) has(ip netip.Addr) bool {
	return slices.ContainsFunc(p, func(prefix netip.Prefix) bool { return prefix.Contains(ip) })
}

type forwardedKey struct{}

// IsForwarded reports whether a request comes from a configured reverse proxy.
func IsForwarded(r *http.Request) bool { return r.Context().Value(forwardedKey{}) != nil }

// IsSecure reports whether the client uses HTTPS, to this server or to its reverse proxy.
func IsSecure(r *http.Request) bool {
	if scheme, _, _ := strings.Cut(r.Header.Get("X-Forwarded-Proto"), ","); scheme != "" && IsForwarded(r) {
		return strings.EqualFold(strings.TrimSpace(scheme), "https")
	}
	return r.TLS != nil
}

// resolve replaces a proxy's address in RemoteAddr with its client's. Each proxy appends its peer to
// X-Forwarded-For, so the last entry that is no proxy is the client, who may have invented the
// entries before it.
func (p Proxies) resolve(next http.Handler) http.Handler {
	if len(p) == 0 {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ip := parseHop(r.RemoteAddr)
		if !p.has(ip) {
			next.ServeHTTP(w, r)
			return
		}
		hops := strings.FieldsFunc(strings.Join(r.Header.Values("X-Forwarded-For"), ","), func(c rune) bool { return c == ',' })
		for i := len(hops) - 1; i >= 0 && p.has(ip); i-- {
			ip = parseHop(strings.TrimSpace(hops[i]))
		}
		if !ip.IsValid() {
			http.Error(w, "The reverse proxy has put something other than an IP address into X-Forwarded-For.",
				http.StatusBadRequest)
			return
		}
		r = r.WithContext(context.WithValue(r.Context(), forwardedKey{}, true))
		r.RemoteAddr = netip.AddrPortFrom(ip, 0).String()
		if IsSecure(r) { // for links in responses
			r.URL = new(*r.URL)
			r.URL.Scheme = "https"
		}
		next.ServeHTTP(w, r)
	})
}

// parseHop parses an IP address with or without a port. The result is invalid for anything else.
func parseHop(text string) netip.Addr {
	ip, _ := netip.ParseAddr(strings.Trim(text, "[]"))
	if withPort, err := netip.ParseAddrPort(text); err == nil {
		ip = withPort.Addr()
	}
	return ip.Unmap().WithZone("")
}
