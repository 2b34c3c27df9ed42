package config

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"
)

// otherOutcomes are the changes that Weir does not answer as Kafka does, with the reason. "" means
// that only the message differs.
var otherOutcomes = map[string]string{
	"4 listeners=PLAINTEXT://:1":             "",
	"4 min.insync.replicas=2":                "the controller refuses it where eligible leader replicas are on (KIP-966)",
	"4 principal.builder.class=foo":          "no classes are loaded, so none is missing",
	"0 principal.builder.class=foo":          "no classes are loaded, so none is missing",
	"4 metric.reporters=foo":                 "no classes are loaded, so none is missing",
	"0 metric.reporters=foo":                 "no classes are loaded, so none is missing",
	"2 errors.deadletterqueue.group.enable=": "",
}

// change applies key=value, key+=value, key-=value or !key to an empty set, as
// IncrementalAlterConfigs does.
func change(scope Scope, text string) (map[string]string, error) {
	if name, ok := strings.CutPrefix(text, "!"); ok {
		_ = name
		return map[string]string{}, nil
	}
	key, value, _ := strings.Cut(text, "=")
	var err error
	switch {
	case strings.HasSuffix(key, "+"):
		key = key[:len(key)-1]
		value, err = Append(scope, key, "", false, value)
	case strings.HasSuffix(key, "-"):
		key = key[:len(key)-1]
		value, err = Subtract(scope, key, "", false, value)
	}
	return map[string]string{key: value}, err
}

// alter returns the response to a change in the form of alter.tsv.
func alter(resource, text string) (code, message string) {
	scope := map[string]Scope{"2": TopicScope, "4": BrokerScope, "0": BrokerScope, "32": GroupScope, "16": ClientMetricsScope}[resource]
	set, err := change(scope, text)
	l := Layers{}
	if err == nil {
		switch resource {
		case "2":
			l.Topic = set
			err = l.CheckTopicSet()
		case "4":
			l.Broker = set
			err = errors.Join(l.CheckBrokerSet(false), l.CheckBrokerSteps(&Layers{}))
		case "0":
			l.Cluster = set
			err = errors.Join(l.CheckBrokerSet(true), l.CheckBrokerSteps(&Layers{}))
		case "32":
			l.Group = set
			err = l.CheckGroupSet()
		case "16":
			err = CheckClientMetricsSet(set, func(p string) bool { _, err := regexp.Compile(p); return err == nil })
		}
	}
	var invalid *InvalidConfig
	var request *InvalidRequest
	switch {
	case err == nil:
		return "0", ""
	case errors.As(err, &invalid):
		return "40", invalid.Message
	case errors.As(err, &request):
		return "42", request.Message
	}
	return "?", err.Error()
}

// wrapped removes messages that Kafka puts around the actual one.
var wrapped = strings.NewReplacer(
	"Invalid value org.apache.kafka.common.config.ConfigException: ", "", " for configuration Invalid dynamic configuration", "")

func TestAlterAsKafka(t *testing.T) {
	for _, row := range golden(t, "alter.tsv") {
		code, message := alter(row[0], row[1])
		reason, other := otherOutcomes[row[0]+" "+row[1]]
		if code != row[2] && reason == "" {
			t.Errorf("%s %s: code %s (%s), Kafka's is %s (%s)", row[0], row[1], code, message, row[2], row[3])
		} else if want := wrapped.Replace(row[3]); message != want && !other {
			t.Errorf("%s %s:\n have %s\nKafka %s", row[0], row[1], message, want)
		}
		if other && code == row[2] && message == wrapped.Replace(row[3]) {
			t.Errorf("%s %s: is Kafka's answer after all", row[0], row[1])
		}
	}
}

