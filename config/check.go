package config

import (
	"cmp"
	"maps"
	"slices"
	"sort"
	"strconv"
	"strings"
)

// CheckTopic checks a single topic setting. The error is a *InvalidConfig.
func CheckTopic(name, value string) error {
	s := Lookup(TopicScope, name)
	if s == nil {
		return &InvalidConfig{"Unknown topic config name: " + name}
	}
	if wrong := s.Check(value); wrong != "" {
		return &InvalidConfig{wrong}
	}
	return nil
}

// CheckTopicSet checks all settings of a topic (l.Topic), also against each other and against the
// broker's settings. The error is a *InvalidConfig.
func (l *Layers) CheckTopicSet() error {
	for _, name := range sortedKeys(l.Topic) {
		if Lookup(TopicScope, name) == nil {
			return &InvalidConfig{"Unknown topic config name: " + name}
		}
	}
	for _, name := range sortedKeys(l.Topic) {
		if err := CheckTopic(name, l.Topic[name]); err != nil {
			return err
		}
	}
	value := func(name string) string {
		return Lookup(TopicScope, name).Canonical(l.topicText(Lookup(TopicScope, name)))
	}
	low, high := value("min.compaction.lag.ms"), value("max.compaction.lag.ms")
	if toInt64("", low) > toInt64("", high) {
		return &InvalidConfig{"conflict topic config setting min.compaction.lag.ms (" + low +
			") > max.compaction.lag.ms (" + high + ")"}
	}
	return l.checkTiered()
}

// CheckBrokerSet checks all dynamic settings of a broker (l.Broker), or all cluster-wide defaults
// (l.Cluster) if clusterDefault is true. The error is a *InvalidRequest: Kafka uses INVALID_REQUEST
// for bad values too (KAFKA-13609).
func (l *Layers) CheckBrokerSet(clusterDefault bool) error {
	if err := l.CheckBrokerValues(clusterDefault); err != nil {
		return err
	}
	if c := l.conflicts(); c != nil {
		return &InvalidRequest{c.kafka}
	}
	if wrong := l.checkLocalRetention(); wrong != "" {
		return &InvalidRequest{wrong}
	}
	return nil
}

// CheckBrokerValues checks each dynamic setting by itself. Nodes that do not know the broker's
// static settings can check no more than that.
func (l *Layers) CheckBrokerValues(clusterDefault bool) error {
	set := l.Broker
	if clusterDefault {
		set = l.Cluster
	}
	names := sortedKeys(set)
	if bad := joinMatching(names,
		func(n string) bool {
			s := Lookup(BrokerScope, n)
			return s != nil &&
				s.Update == ReadOnly && (clusterDefault || !l.canAlter(n))
		}); bad != "" {
		return &InvalidRequest{"Cannot update these configs dynamically: [" + bad + "]"}
	}
	if bad := joinMatching(names, perListenerOnly); bad != "" {
		return &InvalidRequest{"These security configs can be dynamically updated only " +
			"per-listener using the listener prefix: [" + bad + "]"}
	}
	for _, name := range names {
		if wrong := checkChange(name, set[name]); wrong != "" {
			return &InvalidRequest{wrong}
		}
	}
	if bad := joinMatching(names, perBrokerOnly); clusterDefault && bad != "" {
		return &InvalidRequest{"Cannot update these configs at default cluster level, broker " +
			"id must be specified: [" + bad + "]"}
	}
	if _, wrong := protocolMap(set["listener.security.protocol.map"]); wrong != "" {
		return &InvalidRequest{wrong}
	}
	return nil
}

// WithoutLegacyBroker returns the dynamic configs in set without those that are invalid, but
// unchanged from stored. Only an older Kafka accepted them, and they must not prevent other changes.
func WithoutLegacyBroker(set, stored map[string]string, clusterDefault bool) map[string]string {
	set = maps.Clone(set)
	maps.DeleteFunc(set, func(name, value string) bool {
		old, had := stored[name]
		alone := map[string]string{name: value}
		l := Layers{Broker: alone, Cluster: alone}
		return had && old == value && l.CheckBrokerValues(clusterDefault) != nil
	})
	return set
}

// checkChange checks the value of a single dynamic setting. It returns Kafka's error message, or
// "".
func checkChange(name, value string) string {
	s := lookupBase(name)
	if s == nil || name == "config.providers" { // Kafka removes it before it checks values
		return ""
	}
	// A broker that starts ignores duplicates.
	if items := SplitList(value); s.Type == List && len(isUnique(items)) < len(SplitList(value)) {
		return "Configuration '" + s.Name + "' values must not be duplicated."
	}
	if wrong := s.Check(value); wrong != "" {
		return wrong
	}
	if perListener(s.Name) && toInt64(s.Name, value) == 0 {
		return "Invalid " + s.Name + " 0" // no client could connect to undo the change
	}
	return ""
}

