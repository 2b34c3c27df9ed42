package reset

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"weir/compat-tests/internal/clients"
)

// A symptom stands for a step in the table, if no step predicts it. A probe that fails with one is repeated
// with the restarted client. Those of a consumer are its topic, what is wrong, "after", and the steps
// since the last probe.
const (
	usesOnePartition = "the producer has used only the first partition" // any client can auto-create a topic
	missesTopic      = "the producer has marked the topic as missing"
)

type exception struct {
	clients  string // a regular expression for the name
	after    string // a regular expression for a step of the test before the reset
	restarts string // "producer", or the topics of consumers; $1 is the first group of after
	reason   string // the cause, and the place in the client's source that shows it
}

// exceptions are the cases in which a suite must restart a client. Each needs a proven cause: a place in the
// client's source, or a script whose trace shows it if the exception is removed. doc.go lists their symptoms.
var exceptions = []exception{
	// The broker could correct these two only if it tracked the metadata that each producer has got.
	{`.*`, `(grow|create) (orders|invoices) [3-9]`, "producer", "it partitions by its cached count, and then fails " +
		"the records of missing partitions or repeats the whole call (trace: grow orders 5; send orders 6; reset; probe)"},
	{`.*`, usesOnePartition, "producer", "it keeps a lower partition count, because no Produce fails " +
		"(trace of confluent-kafka: create invoices 1; send invoices 2; reset; probe)"},

	{`franz-go.*`, `delete (orders|invoices)`, "producer",
		"it never again sends to a topic that it has seen with another id (recreatedFrom in kgo/metadata.go)"},
	{`franz-go`, `(\w+) has failed after .*delete (orders|invoices).*UNKNOWN_TOPIC_ID`, "$1", "it gives up its partitions if " +
		"their topic is missing for three seconds after a rebalance (unknownTopicIDRetries in kgo/consumer_group.go)"},
	{`confluent-kafka-2.8`, `delete (orders|invoices)`, "producer $1",
		"another id for a topic corrupts the metadata cache of librdkafka 2.4 to 2.8 (its issue 4964)"},
	{`confluent-kafka.*`, missesTopic, "producer", "it rejects records for a topic that was missing without sending " +
		"a request, until its next refresh (RD_KAFKA_TOPIC_S_NOTEXISTS in rd_kafka_msg_partitioner)"},
	{`confluent-kafka`, `(?:(orders) has failed after .*delete orders|(invoices) has failed after .*delete invoices).*count changed`,
		"$1$2", "a recreated topic stays missing if a lagging broker has reported it so (rd_kafka_topic_set_exists), " +
			"and UNKNOWN_TOPIC_ID then causes no refresh (rd_kafka_metadata_leader_query_tmr_cb)"},
	{`confluent-kafka-share`, `config broker all message.max.bytes`, "orders invoices", "a coordinator that cannot write " +
		"returns UNKNOWN_SERVER_ERROR, which is fatal (rd_kafka_cgrp_handle_ShareGroupHeartbeat)"},
	{`confluent-kafka-share`, `(\w+) has failed after .*((restart|crash|stop) \d of 3|move|delete (orders|invoices)).*count changed`, "$1",
		"a topic that was missing stays so if it returns with the same id (rd_kafka_topic_set_exists), and the client " +
			"does not look up the new leaders of such a topic (rd_kafka_metadata_leader_query_tmr_cb)"},
	{`kafka-go`, `restart|crash|stop|move|delete (orders|invoices)`, "producer", "with acks=0, it loses what it sends " +
		"to a former leader (Client.Produce), until a timer refreshes its metadata (connPool.discover)"},
	{`kafkajs`, `(restart|crash|stop) \d of 3|move|delete (orders|invoices)`, "producer", "it retries by broker, so it " +
		"loses or repeats records if one partition of a call has a new leader (responsePerBroker in producer/sendMessages.js)"},
	{`kafkajs`, `(\w+) has exited after .*(restart|crash|stop)`, "$1", "a closed connection during FindCoordinator " +
		"becomes an error that it does not retry (findGroupCoordinatorMetadata in cluster/index.js)"},
	{`kafkajs`, `(\w+) has exited after .*message.max.bytes`, "$1", "a coordinator that cannot write returns " +
		"UNKNOWN_SERVER_ERROR for SyncGroup, which it does not retry (onCrash in consumer/index.js)"},
	{`kafkajs`, `(\w+) has exited after .*Cannot read properties of undefined`, "$1", "it crashes if a topic loses a partition " +
		"between its assignment and its lookup of offsets (consumer/offsetManager/initializeConsumerOffsets.js)"},
	{`kafkajs`, `(\w+) repeats records after .*(restart|crash|stop) \d of 3`, "$1", "it learns that its coordinator has moved " +
		"when a commit fails, and then rejoins instead of retrying (isRebalancing in errors.js)"},
	{`kafkajs`, `(\w+) repeats records after .*fault fetch-error`, "$1", "it rejoins after each failed Fetch, while its fetchers " +
		"for other brokers continue in the old generation and cannot commit (recoverFromFetch in consumer/consumerGroup.js)"},
	{`kafkajs`, `(\w+) has joined twice`, "$1", "its fetchers for several brokers join concurrently without a member id, " +
		"and the two members then wait for each other on one connection (joinAndSync in consumer/consumerGroup.js)"},
	{`aiokafka`, `has just deleted (orders|invoices)`, "$1", "it repeats a failed commit without a leader epoch, so its " +
		"first retry looks like a new commit (commit_offsets in consumer/group_coordinator.py)"},
	{`kcat`, `(restart|crash|stop) 1 of 1`, "orders invoices", "it exits when all brokers are down (error_cb in kcat.c)"},
	{`kcat`, `(\w+) has exited`, "$1", "it exits after a consumer error, such as a missing topic (consume_cb in kcat.c)"},
}

