package flow

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/findings"
	"weir/internal/report/tagged"
	"weir/protocol"
)

// Writer is a client that has written to a topic through one broker.
type Writer struct {
	findings.Client
	Topic string `json:"-"`
	// Records includes aborted records, but no duplicates that the broker has recognized.
	Records int64     `json:"records"`
	First   time.Time `json:"first"` // when the broker appended the first of them
	Last    time.Time `json:"last"`
	// IsHidden replaces Client for a user who may not describe TransactionalID, from which Java derives the client id.
	IsHidden        bool   `json:"hidden,omitempty"`
	TransactionalID string `json:"-"`
}

// Status says what a broker's list of writers covers.
type Status struct {
	Since        time.Time `json:"since"` // the broker's start, or the last reset
	HasForgotten bool      `json:"hasForgotten,omitempty"`
	// Broker is the one that responds, and Brokers are all that are registered. Metadata omits those that are
	// offline, and a proxy can show a cluster as one broker.
	Broker  int32   `json:"broker"`
	Brokers []int32 `json:"brokers"`
}

// Forgotten is the gap of a broker whose Status has HasForgotten.
const Forgotten = "it has seen more producers than it can track"

// NewRequest returns the request for the writers that a broker has seen. Apache Kafka responds with one partition.
func NewRequest() *kmsg.DescribeTopicPartitionsRequest {
	q := &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 1}
	q.UnknownTags.Set(protocol.WritersTag, nil)
	return q
}

// NewResponse attaches each writer to the entry of its topic, so that proxies filter and rename it.
func NewResponse(version int16, all []Writer, s Status) *kmsg.DescribeTopicPartitionsResponse {
	resp := &kmsg.DescribeTopicPartitionsResponse{Version: version}
	tagged.SetJSON(&resp.UnknownTags, protocol.WritersTag, s)
	byTopic := map[string][]Writer{}
	for _, w := range all {
		byTopic[w.Topic] = append(byTopic[w.Topic], w)
	}
	for _, name := range slices.Sorted(maps.Keys(byTopic)) {
		t := kmsg.NewDescribeTopicPartitionsResponseTopic()
		t.Topic = &name
		tagged.SetJSON(&t.UnknownTags, protocol.WritersTag, byTopic[name])
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}

// Attached returns the writers in a response. The status is nil if the broker does not track them.
func Attached(resp *kmsg.DescribeTopicPartitionsResponse) (all []Writer, s *Status, err error) {
	for _, t := range resp.Topics {
		list, err := tagged.JSON[[]Writer](&t.UnknownTags, protocol.WritersTag)
		if err != nil {
			return nil, nil, err
		}
		if list != nil && t.Topic != nil {
			for _, w := range *list {
				w.Topic = *t.Topic
				all = append(all, w)
			}
		}
	}
	s, err = tagged.JSON[Status](&resp.UnknownTags, protocol.WritersTag)
	return all, s, err
}