// checkLocalRetention checks that local retention does not exceed the total retention, and that the
// copy lag of tiered storage does not exceed local retention. Kafka checks this for every dynamic
// change of a broker, even without tiered storage.
func (l *Layers) checkLocalRetention() string {
	for _, unit := range [...]string{"ms", "bytes"} {
		local := "log.local.retention." + unit
		all := "log.retention." + unit
		lag := "log.remote.copy.lag." + unit
		limit := l.Int64("log.retention.bytes")
		if unit == "ms" {
			limit = l.retentionMs()
		}
		wrong := func(key, why string, than int64) string {
			return "Invalid value " + strconv.FormatInt(l.Int64(key),
				10) + " for configuration " + key + ": " + why + strconv.FormatInt(than, 10)
		}
		kept := l.Int64(local)
		switch {
		case kept == -2:
			kept = limit
		case limit < 0:
		case kept == -1:
			return wrong(local, "Value must not be -1 as "+all+" value is set as ", limit) + "."
		case kept > limit:
			return wrong(local, "Value must not be more than "+all+" property value: ", limit)
		}
		if kept >= 0 && l.Int64(lag) > kept {
			return wrong(lag, "Value must not exceed "+local+" (effective value: ", kept) + ")"
		}
	}
	return ""
}

// protocolMap parses listener.security.protocol.map. Names and protocols are in upper case. wrong
// is Kafka's error message, or "".
func protocolMap(value string) (protocols map[string]string, wrong string) {
	const key = "listener.security.protocol.map"
	pairs, wrong := parsePairs(key, value)
	protocols = make(map[string]string, len(pairs))
	for _, p := range pairs {
		if !containsFold(protocolNames[:], p[1]) {
			return nil, "Invalid security protocol `" + p[1] + "` defined in " + key
		}
		protocols[strings.ToUpper(p[0])] = strings.ToUpper(p[1])
	}
	return protocols, wrong
}

// checkProtocols checks that a changed listener.security.protocol.map still has all of the broker's
// listeners.
func (l *Layers) checkProtocols() string {
	value, changed := l.Broker["listener.security.protocol.map"]
	if !changed {
		return ""
	}
	protocols, _ := protocolMap(value)
	listeners := l.List("listeners")
	endpoints, _ := ParseEndpoints(strings.Join(listeners, ","))
	for _, e := range endpoints {
		if protocols[e.Name] == "" {
			return "Error creating broker listeners from '[" + strings.Join(listeners,
				", ") + "]': No security protocol defined for listener " + e.Name
		}
	}
	return ""
}

// threadPools are settings that can at most double or halve in one change.
var threadPools = [...]string{
	"background.threads", "num.io.threads", "num.network.threads",
	"num.recovery.threads.per.data.dir", "num.replica.fetchers",
	"remote.log.manager.copier.thread.pool.size", "remote.log.manager.expiration.thread.pool.size",
	"remote.log.manager.follower.thread.pool.size", "remote.log.reader.threads",
}

// CheckBrokerSteps checks the transition from the effective settings in before to those in l. As in
// Kafka, listeners cannot change, and thread counts can at most double or halve. Only the affected
// broker can check this, after CheckBrokerSet. The error is a *InvalidRequest.
func (l *Layers) CheckBrokerSteps(before *Layers) error {
	if !slices.Equal(l.List("listeners"), before.List("listeners")) {
		return &InvalidRequest{"Advertised listeners cannot be altered when using a Raft-based " +
			"metadata quorum."}
	}
	if wrong := cmp.Or(l.checkProtocols(), l.checkAdvertised(before)); wrong != "" {
		return &InvalidRequest{wrong}
	}
	if err := l.checkAlteredSecurity(before); err != nil {
		return &InvalidRequest{err.Error()}
	}
	for _, name := range threadPools {
		from := before.Int64(name)
		to := l.Int64(name)
		text := "Dynamic thread count update validation failed for " + name + "=" +
			strconv.FormatInt(to, 10) + ", value should "
		switch {
		case to > 2*from:
			return &InvalidRequest{text + "not be greater than double the current value " +
				strconv.FormatInt(from, 10)}
		case to < from/2:
			return &InvalidRequest{text + "be at least half the current value " +
				strconv.FormatInt(from, 10)}
		}
	}
	const cleaners = "log.cleaner.threads"
	from := before.Int64(cleaners)
	to := l.Int64(cleaners)
	switch {
	case to == from:
	case to < 1:
		return &InvalidRequest{"Log cleaner threads should be at least 1"}
	case to < from/2:
		return &InvalidRequest{"Log cleaner threads cannot be reduced to less than half the " +
			"current value " + strconv.FormatInt(from, 10)}
	case to > 2*from:
		return &InvalidRequest{"Log cleaner threads cannot be increased to more than double " +
			"the current value " + strconv.FormatInt(from, 10)}
	}
	return nil
}

// perListenerOnly reports whether a setting can change dynamically only with a listener's prefix.
// This applies to key and trust stores.
func perListenerOnly(name string) bool {
	return strings.HasPrefix(name, "ssl.key.password") ||
		strings.HasPrefix(name, "ssl.keystore.") || strings.HasPrefix(name, "ssl.truststore.")
}

func perBrokerOnly(name string) bool {
	if base, ok := listenerBase(name); ok {
		return base != "max.connections" && base != "max.connection.creation.rate" &&
			base != "num.network.threads"
	}
	s := Lookup(BrokerScope, name)
	return s != nil && s.Update == PerBroker
}

func joinMatching(names []string, keep func(string) bool) string {
	var kept []string
	for _, n := range names {
		if keep(n) {
			kept = append(kept, n)
		}
	}
	return strings.Join(kept, ", ")
}

func sortedKeys(m map[string]string) []string {
	keys := make([]string, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	sort.Strings(keys)
	return keys
}
