package validate

import "strings"

// Strategy says under which subject the schema of a key or a value must be registered.
type Strategy int8

// The strategies of Confluent's serializers. The subject of RecordName is the name of the record's
// type, whatever its topic is.
const (
	Unchecked       Strategy = iota
	TopicName                // TOPIC-key or TOPIC-value
	RecordName               // TYPE
	TopicRecordName          // TOPIC-TYPE
)

// classPackage is the package of the Java classes that have the names of the strategies.
const classPackage = "io.confluent.kafka.serializers.subject."

// Classes are the names of the strategies in the settings of a topic, in the order of the
// constants.
var Classes = []string{
	classPackage + "TopicNameStrategy",
	classPackage + "RecordNameStrategy",
	classPackage + "TopicRecordNameStrategy",
}

// ParseStrategy returns the strategy with a name of Classes, with or without its package. An empty
// name stands for TopicName.
func ParseStrategy(name string) (s Strategy, ok bool) {
	if name == "" {
		return TopicName, true
	}
	for i, class := range Classes {
		if name == class || name == strings.TrimPrefix(class, classPackage) {
			return TopicName + Strategy(i), true
		}
	}
	return Unchecked, false
}

// needsType reports whether the subject contains the name of the record's type.
func (s Strategy) needsType() bool { return s == RecordName || s == TopicRecordName }

// Rule says what the keys and the values of a topic need.
type Rule struct {
	Topic      string
	Key, Value Strategy
}

// RuleOf returns the rule in the settings of a topic, whose values must be valid.
func RuleOf(topic string, settings map[string]string) Rule {
	if len(settings) == 0 {
		return Rule{Topic: topic}
	}
	return Rule{
		Topic: topic,
		Key: strategyIn(settings, "confluent.key.schema.validation",
			"confluent.key.subject.name.strategy"),
		Value: strategyIn(settings, "confluent.value.schema.validation",
			"confluent.value.subject.name.strategy"),
	}
}

func strategyIn(settings map[string]string, enabled, strategy string) Strategy {
	if !strings.EqualFold(strings.TrimSpace(settings[enabled]), "true") {
		return Unchecked
	}
	s, _ := ParseStrategy(strings.TrimSpace(settings[strategy]))
	return s
}

// Checks reports whether the rule needs anything.
func (r *Rule) Checks() bool { return r.Key != Unchecked || r.Value != Unchecked }
