package brokertest

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/internal/testkit/testwait"
	"weir/protocol"
)

// commitOnlyB gives the topics a and b a record each, and the empty group g an offset at the end of b.
func commitOnlyB(c *Controller, conn plainConn) {
	c.Produce("a", NewRecord{})
	c.Produce("b", NewRecord{})
	conn.call(&kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
	testwait.Condition(conn.t, "the offset is committed", func() bool {
		q := &kmsg.OffsetCommitRequest{Version: 5, Group: "g", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: "b", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1}}},
		}}
		return conn.call(q).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode == 0
	})
}

func TestEvictedMemberCannotUndoARewind(t *testing.T) {
	t.Parallel()
	b := Start(t)
	c, member, admin := Control(t, b), dialPlain(t, b), dialPlain(t, b)
	commitOnlyB(c, admin)
	wantCommit := func(who string, conn plainConn, want protocol.Code) {
		t.Helper()
		q := &kmsg.OffsetCommitRequest{Version: 5, Group: "g", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
			{Topic: "b", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1}}},
		}}
		if got := protocol.Code(conn.call(q).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode); got != want {
			t.Errorf("the commit of %s got %v, want %v", who, got, want)
		}
	}
	rewind := func() {
		heartbeat := joinAs(member, "classic", "g", "m")
		if code := heartbeat(member); code != protocol.None { // with the id that the member has got
			t.Fatalf("heartbeat: %v", code)
		}
		c.Rewind(Rewinding{Group: "g"})
	}
	rewind()
	wantCommit("the evicted member", member, protocol.UnknownMemberID)
	wantCommit("an administrator", admin, protocol.None)
	member.call(&kmsg.LeaveGroupRequest{Group: "g", MemberID: "m"})
	wantCommit("a member that has left", member, protocol.None)
	rewind()
	joinAs(member, "classic", "g", "m")
	c.Evict("g", "")
	wantCommit("a member that has joined since", member, protocol.None)
}

// wantBehind repeats a wait for the group g, which must not succeed, until its error has a text.
func wantBehind(t *testing.T, c *Controller, text string, topics ...string) {
	t.Helper()
	testwait.Condition(t, "the wait reports "+text, func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		g, err := c.API.WaitCaughtUpIn(ctx, "g", 0, topics...)
		if err == nil {
			t.Fatalf("the wait has ended: %v", g)
		}
		return strings.Contains(err.Error(), text)
	})
}

func TestWaitRemembersTopics(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"rebalance", "evict", "rewind", "reset", "timeout", "leave", "pattern", "manual"} {
		t.Run(name, func(t *testing.T) {
			options := longSessions
			if name == "timeout" {
				options = []Option{
					Set("group.consumer.min.heartbeat.interval.ms", "10"), Set("group.consumer.heartbeat.interval.ms", "10"),
					Set("group.consumer.min.session.timeout.ms", "50"), Set("group.consumer.session.timeout.ms", "50"),
				}
			}
			b := Start(t, options...)
			c, conn := Control(t, b), dialPlain(t, b)
			commitOnlyB(c, conn)
			c.WaitCaughtUp("g")
			switch name {
			case "leave":
				client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("a", "b"))
				if err != nil {
					t.Fatal(err)
				}
				c.WaitPositionsIn("g", "b")
				client.Close()
			case "pattern":
				conn.call(&kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: "g", MemberID: "m", RebalanceTimeoutMillis: 600_000,
					SubscribedTopicRegex: new("[ab]"), Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}})
			case "manual":
				conn.call(&kmsg.OffsetFetchRequest{Version: 5, Group: "g", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "a"}}})
			default:
				joinAs(conn, "consumer", "g", "m")
			}
			switch name {
			case "rebalance":
				c.Rebalance("g")
			case "evict", "pattern":
				c.Evict("g", "")
			case "rewind":
				c.Rewind(Rewinding{Group: "g", Offset: new(int64(1))})
			case "reset":
				ResetWith(t, b, broker.ResetOptions{AllMembers: true})
				commitOnlyB(c, dialPlain(t, b))
			}
			wantBehind(t, c, `no member has the topics ["a"]`)
			c.WaitCaughtUpIn("g", "b")

			conn.hangUp()
			Reset(t, b)
			commitOnlyB(c, dialPlain(t, b))
			c.WaitCaughtUp("g") // the next test does not inherit the topic
		})
	}
}

func TestWaitForNamedTopics(t *testing.T) {
	t.Parallel()
	b := Start(t)
	c := Control(t, b)
	commitOnlyB(c, dialPlain(t, b))
	wantBehind(t, c, "a-0: no committed offset", "a", "b")
	wantBehind(t, c, `topic "typo" does not exist`, "b", "typo")
}
