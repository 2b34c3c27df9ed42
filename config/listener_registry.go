package config

import "strings"

// resolveRegistryListeners replaces the names that Confluent's registry allows for its listeners by their
// protocols. If that would be a guess, or drop a listener's own security configs, the broker runs without
// the registry.
func (s *Static) resolveRegistryListeners() []Warning {
	const mapKey = registryPrefix + "listener.protocol.map"
	e := s.find(registryPrefix + "listeners")
	if e == nil {
		return nil
	}
	protocols := map[string]string{}
	pairs, _ := parsePairs(mapKey, strings.ToLower(s.Other(mapKey)))
	for _, p := range pairs {
		protocols[p[0]] = p[1]
	}
	isHTTP := func(name string) bool { return name == "http" || name == "https" }
	items := SplitList(e.value)
	for i, item := range items {
		name, address, ok := strings.Cut(item, "://")
		if name = strings.ToLower(name); !ok || isHTTP(name) {
			continue
		}
		own := registryPrefix + listenerPrefix(name)
		var problem string
		switch {
		case !isHTTP(protocols[name]):
			problem = "has no protocol: write http:// or https://, or add it to " + mapKey
		case len(s.Below(own)) > 0:
			problem = "has configs of its own, which Weir does not support: replace the prefix " + own + " by " + registryPrefix
		default:
			items[i] = protocols[name] + "://" + address
			e.value = strings.Join(items, ",")
			continue
		}
		e.value = ""
		return []Warning{{Key: e.key, Text: "this broker has no schema registry, because " + name + " in " + e.key + " " + problem}}
	}
	return nil
}
