package config

import (
	"cmp"
	"slices"
	"strings"
)

// applyLegacyAddresses translates host.name, port, advertised.host.name and advertised.port, which Kafka
// read up to 2.8. Kafka 3 ignores them, so they never replace a host in listeners or advertised.listeners.
func (s *Static) applyLegacyAddresses() (warnings []Warning) {
	if !s.isForZooKeeper() {
		return nil
	}
	translate := func(key string, to Endpoint, from ...string) {
		isOld := func(e entry) bool { return slices.Contains(from, e.key) }
		origin := s.set[slices.IndexFunc(s.set, isOld)].origin
		s.set = append(slices.DeleteFunc(s.set, isOld), entry{key: key, value: to.String(), origin: origin})
		slices.SortFunc(s.set, func(a, b entry) int { return strings.Compare(a.key, b.key) })
		warnings = append(warnings, Warning{Key: key, Text: "the obsolete " + strings.Join(from, " and ") +
			" (set by " + origin + ") are read as " + key + "=" + to.String() + ": set that instead"})
	}
	portOf := func(key string) int32 { // 0 if invalid: Kubernetes sets KAFKA_PORT to a URL
		n, _ := parseWhole(s.Other(key), Int)
		return int32(n)
	}
	// Without a host, the broker stays on loopback: it has no authentication.
	if host, port := s.Other("host.name"), cmp.Or(portOf("port"), 9092); !s.IsSet("listeners") && (host != "" || port != 9092) {
		if host = cmp.Or(host, "localhost"); isWildcard(host) {
			host = ""
		}
		translate("listeners", Endpoint{"PLAINTEXT", host, port}, "host.name", "port")
	} else if on, _ := ParseEndpoints(s.String("listeners")); len(on) != 1 || on[0].Name != "PLAINTEXT" ||
		on[0].Host != "" && !isWildcard(on[0].Host) {
		return nil
	}
	on, _ := ParseEndpoints(s.String("listeners"))
	host, port := s.Other("advertised.host.name"), portOf("advertised.port")
	if len(on) == 1 && !s.IsSet("advertised.listeners") && (host != "" || port != 0) {
		translate("advertised.listeners", Endpoint{"PLAINTEXT", cmp.Or(host, on[0].Host), cmp.Or(port, on[0].Port)},
			"advertised.host.name", "advertised.port")
	}
	return warnings
}
