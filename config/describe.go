package config

import (
	"slices"
	"sort"
	"strings"
)

// sameSetting lists names of the same broker setting, strongest first, as in Kafka's
// DynamicBrokerConfig.brokerConfigSynonyms.
var sameSetting = [...][]string{
	{"log.roll.ms", "log.roll.hours"},
	{"log.roll.jitter.ms", "log.roll.jitter.hours"},
	{"log.retention.ms", "log.retention.minutes", "log.retention.hours"},
}

// brokerSynonyms returns the keys that can supply the value of a broker setting, strongest first.
func brokerSynonyms(name string) []string {
	for _, group := range sameSetting {
		if containsFold(group, name) {
			return group
		}
	}
	if name == "log.flush.interval.ms" {
		return []string{name, "log.flush.scheduler.interval.ms"}
	}
	base, ok := listenerBase(name)
	if !ok {
		return []string{name}
	}
	for _, m := range mechanismSettings {
		if strings.HasSuffix(base, m) {
			return []string{name, m}
		}
	}
	return []string{name, base}
}

// valueSources returns where the value of a broker setting can come from, strongest first. As in
// Kafka, the order is by layer and within a layer by synonym, and the list begins with the first
// entry for name itself.
func (l *Layers) valueSources(name string, sensitive bool) []DescribedSynonym {
	var found []DescribedSynonym
	keys := brokerSynonyms(name)
	add := func(key, value string, ok bool, source ValueSource) {
		if !ok || len(found) == 0 && key != name {
			return
		}
		d := DescribedSynonym{Name: key, Value: value, Source: source}
		if sensitive {
			d.Value, d.Null = "", true
		}
		found = append(found, d)
	}
	for _, key := range keys {
		v, ok := l.Broker[key]
		add(key, v, ok, FromBroker)
	}
	for _, key := range keys {
		v, ok := l.Cluster[key]
		add(key, v, ok, FromClusterDefault)
	}
	for _, key := range keys {
		if e := l.Static.find(key); e != nil {
			add(key, e.value, true, FromStatic)
		}
	}
	for _, key := range keys {
		if s := Lookup(BrokerScope, key); s != nil {
			add(key, s.Default, !s.Null, FromDefault)
		}
	}
	return found
}

// DescribeTopic describes a topic's settings, sorted by name. Empty names means all settings. As in
// Kafka, unknown names are skipped.
func (l *Layers) DescribeTopic(names []string, synonyms, docs bool) []Described {
	var all []Described
	for _, s := range Settings(TopicScope) {
		own, ok := l.Topic[s.Name]
		if s.Internal && !ok || !isWanted(names, s.Name) {
			continue
		}
		d := Described{
			Name:     s.Name,
			Value:    s.Canonical(l.topicText(s)),
			Type:     s.Type,
			ReadOnly: s.Fixed,
		}
		var places []DescribedSynonym
		if ok {
			places = append(places, DescribedSynonym{
				Name:   s.Name,
				Value:  s.Canonical(own),
				Source: s.topicSource(),
			})
		}
		if len(s.Synonyms) > 0 {
			places = append(places, l.valueSources(s.Synonyms[0].Name, false)...)
		}
		all = append(all, d.finish(places, s, synonyms, docs))
	}
	return all
}

// topicSource returns the source of a setting that a topic has itself. Tools copy the settings of a
// topic that have the source FromTopic to other topics and clusters. So a setting that only the
// broker can set has another source.
func (s *Setting) topicSource() ValueSource {
	if s.Fixed {
		return FromStatic
	}
	return FromTopic
}

// DescribeNewTopic describes all settings as the response to CreateTopics does. In that response,
// any synonym determines the source: log.retention.hours in the file makes retention.ms a static
// value, while DescribeTopic reports the default of log.retention.ms. The topic's own values are
// not normalized.
func (l *Layers) DescribeNewTopic() []Described {
	all := l.DescribeTopic(nil, false, false)
	for i := range all {
		d := &all[i]
		if sent, ok := l.Topic[d.Name]; ok {
			d.Value = sent
		} else if d.Source == FromDefault {
			d.Source = l.sourceOf(Lookup(TopicScope, d.Name))
			d.IsDefault = d.Source == FromDefault
		}
	}
	return all
}

