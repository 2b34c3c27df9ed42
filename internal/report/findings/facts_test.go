package findings

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/partitioner"
	"weir/protocol"
)

func TestLoopIsStuckWithoutCommitsOrNewRecords(t *testing.T) {
	who := NewReader(rdClient, orders)
	for name, c := range map[string]struct {
		committed               int64
		rewinds, restarts, want bool
	}{
		"seeks to a bad first record":     {committed: -1, rewinds: true, want: true},
		"crashes at a record":             {committed: 2, restarts: true, want: true},
		"reads everything at each start":  {committed: -1, restarts: true},
		"others with its client id start": {committed: 2},
		"others with its client id loop":  {committed: 3, rewinds: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newGroupScene(t, c.committed, 3)
			for conn := range uint64(7) {
				s.want()
				if c.restarts {
					s.NoteOffsetFetch(s.now, "billing", rdClient, conn+1, orders, c.committed)
				}
				s.NoteDelivery(s.now, who, 2, c.rewinds && conn > 0)
				s.run(10*time.Second, 0)
			}
			if c.want {
				s.want("warning stuck-offset", "Offset 2 of partition 0", "7 times")
				s.run(time.Minute, 0)
			}
			s.want()
		})
	}
}

func TestIdleMemberBesideUnassignedPartition(t *testing.T) {
	s := newGroupScene(t, -1, 0)
	s.group.Members[0].Assigned = nil
	s.run(time.Minute, 0)
	s.want("uneven-members", "Restart a consumer")
}

func TestExplicitPartitionsAreOnlyAFact(t *testing.T) {
	splits := 0
	for key := range 20 {
		s := newScene(t)
		s.writeKeys(javaClient, 2, key, key+1, func([]byte, int32) int32 { return 0 })
		s.writeKeys(rdClient, 2, key, key+1, func([]byte, int32) int32 { return 1 })
		s.want()
		facts, _ := s.Facts(s.now, Present{})
		splits += len(facts)
	}
	if splits == 0 {
		t.Error("there was no fact")
	}
}

func TestSaramasPartitioner(t *testing.T) {
	if p := partitioner.FNV1a([]byte("a"), 1000); p != 76 { // 0xe40c292c is -468965076
		t.Errorf("got partition %d", p)
	}
	for _, other := range []func([]byte, int32) int32{partitioner.Murmur2, partitioner.CRC32} {
		s := newScene(t)
		s.writeKeys(javaClient, 6, 0, 10, other)
		s.writeKeys(Client{ID: "sarama"}, 6, 0, 10, partitioner.FNV1a)
		s.want("warning mixed-partitioners", "FNV-1a", "Producer.Partitioner")
	}
}

func TestInferencesAreNotWarnings(t *testing.T) {
	for software, want := range map[string][]string{"kafkajs": nil, "librdkafka": {"notice member-timeouts"}} {
		s := newScene(t)
		for range 3 {
			s.NoteTimeout(s.now, Timeout{Group: "billing", Client: Client{Software: software}, IsInferred: true})
		}
		s.want(want...)
	}
	for software, want := range map[string][]string{"weir": nil, "librdkafka": {"notice producer-churn"}} {
		s := newScene(t)
		for id := range int64(105) {
			s.NoteProducerUse(s.now, ProducerUse{ID: id, Client: Client{Software: software}, Topic: "orders", Records: 1, IsClosed: true})
		}
		s.EvaluateProducers(s.now, 0)
		s.want(want...)
	}
}

func TestRecognize(t *testing.T) {
	for _, c := range []struct {
		id, assignor string
		subscription byte
		usedVersion0 bool
		want         string
	}{
		{"app", "RoundRobinAssigner", 0, false, "heartbeat()"},
		{"app", "roundrobin", 0, true, "event loop"},
		{"aiokafka-0.12.0", "sticky", 0, true, "event loop"},
		{"app", "roundrobin", 1, true, "session.timeout.ms"},
		{"app", "roundrobin", 0, false, "session.timeout.ms"},
		{"sarama", "roundrobin", 0, true, "Session.Timeout"},
	} {
		who := Client{ID: c.id}
		who.Software = who.Recognize(&kmsg.JoinGroupRequest{Protocols: []kmsg.JoinGroupRequestProtocol{
			{Name: c.assignor, Metadata: []byte{0, c.subscription}},
		}}, c.usedVersion0)
		if got := sessionAdvice.to(who); !strings.Contains(got, c.want) {
			t.Errorf("%+v gets the advice %q", c, got)
		}
	}
}

func TestRejectionsAreLoggedAtALimitedRate(t *testing.T) {
	for clients, want := range map[int]int{1: 3, 1000: 60} {
		s, logged := newScene(t), 0
		for i := range 1800 {
			x := Rejection{Client: Client{ID: fmt.Sprint(i % clients)}, Topic: "orders", Code: protocol.InvalidRecord}
			if _, isDue := s.NoteRejection(s.now, x, ""); isDue {
				logged++
			}
			s.pass(100 * time.Millisecond)
		}
		if logged != want {
			t.Errorf("%d clients caused %d lines in 3 minutes, want %d", clients, logged, want)
		}
		s.pass(s.times.Window)
		if facts, overflowed := s.Facts(s.now, Present{}); len(facts) > 0 || overflowed {
			t.Errorf("%d facts have not expired", len(facts))
		}
	}
}

func TestChurnNamesTheTopicOfMostProducers(t *testing.T) {
	s := newScene(t)
	s.NoteProducerUse(s.now, ProducerUse{ID: -1, Client: rdClient, Topic: "audit", Records: 1, IsClosed: true})
	for id := range int64(100) {
		s.NoteProducerUse(s.now, ProducerUse{ID: id, Client: rdClient, Topic: "orders", Records: 1, IsClosed: true})
	}
	s.EvaluateProducers(s.now, 0)
	s.want("producer-churn", `topic "orders"`)
}

func TestUnstableOffsetsEndWithTheRetries(t *testing.T) {
	s := newScene(t)
	if _, isDue := s.NoteRejection(s.now, Rejection{Group: "billing", Code: protocol.UnstableOffsetCommit}, ""); isDue {
		t.Error("a step of the protocol is logged")
	}
	for _, want := range []int{1, 0} {
		if facts, _ := s.Facts(s.now, Present{}); len(facts) != want {
			t.Errorf("got %v, want %d facts", facts, want)
		}
		s.pass(6 * time.Second)
	}
}
