package export

import (
	"fmt"
	"strconv"
	"strings"

	"weir/config"
	"weir/controller"
)

// configForKafka returns a config as Kafka gets it, or nil. Kafka does not start with an invalid
// value in its metadata, and those of Kafka 3.x had wider limits.
func (m *Metadata) configForKafka(rec *controller.ConfigRecord) controller.Record {
	if controller.IsPrivateConfig(rec.ResourceType) {
		return nil
	}
	scope, ok := map[int8]config.Scope{
		controller.TopicConfig:  config.TopicScope,
		controller.BrokerConfig: config.BrokerScope,
	}[rec.ResourceType]
	if !ok {
		return rec
	}
	report := func(why string) {
		m.LeftOut = append(m.LeftOut, fmt.Sprintf("%s%s=%s: %s", resourceName(rec), rec.Name,
			config.Redact(rec.Name, *rec.Value), why))
	}
	s := config.Lookup(scope, rec.Name)
	isTopic := scope == config.TopicScope
	switch {
	case s == nil && !isTopic:
		return rec // of a listener or a plug-in
	case s == nil || s.Weir:
		report("Kafka has no such config")
		return nil
	case isTopic && (strings.HasPrefix(s.Name, "remote.") || strings.HasPrefix(s.Name, "local.retention.")):
		report("the export contains all records of the topic, so it needs no tiered storage")
		return nil
	case s.Name == config.CordonedLogDirs:
		report("the export uses different directories")
		return nil
	}
	if value, changed := nearestValid(s, *rec.Value); changed {
		report("Kafka does not start with this value, so it is changed to " + value)
		out := *rec
		out.Value = &value
		return &out
	}
	// Weir's checks of broker configs also reject Java classes, which Kafka loads.
	if wrong := s.Check(*rec.Value); wrong != "" && isTopic {
		report("Kafka does not start with this value")
		return nil
	}
	return rec
}

// nearestValid moves an integer into the limits of its config. The default could be far from what
// the user chose: it would turn retention.ms=-5 from forever into a week.
func nearestValid(s *config.Setting, value string) (nearest string, changed bool) {
	n, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
	if err != nil || s.Rule == nil || s.Rule.Min == 0 && s.Rule.Max == 0 {
		return value, false
	}
	valid := min(max(n, s.Rule.Min), s.Rule.Max)
	index := config.Lookup(config.TopicScope, "segment.index.bytes")
	if s.Name == index.Name || s.Name == index.Synonyms[0].Name {
		valid = max(valid, timeEntryBytes) // Kafka accepts less, but cannot recover a segment with it
	}
	return strconv.FormatInt(valid, 10), valid != n
}

// resourceName returns the beginning of a line about a setting.
func resourceName(rec *controller.ConfigRecord) string {
	switch {
	case rec.ResourceType == controller.TopicConfig:
		return "topic " + rec.ResourceName + ": "
	case rec.ResourceName == "":
		return "all brokers: "
	}
	return "broker " + rec.ResourceName + ": "
}
