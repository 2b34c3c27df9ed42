package config

import (
	"cmp"
	"slices"
	"strings"
)

// applyLegacyAddresses translates advertised.host.name and advertised.port, which Kafka read up to 2.8.
// Kafka 3 ignores them, so they apply only where the broker would not start: to a single listener on
// 0.0.0.0 without an advertised address.
func (s *Static) applyLegacyAddresses() []Warning {
	const hostKey, portKey = "advertised.host.name", "advertised.port"
	on, _ := ParseEndpoints(s.String("listeners"))
	if !s.isForZooKeeper() || s.Other(hostKey) == "" || s.IsSet(advertisedListeners) ||
		len(on) != 1 || on[0].Name != "PLAINTEXT" || !isWildcard(on[0].Host) {
		return nil
	}
	port, _ := parseWhole(s.Other(portKey), Int)
	to := entry{key: advertisedListeners, origin: s.find(hostKey).origin,
		value: Endpoint{"PLAINTEXT", s.Other(hostKey), cmp.Or(int32(port), on[0].Port)}.String()}
	s.set = append(slices.DeleteFunc(s.set, func(e entry) bool { return e.key == hostKey || e.key == portKey }), to)
	slices.SortFunc(s.set, func(a, b entry) int { return strings.Compare(a.key, b.key) })
	return []Warning{{Key: to.key, Text: "the obsolete " + hostKey + " and " + portKey + " (set by " + to.origin +
		") are read as " + to.key + "=" + to.value + ": set that instead"}}
}