// sourceOf returns the strongest layer that sets one of the synonyms of s.
func (l *Layers) sourceOf(s *Setting) ValueSource {
	for _, layer := range []struct {
		has    func(key string) bool
		source ValueSource
	}{
		{func(key string) bool { _, ok := l.Broker[key]; return ok }, FromBroker},
		{func(key string) bool { _, ok := l.Cluster[key]; return ok }, FromClusterDefault},
		{func(key string) bool { return l.Static.find(key) != nil }, FromStatic},
	} {
		for _, synonym := range s.Synonyms {
			if layer.has(synonym.Name) {
				return layer.source
			}
		}
	}
	return FromDefault
}

// DescribeBroker describes the settings of this broker, sorted by name. Empty names means all
// settings that Kafka has. A setting of Weir's own appears if names has it and it is set. As in
// Kafka, unknown keys that are set appear as sensitive values of unknown type.
func (l *Layers) DescribeBroker(names []string, synonyms, docs bool) []Described {
	var all []Described
	for _, s := range Settings(BrokerScope) {
		if s.Weir && len(names) == 0 || !isWanted(names, s.Name) ||
			(s.Weir || s.Internal) && !l.IsSet(s.Name) {
			continue
		}
		described := Described{
			Name:      s.Name,
			ReadOnly:  s.Update == ReadOnly,
			Sensitive: s.Sensitive(),
			Type:      s.Type,
		}
		v, ok := l.shownText(s.Name)
		if ok && !described.Sensitive {
			described.Value = s.Canonical(v)
		}
		described.Null = !ok || described.Sensitive
		all = append(all, described.finish(l.valueSources(s.Name, described.Sensitive), s, synonyms, docs))
	}
	for _, name := range l.unknownKeys() {
		if isWanted(names, name) {
			all = append(all, l.describePrefixed(name, synonyms))
		}
	}
	sort.Slice(all, func(i, j int) bool { return all[i].Name < all[j].Name })
	return all
}

// shownText returns the value that Kafka shows for a broker setting. A dynamic value hides static
// values that are set by another name: after log.retention.ms was changed for the cluster,
// log.retention.hours shows its default. The effective value does not change.
func (l *Layers) shownText(name string) (string, bool) {
	dynamic := func(key string) bool {
		_, broker := l.Broker[key]
		_, cluster := l.Cluster[key]
		return broker || cluster
	}
	if dynamic(name) {
		return l.brokerText(name)
	}
	if name == "log.flush.scheduler.interval.ms" && dynamic("log.flush.interval.ms") {
		return known(name).Default, true
	}
	for _, group := range sameSetting {
		for _, key := range group {
			if slices.Contains(group, name) && dynamic(key) {
				s := known(name)
				return s.Default, !s.Null
			}
		}
	}
	return l.brokerText(name)
}

// DescribeClusterDefault describes the dynamic cluster-wide defaults (broker resource ""), sorted
// by name.
func (l *Layers) DescribeClusterDefault(names []string, synonyms, docs bool) []Described {
	var all []Described
	for name, value := range l.Cluster {
		if !isWanted(names, name) {
			continue
		}
		s := Lookup(BrokerScope, name)
		d := Described{Name: name, ReadOnly: s == nil || s.Update == ReadOnly}
		if s == nil {
			s = &Setting{Name: name, Type: prefixedType(name)}
		}
		d.Type, d.Sensitive = s.Type, s.Type == Password || s.Type == Unknown
		d.Value = value
		d.Null = d.Sensitive
		if d.Sensitive {
			d.Value = ""
		}
		only := []DescribedSynonym{{Name: name, Value: d.Value, Null: d.Sensitive,
			Source: FromClusterDefault}}
		all = append(all, d.finish(only, s, synonyms, docs))
	}
	sort.Slice(all, func(i, j int) bool { return all[i].Name < all[j].Name })
	return all
}

