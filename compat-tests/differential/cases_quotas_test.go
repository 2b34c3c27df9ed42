package differential

import (
	"bytes"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// limit sets a quota for the client id of this case only.
func (s *session) limit(key string, value float64) {
	s.t.Helper()
	client := s.prefix
	s.quiet(1, &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "client-id", Name: &client}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: key, Value: value}},
	}}})
	s.awaitMetadata()
	s.client = client
	s.close()
}

// throttled is like ask, but also compares the throttle time, rounded to the given unit. The broker
// mutes a throttled connection, so the next request uses a new one.
func (s *session) throttled(what string, unit time.Duration, version int16, request kmsg.Request) {
	s.t.Helper()
	if r, ok := s.ask(what, version, request).(kmsg.ThrottleResponse); ok {
		ms, _ := r.Throttle()
		s.took(what+": the throttle", time.Duration(ms)*time.Millisecond, unit)
	}
	s.close()
}

// took stores a duration, rounded to the given unit, to compare it.
func (s *session) took(what string, d, unit time.Duration) {
	s.answers = append(s.answers, answer{what: what, err: fmt.Errorf("%v x %v", math.Round(float64(d)/float64(unit)), unit)})
}

// change is like throttled, for requests that create or delete partitions.
func (s *session) change(what string, version int16, request kmsg.Request) {
	s.t.Helper()
	s.throttled(what, 100*time.Second, version, request)
}

// muted is like ask, for a request that exceeds a quota. It also compares whether the broker delays
// the next request on the connection. Only a lower bound of the delay is independent of load.
func (s *session) muted(what string, atLeast time.Duration, version int16, request kmsg.Request) {
	s.t.Helper()
	began := time.Now()
	s.ask(what, version, request)
	s.quiet(2, kmsg.NewPtrApiVersionsRequest())
	s.took("the next request", min(time.Since(began), atLeast), time.Millisecond)
	s.close()
}

func growTo(name string, count int32, validateOnly bool) *kmsg.CreatePartitionsRequest {
	request := kmsg.NewPtrCreatePartitionsRequest()
	topic := kmsg.NewCreatePartitionsRequestTopic()
	topic.Topic, topic.Count = name, count
	request.TimeoutMillis, request.ValidateOnly, request.Topics = 10_000, validateOnly, []kmsg.CreatePartitionsRequestTopic{topic}
	return request
}

// mutationScripts are about controller_mutation_rate (KIP-599).
var mutationScripts = []script{
	{"creation with a quota", 19, 2, 7, func(s *session, v int16) {
		s.create("there", 1)
		s.limit("controller_mutation_rate", 0.01) // a single change uses up the quota
		s.change("a change that uses up the quota", v, createTopics(newTopic(s.topic("a"), 5, 1)))
		s.change("another change", v, createTopics(newTopic(s.topic("b"), 2, 1), newTopic(s.topic("there"), 1, 1), newTopic(s.topic("b c"), 1, 1)))
		only := createTopics(newTopic(s.topic("c"), 3, 1))
		only.ValidateOnly = true
		s.change("validated only", v, only)
		s.change("an existing topic", v, createTopics(newTopic(s.topic("there"), 1, 1)))
		name := s.topic("auto")
		ask := kmsg.NewPtrMetadataRequest()
		ask.Topics, ask.AllowAutoTopicCreation = []kmsg.MetadataRequestTopic{{Topic: &name}}, true
		s.ask("automatic creation", 7, ask)
		time.Sleep(200 * time.Millisecond) // no event reports that the creation was rejected
		ask.AllowAutoTopicCreation = false
		s.ask("after the automatic creation", 7, ask)
		s.client = ""
		s.change("another client", v, createTopics(newTopic(s.topic("d"), 5, 1)))
	}},
	{"validation with a quota", 19, 6, 7, func(s *session, v int16) {
		s.limit("controller_mutation_rate", 0.01) // a single change uses up the quota
		only := createTopics(newTopic(s.topic("a"), 5, 1))
		only.ValidateOnly = true
		s.change("validated only", v, only)
		s.change("again", v, only)
	}},
	{"deletion with a quota", 20, 1, 5, func(s *session, v int16) {
		for _, name := range []string{"a", "b"} {
			s.create(name, 5)
		}
		s.limit("controller_mutation_rate", 0.01) // a single change uses up the quota
		for _, name := range []string{"none", "a", "b", "none"} {
			request := kmsg.NewPtrDeleteTopicsRequest()
			request.TimeoutMillis, request.TopicNames = 10_000, []string{s.topic(name)}
			s.change(name, v, request)
		}
	}},
	{"deletion by id with a quota", 20, 6, 6, func(s *session, v int16) {
		for _, name := range []string{"a", "b", "c"} {
			s.create(name, 5)
		}
		s.limit("controller_mutation_rate", 0.01) // a single change uses up the quota
		for _, name := range []string{"a", "b"} {
			request := kmsg.NewPtrDeleteTopicsRequest()
			request.TimeoutMillis, request.Topics = 10_000, []kmsg.DeleteTopicsRequestTopic{{TopicID: s.ids[name]}}
			s.change(name, v, request)
		}
		request, name := kmsg.NewPtrDeleteTopicsRequest(), s.topic("c")
		request.TimeoutMillis, request.Topics = 10_000, []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}
		s.change("by name", v, request)
	}},
	{"new partitions with a quota", 37, 0, 3, func(s *session, v int16) {
		s.create("a", 2)
		s.limit("controller_mutation_rate", 0.01) // a single change uses up the quota
		s.change("validated only", v, growTo(s.topic("a"), 4, true))
		s.change("another change", v, growTo(s.topic("a"), 5, false))
		s.change("fewer partitions", v, growTo(s.topic("a"), 1, false))
	}},
}

