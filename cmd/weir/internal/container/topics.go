package container

import (
	"strings"
)

// Topic is a topic that the broker creates because an environment variable names it. The fields are
// values of options of kafka-topics, and empty if the variable leaves them out.
type Topic struct {
	Name, Partitions, Replicas string
	Options                    []string // more options of kafka-topics
}

// Topics returns the topics of KAFKA_CREATE_TOPICS or CREATE_TOPICS, and the name of the variable.
// wurstmeister/kafka and the images of Debezium defined the form NAME:PARTITIONS:REPLICAS:POLICY.
// They paste the parts into a command line of kafka-topics, so that options can follow each part:
// NAME:1:1:compact --config=compression.type=snappy.
func Topics(environ []string) (variable string, topics []Topic) {
	if !IsContainer(environ) {
		return "", nil
	}
	all := parse(environ)
	variable, value := all.first("KAFKA_CREATE_TOPICS", "CREATE_TOPICS")
	separators := separators(all["KAFKA_CREATE_TOPICS_SEPARATOR"])
	for item := range strings.FieldsFuncSeq(value, func(c rune) bool {
		return strings.ContainsRune(separators, c)
	}) {
		if strings.TrimSpace(item) != "" {
			topics = append(topics, parseTopic(item))
		}
	}
	return variable, topics
}

// separators returns the characters that end a topic in the list. Each character of the variable
// does, as in the variable IFS of a shell. Compose files quote a line break as $'\n'. A line break
// always ends a topic, because no name or option contains one.
func separators(variable string) string {
	variable = strings.ReplaceAll(variable, `\n`, "\n")
	if quoted, ok := strings.CutPrefix(variable, "$'"); ok {
		variable = strings.TrimSuffix(quoted, "'")
	}
	if variable == "" {
		variable = ","
	}
	return variable + "\r\n"
}

func parseTopic(item string) Topic {
	var values [4]string
	var t Topic
	for i, part := range strings.SplitN(item, ":", len(values)+1) {
		words := strings.Fields(strings.NewReplacer(`"`, "", "'", "").Replace(part))
		if i < len(values) && len(words) > 0 && !strings.HasPrefix(words[0], "-") {
			values[i] = words[0]
			words = words[1:]
		}
		if i < len(values) {
			t.Options = append(t.Options, words...)
		}
	}
	t.Name = values[0]
	t.Partitions = values[1]
	t.Replicas = values[2]
	if values[3] != "" {
		t.Options = append([]string{"--config=cleanup.policy=" + values[3]}, t.Options...)
	}
	return t
}
