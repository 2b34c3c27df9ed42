package config

import (
	"errors"
	"strings"
	"testing"
)

// oracleSets are the settings that compat-tests/kafka/Settings.java combines with each tested
// value.
var oracleSets = []string{
	"process.roles=broker,controller", "node.id=1", "controller.quorum.voters=1@127.0.0.1:9093",
	"listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093", "controller.listener.names=CONTROLLER", "log.dirs=/tmp/kafka/data",
}

// tryStart resolves oracleSets with one setting added or replaced.
func tryStart(t *testing.T, name, value string) error {
	t.Helper()
	var sets []string
	for _, set := range oracleSets {
		if !strings.HasPrefix(set, name+"=") {
			sets = append(sets, set)
		}
	}
	source, err := FromSets(append(sets, name+"="+value))
	if err != nil {
		t.Fatal(err)
	}
	_, _, err = Resolve(source)
	return err
}

// otherAtStart are settings, or key=value pairs, that only one of Weir and Kafka starts with, and
// the reason.
var otherAtStart = map[string]string{
	"log.segment.bytes=1048575":                "Kafka 3.9 accepts it",
	"metadata.log.segment.bytes=8388607":       "Kafka 3.9 accepts it",
	"num.replica.fetchers=0":                   "Kafka 3.9 accepts it",
	"broker.id=-1":                             "-1 is its default, and says nothing against node.id",
	"controller.quorum.voters=":                "a node that is told of no other is a cluster of one",
	"replica.selector.class":                   "Kafka loads the class a little later, and does not start either",
	"log.cleaner.min.cleanable.ratio=NaN":      "no ratio can be compared with it",
	"remote.log.manager.task.retry.jitter=NaN": "no ratio can be compared with it",
}

// Weir starts with exactly the values that Kafka starts with. Errors name a setting that the user
// set.
func TestStartAsKafka(t *testing.T) {
	for _, row := range golden(t, "start.tsv") {
		name, value, kafka := row[0], row[1], row[2]
		err := tryStart(t, name, value)
		same := (err == nil) == (kafka == "")
		reason := otherAtStart[name] + otherAtStart[name+"="+value]
		if s := Lookup(BrokerScope, name); s.Type == Class && err == nil {
			reason = "Weir has no use for the class"
		}
		if !same && reason == "" {
			t.Errorf("%s=%s: %v\nKafka: %s", name, value, err, kafka)
		}
		if same && otherAtStart[name+"="+value] != "" {
			t.Errorf("%s=%s: is as in Kafka after all", name, value)
		}
		var bad *BadValue
		if err != nil && (!errors.As(err, &bad) || bad.Origin == "default" || !strings.Contains(err.Error(), name)) {
			t.Errorf("%s=%s: the error does not name what the user typed: %v", name, value, err)
		}
	}
}

// otherChanges are settings, or key=value pairs, whose dynamic change Weir does not answer as Kafka
// does, and the reason.
var otherChanges = map[string]string{
	"listeners":                           "the reason is another one",
	"log.cleaner.min.cleanable.ratio=NaN": "no ratio can be compared with it",
	"metric.reporters":                    "Weir has no use for the class",
}

// Weir accepts exactly the dynamic changes that Kafka accepts, and refuses the others with the same
// message.
func TestChangesAsKafka(t *testing.T) {
	now := Layers{Static: resolve(t, oracleSets...)}
	words := func(s string) string { return strings.Join(strings.Fields(wrapped.Replace(s)), " ") }
	for _, row := range golden(t, "changes.tsv") {
		resource, name, value, kafka := row[0], row[1], row[2], words(row[3])
		l, set := now, map[string]string{name: value}
		if resource == "0" {
			l.Cluster = set
		} else {
			l.Broker = set
		}
		got := ""
		if err := errors.Join(l.CheckBrokerSet(resource == "0")); err != nil {
			got = words(err.Error())
		} else if err := l.CheckBrokerSteps(&now); err != nil {
			got = words(err.Error())
		}
		reason := otherChanges[name] + otherChanges[name+"="+value]
		if s := Lookup(BrokerScope, name); s.Type == Class {
			reason = otherChanges["metric.reporters"]
		}
		if got != kafka && reason == "" {
			t.Errorf("%s %s=%s:\n have %s\nKafka %s", resource, name, value, got, kafka)
		}
	}
}

// An earlier Weir accepted some dynamic values that Kafka refuses. They can still be in the
// metadata of a cluster, and must not keep a broker from starting.
func TestStoredValues(t *testing.T) {
	l := Layers{Cluster: map[string]string{
		"log.cleaner.io.max.bytes.per.second": "1_000", "log.cleaner.io.buffer.load.factor": "inf",
		"log.cleanup.policy": "delete,delete", "listener.security.protocol.map": "x", "log.cleaner.threads": "0",
	}}
	if got := l.Float("log.cleaner.io.max.bytes.per.second"); got != 1000 {
		t.Errorf("1_000 is read as %v", got)
	}
	l.Float("log.cleaner.io.buffer.load.factor")
	if topic := l.TopicConfig(); !topic.CleanupDelete || topic.CleanupCompact {
		t.Errorf("delete,delete is read as %+v", topic)
	}
	l.DescribeClusterDefault(nil, true, true)
	l.DescribeBroker(nil, true, true)
	if err := l.CheckBrokerSet(true); err == nil {
		t.Error("the values are accepted")
	}
}
