package brokertest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/testkit/testwait"
	"weir/protocol"
)

func TestControlOfShareAndStreamsGroups(t *testing.T) {
	t.Parallel()
	b := Start(t, longSessions...)
	c := Control(t, b)
	c.CreateTopic(Topic{Name: "a"})
	for _, kind := range []string{"share", "streams"} {
		joinAs(dialPlain(t, b), kind, kind, "m")
		if g, err := c.API.Describe(t.Context(), kind); err != nil || g.Type != kind || len(g.Members) != 1 ||
			len(g.Partitions) != 1 {
			t.Fatalf("%s: got %v, %v", kind, g, err)
		}
		c.Rebalance(kind)
		if g, err := c.API.Describe(t.Context(), kind); err != nil || len(g.Members) > 0 {
			t.Errorf("%s after the rebalance: %v, %v", kind, g, err)
		}
	}
}

// shareSession is the session of the member m of the group s, with both partitions of a topic.
type shareSession struct {
	plainConn
	topic [16]byte
	epoch int32
}

// request returns the next ShareFetch, which accepts offset 0 of some partitions.
func (s *shareSession) request(wait time.Duration, accept ...int32) *kmsg.ShareFetchRequest {
	q := &kmsg.ShareFetchRequest{Version: 1, GroupID: new("s"), MemberID: new("m"), ShareSessionEpoch: s.epoch,
		MaxWaitMillis: int32(wait.Milliseconds()), MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 10, BatchSize: 10,
		Topics: []kmsg.ShareFetchRequestTopic{{
			TopicID: s.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}, {Partition: 1}},
		}}}
	for _, p := range accept {
		q.Topics[0].Partitions[p].AcknowledgementBatches = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
			{AcknowledgeTypes: []int8{1}},
		}
	}
	s.epoch++
	return q
}

// events returns the records and the errors in a ShareFetch response.
func (s *shareSession) events(resp kmsg.Response) (all []string) {
	r := resp.(*kmsg.ShareFetchResponse)
	if r.ErrorCode != 0 {
		return []string{fmt.Sprint("error ", r.ErrorCode)}
	}
	for _, topic := range r.Topics {
		for _, p := range topic.Partitions {
			for _, a := range p.AcquiredRecords {
				all = append(all, fmt.Sprintf("%d: offset %d", p.Partition, a.FirstOffset))
			}
			if p.ErrorCode != 0 || p.AcknowledgeErrorCode != 0 {
				all = append(all, fmt.Sprintf("%d: errors %d, %d", p.Partition, p.ErrorCode, p.AcknowledgeErrorCode))
			}
		}
	}
	slices.Sort(all)
	return all
}

// accept accepts an offset with a ShareAcknowledge, and returns the error codes of the response and
// of the partition.
func (s *shareSession) accept(partition int32, offset int64) []string {
	q := &kmsg.ShareAcknowledgeRequest{Version: 1, GroupID: new("s"), MemberID: new("m"), ShareSessionEpoch: s.epoch,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: s.topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
			Partition: partition, AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
				{FirstOffset: offset, LastOffset: offset, AcknowledgeTypes: []int8{1}},
			},
		}}}}}
	s.epoch++
	r := s.call(q).(*kmsg.ShareAcknowledgeResponse)
	codes := []string{fmt.Sprint(r.ErrorCode)}
	for _, topic := range r.Topics {
		codes = append(codes, fmt.Sprint(topic.Partitions[0].ErrorCode))
	}
	return codes
}

func TestShareFaults(t *testing.T) {
	t.Parallel()
	b := Start(t, append(longSessions, Set("group.share.assignment.interval.ms", "0"),
		Set("group.share.max.record.lock.duration.ms", "600000"), Set("group.share.record.lock.duration.ms", "600000"))...)
	c := Control(t, b)
	c.CreateTopic(Topic{Name: "a", Partitions: 2})
	s := &shareSession{plainConn: dialPlain(t, b)}
	s.topic = s.call(&kmsg.MetadataRequest{Version: 12}).(*kmsg.MetadataResponse).Topics[0].TopicID
	want := func(got []string, want ...string) {
		t.Helper()
		if !slices.Equal(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	heartbeat := joinAs(s.plainConn, "share", "s", "m")
	testwait.Condition(t, "the member has both partitions and their start offsets", func() bool {
		if code := heartbeat(s.plainConn); code != protocol.None {
			t.Fatalf("heartbeat: %v", code)
		}
		s.call(s.request(0))
		g, err := c.API.Describe(t.Context(), "s")
		return err == nil && g.Partitions[0].Committed != nil && g.Partitions[1].Committed != nil &&
			g.Partitions[0].MemberID != "" && g.Partitions[1].MemberID != ""
	})
	c.WaitPositions("s")
	for p := range int32(2) {
		c.Produce("a", NewRecord{Partition: &p})
		want(s.events(s.call(s.request(time.Hour))), fmt.Sprintf("%d: offset 0", p))
	}

	// A ShareFetch that waits while a fault is added gets no later record.
	begun := c.Inject(Fault{Keys: []string{"ShareFetch"}, Delay: time.Nanosecond})
	q := s.request(time.Hour)
	s.send(q)
	begun.Wait(1)
	c.Inject(Fault{Keys: []string{"ShareFetch"}, Group: "s", Topic: "a", Partition: new(int32(1)),
		Error: "NOT_LEADER_OR_FOLLOWER"})
	c.Produce("a", NewRecord{}, NewRecord{Partition: new(int32(1))})
	want(s.events(s.receive(q)))
	want(s.events(s.call(s.request(time.Hour, 0, 1))), "0: offset 1", "1: errors 6, 6")
	want(s.events(s.call(s.request(time.Hour))), "1: offset 1")

	// Failed acknowledgements are not applied, and the session continues.
	c.Inject(Fault{Keys: []string{"ShareAcknowledge"}, Topic: "a", Partition: new(int32(1)), Error: "KAFKA_STORAGE_ERROR"})
	want(s.accept(0, 1), "0", "0")
	want(s.accept(1, 0), "0", "56")
	want(s.accept(1, 0), "0", "0")
	c.Inject(Fault{Keys: []string{"ShareAcknowledge"}, Error: "KAFKA_STORAGE_ERROR", After: true})
	want(s.accept(1, 1), "0", "56")
	c.WaitCaughtUp("s")

	c.Inject(Fault{Keys: []string{"ShareAcknowledge", "ShareFetch"}, Error: "SHARE_SESSION_NOT_FOUND", Times: 2})
	want(s.accept(0, 0), "122", "122")
	want(s.events(s.call(s.request(time.Hour))), "error 122")

	// After a restart, only the share coordinator has the state.
	c.Crash(AllBrokers)
	c.Start(AllBrokers)
	c.WaitCaughtUp("s")
}