// wide returns a batch of about the given size.
func (s *session) wide(size int) []byte {
	return batch{records: []record{{value: bytes.Repeat([]byte{'x'}, size-70)}}, first: s.start}.encode()
}

// quotaScripts are about the other quotas of clients (KIP-13, KIP-124), and how throttling works
// (KIP-219).
var quotaScripts = []script{
	{"bytes with a quota", 0, 9, 9, func(s *session, v int16) {
		s.create("a", 1)
		s.limit("producer_byte_rate", 1000) // allows a burst of 10 kB
		s.muted("too much", 2500*time.Millisecond, v, s.produce(v, "a", 0, s.wide(12_900)))
		s.throttled("much more", 10*time.Second, v, s.produce(v, "a", 0, s.wide(100_000)))
	}},
	{"bytes with a quota and acks=0", 0, 9, 9, func(s *session, v int16) {
		s.create("a", 1)
		s.limit("producer_byte_rate", 1000)
		request := s.produce(v, "a", 0, s.wide(12_900))
		request.Acks = 0
		s.muted("too much", 2500*time.Millisecond, v, request)
	}},
	{"bytes with a quota", 1, 12, 12, func(s *session, v int16) {
		s.create("a", 1)
		for range 3 {
			s.quiet(9, s.produce(9, "a", 0, s.wide(6000)))
		}
		s.limit("consumer_byte_rate", 1000)
		for _, offset := range []int64{0, 1, 1} {
			request := s.fetch(v, "a", 0, offset)
			request.Topics[0].Partitions[0].PartitionMaxBytes = 1 // the response contains one batch
			// The throttle is between 1 and 3 seconds, depending on the time between the requests.
			s.throttled("from "+itoa(int(offset)), 2*time.Second, v, request)
		}
	}},
	{"request time with a quota", 3, 9, 9, func(s *session, v int16) {
		s.create("a", 1)
		s.fill("a", 0, 1)
		name, group := s.topic("a"), s.topic("group")
		find := kmsg.NewPtrFindCoordinatorRequest()
		find.CoordinatorKey = group
		heartbeat := kmsg.NewPtrHeartbeatRequest()
		heartbeat.Group, heartbeat.MemberID = group, "nobody"
		// Wait until the coordinator is ready, because Kafka creates its topic first.
		s.until(func() bool {
			return s.quiet(3, find).(*kmsg.FindCoordinatorResponse).ErrorCode == 0 && s.quiet(4, heartbeat).(*kmsg.HeartbeatResponse).ErrorCode == 25
		})
		hello := kmsg.NewPtrApiVersionsRequest()
		hello.ClientSoftwareName, hello.ClientSoftwareVersion = "differential", "1"
		s.limit("request_percentage", 1e-6) // every request exceeds the quota
		s.muted("metadata", 500*time.Millisecond, v, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}})
		for _, c := range []struct {
			version int16
			request kmsg.Request
		}{
			{9, s.produce(9, "a", 0, s.wide(100))}, {12, s.fetch(12, "a", 0, 0)}, {5, listOffsets(name, 0, -1)}, {3, find}, {4, heartbeat},
			{7, createTopics(newTopic(s.topic("b"), 1, 1))}, {3, growTo(name, 2, false)}, {4, kmsg.NewPtrListGroupsRequest()},
			{0, kmsg.NewPtrDescribeClusterRequest()}, {3, hello},
		} {
			s.throttled(kmsg.NameForKey(c.request.Key()), time.Second, c.version, c.request)
		}
	}},
}