func TestCheckTogether(t *testing.T) {
	tests := []struct {
		name string
		err  error
		want string
	}{
		{"compaction lags", (&Layers{Topic: map[string]string{"min.compaction.lag.ms": "100", "max.compaction.lag.ms": "50"}}).CheckTopicSet(),
			"conflict topic config setting min.compaction.lag.ms (100) > max.compaction.lag.ms (50)"},
		{"over the broker's", (&Layers{Cluster: map[string]string{"log.cleaner.max.compaction.lag.ms": "50"},
			Topic: map[string]string{"min.compaction.lag.ms": "100"}}).CheckTopicSet(),
			"conflict topic config setting min.compaction.lag.ms (100) > max.compaction.lag.ms (50)"},
		{"name before value", (&Layers{Topic: map[string]string{"a.b": "1", "z": "2", "retention.ms": "x"}}).CheckTopicSet(), "Unknown topic config name: a.b"},
		{"all that is not dynamic", (&Layers{Broker: map[string]string{"num.partitions": "3", "nope": "1", "default.replication.factor": "2"}}).CheckBrokerSet(false),
			"Cannot update these configs dynamically: [default.replication.factor, num.partitions]"},
		{"session and heartbeat", (&Layers{Static: nil, Broker: map[string]string{"group.consumer.max.heartbeat.interval.ms": "60000"},
			Group: map[string]string{"consumer.heartbeat.interval.ms": "45000"}}).CheckGroupSet(),
			"consumer.session.timeout.ms must be greater than consumer.heartbeat.interval.ms"},
		{"one topic setting", CheckTopic("retention.ms", "-2"), "Invalid value -2 for configuration retention.ms: Value must be at least -1"},
		{"one broker setting", (&Layers{Broker: map[string]string{"node.id": "2"}}).CheckBrokerSet(false), "Cannot update these configs dynamically: [node.id]"},
		{"cleaner threads", (&Layers{Cluster: map[string]string{"log.cleaner.threads": "0"}}).CheckBrokerSteps(&Layers{}), "Log cleaner threads should be at least 1"},
		{"other listeners", (&Layers{Broker: map[string]string{"listeners": "PLAINTEXT://:1"}}).CheckBrokerSteps(&Layers{}),
			"Advertised listeners cannot be altered when using a Raft-based metadata quorum."},
		{"the same listeners", (&Layers{Broker: map[string]string{"listeners": " PLAINTEXT://127.0.0.1:9092, PLAINTEXT://[::1]:9092"}}).CheckBrokerSteps(&Layers{}), ""},
		{"the ratio's bounds count", errors.Join(CheckTopic("min.cleanable.dirty.ratio", "0"), CheckTopic("min.cleanable.dirty.ratio", "1")), ""},
		{"local retention follows", (&Layers{Broker: map[string]string{"log.local.retention.ms": "-2", "log.retention.ms": "5"}}).CheckBrokerSet(false), ""},
		{"local retention", (&Layers{Broker: map[string]string{"log.local.retention.bytes": "6", "log.retention.bytes": "5"}}).CheckBrokerSet(false),
			"Invalid value 6 for configuration log.local.retention.bytes: Value must not be more than log.retention.bytes property value: 5"},
		{"cordoned", (&Layers{Broker: map[string]string{"cordoned.log.dirs": "a,*"}}).CheckBrokerSet(false),
			"requirement failed: When cordoned.log.dirs is set to *, it must not contain other values"},
		{"all cordoned", (&Layers{Broker: map[string]string{"cordoned.log.dirs": "*"}}).CheckBrokerSet(false), ""},
		{"no connections", (&Layers{Cluster: map[string]string{"max.connections": "0"}}).CheckBrokerSet(true), "Invalid max.connections 0"},
		{"no new connections", (&Layers{Broker: map[string]string{"listener.name.plaintext.max.connection.creation.rate": "0"}}).CheckBrokerSet(false),
			"Invalid max.connection.creation.rate 0"},
		{"fine", (&Layers{Broker: map[string]string{"log.retention.ms": "-5"}}).CheckBrokerSet(false), ""},
	}
	for _, test := range tests {
		if test.err == nil && test.want == "" {
			continue
		}
		if test.err == nil || test.err.Error() != test.want {
			t.Errorf("%s: %v, want %q", test.name, test.err, test.want)
		}
	}
}

