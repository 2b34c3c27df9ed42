package reset

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"weir-compat/internal/clients"
)

// A symptom stands for a step in the table, if no step predicts it. A probe that fails with one is repeated
// with the restarted client. Those of a consumer are its topic, what is wrong, "after", and the steps
// since the last probe.
const (
	usesOnePartition = "the producer has used only the first partition" // any client can auto-create a topic
	missesTopic      = "the producer has marked the topic as missing"
)

// exceptions are the cases in which no broker can keep a client working, so that a suite must restart it.
// The client decides them from its own state. docs/fixtures.md lists them.
var exceptions = []struct {
	clients  string // a regular expression for the name
	after    string // a regular expression for a step of the test before the reset
	restarts string // "producer", or the topics of consumers; $1 is the first group of after
	reason   string
}{
	{`.*`, `(grow|create) (orders|invoices) [3-9]`, "producer", "it sends to partitions that no longer exist"},
	{`.*`, usesOnePartition, "producer", "it keeps a lower partition count until it refreshes its metadata"},
	{`franz-go.*`, `delete (orders|invoices)`, "producer", "it never again sends to a topic that it has seen with another id"},
	{`confluent-kafka-2.8`, `delete (orders|invoices)`, "producer $1", "another id for a topic corrupts the memory of librdkafka 2.4 to 2.8 (its issue 4964)"},
	{`kafka-go`, `restart|crash|stop|move|delete (orders|invoices)`, "producer", "with acks=0, it loses what it sends to a former leader"},
	{`kafkajs`, `(restart|crash|stop) \d of 3|move|delete (orders|invoices)`, "producer", "it loses or repeats a partition's records if another of the same call has a new leader"},
	{`kafkajs`, `(\w+) has exited after .*(restart|crash|stop)`, "$1", "it exits if it looks for its coordinator while the broker is down"},
	{`kafkajs`, `(\w+) has exited after .*message.max.bytes`, "$1", "it exits if it joins while its coordinator cannot write"},
	{`kafkajs`, `(invoices) reads partition 0: true, 1: false after .*(restart|crash|stop|fault)`, "$1", "it omits a partition that its metadata lacks, such as that of an auto-created topic"},
	{`kafkajs`, `(orders) reads partition 0: true, 1: false after .*delete orders.*(restart|crash|stop)`, "$1", "it omits a partition that its metadata lacks, such as that of an auto-created topic"},
	{`aiokafka`, `(\w+) reads .*false.* after .*(move|delete (orders|invoices)|(restart|crash|stop) \d of 3)`, "$1", "it repeats ListOffsets at a former leader without refreshing its metadata"},
	{`aiokafka`, `has just deleted (orders|invoices)`, "$1", "its first retry of a commit looks like a new commit"},
	{`confluent-kafka.*`, missesTopic, "producer", "it rejects records for a topic that was missing, until it refreshes its metadata"},
	{`confluent-kafka-share`, `(invoices) reads partition 0: false, 1: false after .*(restart|crash|stop)`, "$1", "it ignores a topic that was missing, until it refreshes its metadata"},
	{`confluent-kafka-share`, `config broker all message.max.bytes`, "orders invoices", "it stops when its coordinator cannot write"},
	{`kcat`, `(restart|crash|stop) 1 of 1`, "orders invoices", "it exits when all brokers are down"},
	{`kcat`, `(\w+) has exited`, "$1", "it exits after an error, such as a missing topic"},
}

// resetsAllMembers reports whether docs/fixtures.md tells this client's users to reset with members=all.
// kafka-go keeps its old position. kcat's librdkafka, before 2.1, commits only above its last commit.
func (s *suite) resetsAllMembers() bool {
	return s.client.Name == "kafka-go" || s.client.Name == "kcat"
}

// evicts matches the steps whose consumers may learn only in the next test that they are no longer members.
// Until then they fetch, but cannot commit, so they get these records twice. As after members=all, the
// next probe first waits for their positions.
var evicts = regexp.MustCompile(`rewind (orders|invoices)`)

// twoRetries is how long aiokafka needs to notice a deletion, and to fail two commits.
const twoRetries = 300 * time.Millisecond

// symptoms returns those in a probe's error, which may be nil, and in the consumers.
func (s *suite) symptoms(err error) (symptoms []string) {
	if errors.Is(err, errOnePartition) {
		return []string{usesOnePartition}
	}
	if strings.Contains(fmt.Sprint(err), "send to invoices: KafkaException(KafkaError{code=_UNKNOWN_TOPIC,") {
		return []string{missesTopic}
	}
	if s.deleted != "" && err == nil && time.Since(s.deletedAt) < twoRetries {
		symptoms = append(symptoms, "has just deleted "+s.deleted)
	}
	for topic := range s.consumers {
		add := func(what string) { symptoms = append(symptoms, fmt.Sprint(topic, " ", what, " after ", s.sinceProbe)) }
		switch text := fmt.Sprint(err); {
		case errors.Is(s.receive(s.t.Context(), topic, 0), clients.ErrStopped):
			add("has exited")
		case strings.HasPrefix(text, "consumer of "+topic) && (errors.Is(err, context.DeadlineExceeded) || strings.Contains(text, "to have fetch positions")):
			reads := map[int32]bool{}
			for _, r := range s.received[topic] {
				reads[r.Partition] = reads[r.Partition] || s.isOwn(r)
			}
			add(fmt.Sprintf("reads partition 0: %t, 1: %t", reads[0], reads[1]))
		}
	}
	return symptoms
}

// excepted returns the reason for each client that must be restarted after these steps.
func (s *suite) excepted(steps []string) map[string]string {
	reasons := map[string]string{}
	for _, e := range exceptions {
		if !regexp.MustCompile("^" + e.clients + "$").MatchString(s.client.Name) {
			continue
		}
		after := regexp.MustCompile("^(?:" + e.after + ").*")
		for _, step := range steps {
			if !after.MatchString(step) {
				continue
			}
			for name := range strings.FieldsSeq(after.ReplaceAllString(step, e.restarts)) {
				reasons[name] = e.reason
			}
		}
	}
	return reasons
}
