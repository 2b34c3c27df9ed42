package schemas

import (
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"weir/protocol"
)

// Report returns what the broker of this process tells its clients about the registry.
func (s *Server) Report() protocol.RegistryReport {
	r := protocol.RegistryReport{Instance: s.instance, NeedsLogin: s.Gate != nil && !s.Gate.Methods().Anonymous}
	if s.Settings.Client["bootstrap.servers"] == "" {
		r.Topic = s.Settings.Topic
	}
	urls := s.URLs()
	if s.Settings.HostName != "" || s.Settings.Port != 0 { // as for a mapped port
		urls = append(slices.Clone(urls), s.AdvertisedURL())
	}
	for i, text := range urls {
		u, err := url.Parse(text)
		if err != nil {
			continue
		}
		l := protocol.RegistryListener{Host: u.Hostname(), TLS: u.Scheme == "https"}
		l.Port, _ = strconv.Atoi(u.Port())
		if i < len(s.URLs()) && l.Host == "localhost" { // the URL of any other listener has an IP address
			l.Host = ""
		}
		r.Listeners = append(r.Listeners, l)
	}
	return r
}

// serveInstance responds to a client that verifies a Report, and reports whether this is such a request.
func (s *Server) serveInstance(w http.ResponseWriter, r *http.Request) bool {
	if r.Method != http.MethodGet || r.URL.Path != protocol.RegistryInstancePath || s.Report().NeedsLogin {
		return false
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(s.instance) // fails only if the client has gone
	return true
}