// DescribeGroup describes a group's settings, sorted by name. Empty names means all settings.
// Internal settings are only described if the group, or the broker for all groups, has a value.
func (l *Layers) DescribeGroup(names []string, synonyms, docs bool) []Described {
	var all []Described
	for _, s := range Settings(GroupScope) {
		own, ok := l.Group[s.Name]
		set := ok || len(s.Synonyms) > 0 && l.IsSet(s.Synonyms[0].Name)
		if s.Internal && !set || !isWanted(names, s.Name) {
			continue
		}
		value := l.inherited(s)
		if ok {
			value = own
		}
		d := Described{Name: s.Name, Value: s.Canonical(value), Type: s.Type}
		var places []DescribedSynonym
		if ok {
			places = append(places, DescribedSynonym{
				Name:   s.Name,
				Value:  d.Value,
				Source: FromGroup,
			})
		}
		if len(s.Synonyms) > 0 {
			places = append(places, l.valueSources(s.Synonyms[0].Name, false)...)
		} else {
			places = append(places, DescribedSynonym{
				Name:   s.Name,
				Value:  s.Default,
				Source: FromDefault,
			})
		}
		all = append(all, d.finish(places, s, synonyms, docs))
	}
	return all
}

// finish adds the source, and the synonyms and the documentation if they were requested.
func (d Described) finish(places []DescribedSynonym, s *Setting, synonyms, docs bool) Described {
	d.Source = FromDefault
	if len(places) > 0 {
		d.Source = places[0].Source
	}
	d.IsDefault = d.Source == FromDefault
	// The whole value is withheld, because a tool could write a redacted one back.
	if hasURLPassword(d.Name, d.Value) {
		d.Value, d.Null, d.Sensitive = "", true, true
	}
	for i, p := range places {
		if hasURLPassword(p.Name, p.Value) {
			places[i].Value, places[i].Null = "", true
		}
	}
	if synonyms {
		d.Synonyms = places
	}
	if docs {
		d.Doc = s.Doc
	}
	return d
}

// IsSet reports whether a broker config has a static or dynamic value, and not only its default.
func (l *Layers) IsSet(name string) bool {
	_, broker := l.Broker[name]
	_, cluster := l.Cluster[name]
	return broker || cluster || l.Static.IsSet(name)
}

// unknownKeys returns the keys that are set for this broker and are not in the table, such as keys
// with a listener's prefix.
func (l *Layers) unknownKeys() []string {
	var keys []string
	add := func(key string) {
		if Lookup(BrokerScope, key) == nil && !containsFold(keys, key) {
			keys = append(keys, key)
		}
	}
	if l.Static != nil {
		for _, e := range l.Static.set {
			add(e.key)
		}
	}
	for key := range l.Cluster {
		add(key)
	}
	for key := range l.Broker {
		add(key)
	}
	return keys
}

// describePrefixed describes a key that is not in the table: one with a listener's prefix, or an
// unknown one.
func (l *Layers) describePrefixed(name string, synonyms bool) Described {
	d := Described{Name: name, ReadOnly: true, Type: prefixedType(name)}
	d.Sensitive = d.Type == Password || d.Type == Unknown
	d.Null = d.Sensitive
	places := l.valueSources(name, d.Sensitive)
	if len(places) > 0 && !d.Sensitive {
		d.Value = places[0].Value
	}
	return d.finish(places, &Setting{}, synonyms, false)
}

func prefixedType(name string) Type {
	if base, ok := listenerBase(name); ok {
		if s := Lookup(BrokerScope, base); s != nil {
			return s.Type
		}
	}
	return Unknown
}

func isWanted(names []string, name string) bool {
	if len(names) == 0 {
		return true
	}
	for _, n := range names {
		if n == name {
			return true
		}
	}
	return false
}
