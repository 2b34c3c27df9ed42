package config

import (
	"strconv"
	"strings"
	"time"

	"weir/internal/text/java"
)

// brokerText returns the effective value of a broker setting, as it was written.
func (l *Layers) brokerText(name string) (string, bool) {
	if name == AutoCreate {
		if v, ok := l.brokerText(AutoCreateOverride); ok {
			return v, true
		}
	}
	if v, ok := l.Broker[name]; ok {
		return v, true
	}
	if v, ok := l.Cluster[name]; ok {
		return v, true
	}
	if e := l.Static.find(name); e != nil {
		return e.value, true
	}
	s := known(name)
	return s.Default, !s.Null
}

// Has reports whether a broker setting has a value, which may be its default.
func (l *Layers) Has(name string) bool { _, ok := l.brokerText(name); return ok }

// String returns the effective value of a broker setting, or "". It panics if there is no such
// setting.
func (l *Layers) String(
	name string,
) string {
	v, _ := l.brokerText(name)
	return strings.TrimSpace(v)
}

// Int returns the effective value of an Int or Short broker setting, or 0.
func (l *Layers) Int(name string) int { return int(l.Int64(name)) }

// ListenerInt returns the effective value of an Int broker setting for one listener. A value with
// the listener's prefix wins over one without.
func (l *Layers) ListenerInt(listener, name string) int {
	key := "listener.name." + strings.ToLower(listener) + "." + name
	for _, layer := range [...]map[string]string{l.Broker, l.Cluster} {
		if v, ok := layer[key]; ok {
			return int(toInt64(name, v))
		}
	}
	if e := l.Static.find(key); e != nil {
		return int(toInt64(name, e.value))
	}
	return l.Int(name)
}

// Int64 returns the effective value of an Int, Short or Long broker setting, or 0.
func (l *Layers) Int64(name string) int64 { return toInt64(name, l.String(name)) }

// Duration returns the effective value of a broker setting in milliseconds, or in seconds if its
// name ends in ".seconds". It is at most MaxDuration.
func (l *Layers) Duration(name string) time.Duration { return toDuration(name, l.Int64(name)) }

// Bool returns the effective value of a Boolean broker setting.
func (l *Layers) Bool(name string) bool { return strings.EqualFold(l.String(name), "true") }

// Float returns the effective value of a Double broker setting, or 0.
func (l *Layers) Float(name string) float64 { return toFloat(name, l.String(name)) }

// List returns the items of a List broker setting, without duplicates. Java classes have their
// short names.
func (l *Layers) List(name string) []string { return known(name).splitValue(l.String(name)) }

// retentionKey returns the setting that determines the retention time: ms wins over minutes, and
// minutes over hours.
func (l *Layers) retentionKey() string {
	for _, syn := range Lookup(TopicScope, "retention.ms").Synonyms {
		if l.Has(syn.Name) {
			return syn.Name
		}
	}
	return "log.retention.hours"
}

func (l *Layers) retentionMs() int64 {
	return toInt64("retention.ms", l.topicText(Lookup(TopicScope, "retention.ms")))
}

// topicText returns the effective value of a topic setting.
func (l *Layers) topicText(s *Setting) string {
	if v, ok := l.Topic[s.Name]; ok {
		return v
	}
	return l.inherited(s)
}

// inherited returns the value of a topic or group setting that is not set: that of its first
// synonym with a value.
func (l *Layers) inherited(s *Setting) string {
	for _, syn := range s.Synonyms {
		v, ok := l.brokerText(syn.Name)
		if !ok {
			continue
		}
		if syn.Times == 0 && s.Name != "retention.ms" {
			return v
		}
		n := toInt64(syn.Name, v)
		if n < 0 {
			return "-1" // every negative number means no limit, in any unit
		}
		return strconv.FormatInt(n*max(1, syn.Times), 10)
	}
	return s.Default
}

// Canonical returns a valid value as Kafka shows it: trimmed, Booleans in lower case, numbers as
// Java prints them.
func (s *Setting) Canonical(value string) string {
	trimmed := strings.TrimSpace(value)
	switch s.Type {
	case Boolean:
		return strings.ToLower(trimmed)
	case Int, Short, Long:
		if n, err := strconv.ParseInt(trimmed, 10, 64); err == nil {
			return strconv.FormatInt(n, 10)
		}
	case Double:
		if f, ok := parseDouble(trimmed); ok {
			return java.FormatFloat(f, 64)
		}
	case List:
		items := SplitList(trimmed)
		if s.Rule == nil || s.Rule.Custom == nil {
			items = isUnique(items)
		}
		return strings.Join(items, ",")
	}
	return trimmed
}