func TestAppendSubtract(t *testing.T) {
	tests := []struct {
		do             func(Scope, string, string, bool, string) (string, error)
		current, value string
		isSet          bool
		want           string
	}{
		{Append, "", "compact", false, "delete,compact"},
		{Append, "", "compact", true, "compact"},
		{Append, "compact", "compact,delete", true, "compact,delete"},
		{Subtract, "", "delete", false, ""},
		{Subtract, "compact,delete", "compact", true, "delete"},
		{Subtract, "compact", "delete", true, "compact"},
		{Subtract, "a,b,a,c,a", "a,c,a", true, "b,a"},
		{Append, "a,,b", "c,b,c", true, "a,b,c"},
		{Append, "", "a", true, "a"},
		{Append, "a", "b,,", true, "a,b"},
		{Subtract, "a,b,c", "b", true, "a,c"},
		{Subtract, "a", "a", true, ""},
	}
	for _, test := range tests {
		if got, err := test.do(TopicScope, "cleanup.policy", test.current, test.isSet, test.value); err != nil || got != test.want {
			t.Errorf("%+v: %q, %v", test, got, err)
		}
	}
	if _, err := Subtract(BrokerScope, "num.partitions", "", false, "1"); err == nil || err.Error() != "Config value subtract is not allowed for config key: num.partitions" {
		t.Error(err)
	}
}

// BenchmarkLongLists measures a change of a list with n items. The cost must not grow faster than
// n.
func BenchmarkLongLists(b *testing.B) {
	for _, n := range []int{1000, 100_000} {
		items := make([]string, n)
		for i := range items {
			items[i] = fmt.Sprintf("%06d:1", i)
		}
		value := strings.Join(items, ",")
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			for b.Loop() {
				all, _ := Append(TopicScope, "leader.replication.throttled.replicas", "", true, value)
				if rest, _ := Subtract(TopicScope, "leader.replication.throttled.replicas", all, true, value); rest != "" {
					b.Fatal(rest)
				}
				isUnique(SplitList(value))
			}
		})
	}
}

func TestGroupAndClientMetricsListsCannotBeEdited(t *testing.T) {
	for text, resource := range map[string]string{"metrics+=a": "16", "match-=client_id=a": "16", "streams.rack.aware.assignment.tags+=a": "32"} {
		if code, message := alter(resource, text); code != "40" {
			t.Errorf("%s: got error code %s (%s), want INVALID_CONFIG", text, code, message)
		}
	}
}

func TestResetDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"PT1H": time.Hour, "p1dt2h3m4.5s": 26*time.Hour + 3*time.Minute + 4500*time.Millisecond, "P2D": 48 * time.Hour, "P99999999D": MaxDuration,
		"P": -1, "PT": -1, "1H": -1, "PT1D": -1, "PT1M1H": -1, "PT-1H": -1,
	} {
		if got, ok := ResetDuration(text); ok != (want >= 0) || ok && got != want {
			t.Errorf("%s: %v, %t; want %v", text, got, ok, want)
		}
	}
}

// A broker starts with compaction lags that contradict each other, and says what they prevent.
func TestCompactionLags(t *testing.T) {
	source, err := FromSets([]string{"log.cleaner.min.compaction.lag.ms=2", "log.cleaner.max.compaction.lag.ms=1"})
	if err != nil {
		t.Fatal(err)
	}
	_, warnings, err := Resolve(source)
	if err != nil || len(warnings) != 1 || !strings.Contains(warnings[0].Text, "cannot have configs of their own") {
		t.Errorf("got warnings %v and error %v", warnings, err)
	}
}
