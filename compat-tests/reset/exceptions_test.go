package reset

import (
	"regexp"
	"slices"
	"strings"
)

// exception is a case in which no broker can keep a client working, so that a suite must restart it.
// docs/fixtures.md lists them all.
type exception struct {
	clients  []string
	after    string // a regular expression for the steps of a test
	restarts string // "producer", or the topic of a consumer; $1 is the first group of after
	reason   string
}

var exceptions = []exception{}

// resetsAllMembers reports whether docs/fixtures.md tells this client's users to reset with members=all.
func (s *suite) resetsAllMembers() bool { return s.client.Name == "kafka-go" }

// closeExcepted closes the clients that have an exception for a test, and reports whether there were any.
func (s *suite) closeExcepted(steps []string) (closed bool) {
	test := strings.Join(steps, "; ")
	for _, e := range exceptions {
		if !slices.Contains(e.clients, s.client.Name) {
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