// resetsAllMembers reports whether docs/reference/fixtures.md tells this client's users to reset with members=all.
// kafka-go keeps its old position. kcat's librdkafka, before 2.1, commits only above its last commit.
func (s *suite) resetsAllMembers() bool {
	return s.client.Name == "kafka-go" || s.client.Name == "kcat"
}

// evicts matches the steps whose consumers may learn only in the next test that they are no longer members.
// Until then they fetch, but cannot commit, so they get these records twice. As after members=all, the
// next probe first waits for their positions.
var evicts = regexp.MustCompile(`rewind (orders|invoices)`)

// These are messages on a client's standard error: of a crashed KafkaJS, and of librdkafka about a missing topic.
var (
	typeError    = regexp.MustCompile(`Cannot read properties of undefined`)
	noPartitions = regexp.MustCompile(`partition count changed from \d+ to 0`)
)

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
		add := func(what string, more ...any) {
			symptoms = append(symptoms, fmt.Sprint(topic, " ", what, " after ", s.sinceProbe, more))
		}
		switch text, stopped := fmt.Sprint(err), s.receive(s.t.Context(), topic, 0); {
		case errors.Is(stopped, clients.ErrStopped):
			add("has exited", typeError.FindString(stopped.Error()))
		case strings.HasPrefix(text, "consumer of "+topic) && errors.Is(err, errRepeats):
			add("repeats records")
		case strings.HasPrefix(text, "consumer of "+topic) && s.countMembers(topic) > 1:
			add("has joined twice")
		case strings.HasPrefix(text, "consumer of "+topic):
			add("has failed", noPartitions.FindString(text))
		}
	}
	return symptoms
}

// countMembers returns 0 for a group that cannot be described.
func (s *suite) countMembers(group string) int {
	body, _ := s.broker.try("/groups/describe", fmt.Sprintf(`{"group":%q}`, group)) // an error lists no members
	return bytes.Count(body, []byte(`"instance_id"`))
}

// excepted returns the exception of each client that must be restarted after these steps.
func (s *suite) excepted(steps []string) map[string]exception {
	restarts := map[string]exception{}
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
				restarts[name] = e
			}
		}
	}
	return restarts
}

// tally counts the restarts of all suites, so that a run shows which exceptions are common and which are unused.
type tally struct {
	mu       sync.Mutex
	restarts map[exception]int
}

var used = tally{restarts: map[exception]int{}}

func (u *tally) add(e exception) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.restarts[e]++
}

// log logs the counts, and starts again at zero.
func (u *tally) log(t *testing.T) {
	u.mu.Lock()
	defer u.mu.Unlock()
	var b strings.Builder
	for _, e := range exceptions {
		fmt.Fprintf(&b, "\n%5d  %s after %s", u.restarts[e], e.clients, e.after)
	}
	t.Log("restarts of clients, by exception:" + b.String())
	clear(u.restarts)
}
