package reset

import (
	"regexp"
	"slices"
	"strings"
)

// exception is a case in which no broker can keep a client working, so that a suite must restart it.
// docs/fixtures.md lists them all.
type exception struct {
	clients  []string // nil for all
	after    string   // a regular expression for the steps of a test
	restarts string   // "producer", or the topic of a consumer; $1 is the first group of after
	reason   string
}

// usesOnePartition stands for a step if a probe has seen this symptom. No step predicts it, because any
// client can auto-create a missing topic. The probe is then repeated with a new producer.
const usesOnePartition = "the producer has used only the first partition"

var exceptions = []exception{
	{nil, `(grow|create) (orders|invoices) [3-9]`, "producer", "it sends to a partition that no longer exists"},
	{nil, usesOnePartition, "producer", "it partitions by the count that it last saw, such as an auto-created topic's"},
	{[]string{"franz-go", "franz-go-share"}, `delete (orders|invoices)`, "producer", "it never again sends to a name that it has seen with another id"},
	{[]string{"kafka-go"}, `restart|crash|stop|move`, "producer", "with acks=0, it loses what it sends to a former leader"},
	{[]string{"kafkajs"}, `(restart|crash|stop) \d of 3|move`, "producer", "it does not retry on a new leader that has accepted another partition of the same call"},
	{[]string{"kcat"}, `(restart|crash|stop) 1 of 1`, "orders invoices", "it exits when all brokers are down"},
}

// resetsAllMembers reports whether docs/fixtures.md tells this client's users to reset with members=all.
func (s *suite) resetsAllMembers() bool {
	return s.client.Name == "kafka-go" || s.client.Name == "kcat"
}

// evicts matches the tests whose consumers may learn only in the next one that they are no longer members.
// Until then they fetch, but cannot commit, so they get these records twice. As after members=all, the
// next probe waits for their positions.
var evicts = regexp.MustCompile(`rewind (orders|invoices)`)

// closeExcepted closes the clients that have an exception for a test, and reports whether there were any.
func (s *suite) closeExcepted(steps []string) (closed bool) {
	test := strings.Join(steps, "; ")
	for _, e := range exceptions {
		if e.clients != nil && !slices.Contains(e.clients, s.client.Name) {
			continue
		}
		after := regexp.MustCompile(e.after)
		for _, match := range after.FindAllStringSubmatchIndex(test, -1) {
			for name := range strings.FieldsSeq(string(after.ExpandString(nil, e.restarts, test, match))) {
				if name == "producer" && s.producer != nil {
					s.note("  closed the producer (%v): %s", s.producer.Close(), e.reason)
					s.producer, closed = nil, true
				} else if consumer := s.consumers[name]; consumer != nil {
					s.note("  closed the consumer of %s (%.200v): %s", name, consumer.Close(), e.reason)
					delete(s.consumers, name)
					closed = true
				}
			}
		}
	}
	return closed
}
