package commands

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/broker/fault"
	"weir/client"
	"weir/client/peek"
	"weir/internal/report/grouphistory"
	"weir/internal/testkit/testwait"
)

func showBilling(ctx context.Context, s *Session) error { return s.Group(ctx, "billing") }

type billingJSON struct {
	Partitions []client.GroupPartition
	Rebalances []grouphistory.Rebalance

	OldestUnreadError string
}

func (s shell) billing() (g billingJSON) {
	s.Helper()
	s.JSON = true
	if err := json.Unmarshal([]byte(s.session(showBilling)), &g); err != nil {
		s.Fatal(err)
	}
	return g
}

// joinBilling adds a member that does nothing more, so the rebalance keeps waiting for its assignment.
func (s shell) joinBilling(clientID, reason string) {
	s.Helper()
	c := s.client(kgo.ClientID(clientID))
	q := kmsg.NewPtrJoinGroupRequest()
	q.Group, q.ProtocolType, q.InstanceID, q.Reason = "billing", "test", new("instance"), &reason
	q.SessionTimeoutMillis, q.RebalanceTimeoutMillis = 600_000, 600_000
	q.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "p"}}
	s.await("the member has joined", func() bool {
		resp, err := q.RequestWith(s.Context(), c)
		return err == nil && resp.ErrorCode == 0
	})
}

func TestRebalancesOfGroup(t *testing.T) {
	t.Parallel()
	cluster := brokertest.StartCluster(t, 3, brokertest.Set("offsets.topic.num.partitions", "1"))
	kafka := brokertest.Control(t, cluster)
	sh := shell{t, Options{Server: cluster.Broker(1).Addr()}}
	sh.joinBilling("shop\x1b[2J", "first\nstart")
	var r []grouphistory.Rebalance
	sh.await("the rebalance is reported", func() bool { r = sh.billing().Rebalances; return len(r) > 0 })
	name := func(m grouphistory.Member) string { return `shop\x1b[2J@127.0.0.1 …` + m.ID[len(m.ID)-4:] + "  " }
	sh.contains(sh.session(showBilling), " recent rebalance",
		" (running)  "+name(r[0].Member)+name(r[0].WaitedFor)+`the member joined: "first\nstart"`)

	// The former coordinator keeps its rebalance.
	if _, err := kafka.API.MoveLeader(testwait.Context(t), "__consumer_offsets", 0, nil); err != nil {
		t.Fatal(err)
	}
	sh.joinBilling("shop", "second start")
	sh.await("both brokers report a rebalance", func() bool {
		got := sh.billing().Rebalances
		last := len(got) - 1
		return last > 0 && got[0].Reason == "second start" && got[0].State == grouphistory.Running &&
			got[last].Reason == "first\nstart" && got[last].State == grouphistory.Interrupted
	})

	for _, id := range []int32{2, 3} {
		kafka.Inject(brokertest.Fault{Keys: []string{"DescribeGroups"}, Broker: &id, Times: fault.Always,
			Error: "GROUP_AUTHORIZATION_FAILED"})
	}
	sh.JSON = true
	sh.contains(sh.try("", showBilling),
		fmt.Sprintf(`"rebalancesError": "broker 2: %v; broker 3: %[1]v"`, kerr.GroupAuthorizationFailed))
}

func TestStalledBrokerDoesNotHideOtherAges(t *testing.T) {
	t.Parallel()
	cluster := brokertest.StartCluster(t, 2)
	kafka := brokertest.Control(t, cluster)
	var lag client.GroupLag
	for i, topic := range []string{"stalled", "healthy"} {
		kafka.Produce(topic, brokertest.NewRecord{})
		if _, err := kafka.API.MoveLeader(testwait.Context(t), topic, 0, new(int32(i+1))); err != nil {
			t.Fatal(err)
		}
		lag.Partitions = append(lag.Partitions, slices.Repeat([]client.GroupPartition{{Topic: topic, End: 1, Lag: 1}}, 20)...)
	}
	stall := kafka.Inject(brokertest.Fault{Keys: []string{"Fetch"}, Topic: "stalled", Delay: time.Hour, Times: -1})
	sh, limit := shell{t, Options{Server: cluster.Broker(1).Addr()}}, 50*time.Millisecond
	sh.await("the healthy broker is read", func() (isRead bool) {
		sh.session(func(ctx context.Context, s *Session) error {
			limit = min(2*limit, time.Minute) // a busy machine needs longer
			ctx, cancel := context.WithTimeout(ctx, limit)
			defer cancel()
			oldest, err := peek.FindOldestUnread(ctx, s.Client, &lag)
			isRead = !oldest.IsZero() && err != nil
			return nil
		})
		return isRead && stall.Hits() > 0
	})
}

func TestRebalancesNeedPermission(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, brokertest.Set("allow.everyone.if.no.acl.found", "true"),
		brokertest.Set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"))
	sh := shell{t, Options{Server: b.Addr()}}
	sh.joinBilling("shop", "")
	c := sh.client()
	rebalances := func() int {
		resp, err := grouphistory.NewRequest("billing").RequestWith(t.Context(), c.Broker(1))
		if err != nil {
			t.Fatal(err)
		}
		list, err := grouphistory.Attached(&resp.Groups[0])
		if err != nil {
			t.Fatal(err)
		}
		return len(list)
	}
	if n := rebalances(); n != 1 {
		t.Fatalf("got %d rebalances, want 1", n)
	}
	onlyAlice := kadm.NewACLs().Allow("User:alice").AllowHosts().Groups("billing").Operations(kadm.OpDescribe).
		ResourcePatternType(kadm.ACLPatternLiteral)
	if _, err := kadm.NewClient(c).CreateACLs(t.Context(), onlyAlice); err != nil {
		t.Fatal(err)
	}
	testwait.Condition(t, "the rebalances are hidden", func() bool { return rebalances() == 0 })
}

func TestOldestUnreadRecord(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t)
	kafka := brokertest.Control(t, b)
	sh := shell{t, Options{Server: b.Addr()}}
	kafka.CreateTopic(brokertest.Topic{Name: "t", Config: map[string]string{"retention.ms": "-1"}})
	daysAgo := func(n int) time.Time { return time.Now().Add(-time.Duration(n) * 25 * time.Hour) }
	for _, days := range []int{9, 6, 3} {
		kafka.Produce("t", brokertest.NewRecord{Value: []byte("x"), Timestamp: new(daysAgo(days).UnixMilli())})
	}
	if err := sh.transaction("shop", "aborted").EndTransaction(t.Context(), kgo.TryAbort); err != nil {
		t.Fatal(err)
	}
	kafka.Records("t") // waits for the marker
	admin := kadm.NewClient(sh.client())
	at := func(offset int64) (o kadm.Offsets) {
		o.AddOffset("t", 0, offset, -1)
		return o
	}
	commit := func(offset int64) {
		if err := admin.CommitAllOffsets(t.Context(), "billing", at(offset)); err != nil {
			t.Fatal(err)
		}
	}
	commit(1)
	sh.contains(sh.session(showBilling), "1 partition; the oldest unread record is 6 days old\n")
	if _, err := admin.DeleteRecords(t.Context(), at(2)); err != nil {
		t.Fatal(err)
	}
	sh.contains(sh.session(showBilling), "1 partition; the oldest unread record is 3 days old\n")
	commit(3)
	sh.await("an aborted record has no age", func() bool {
		p := sh.billing().Partitions[0]
		return p.Lag == 2 && p.OldestUnread.IsZero()
	})

	commit(2)
	kafka.Inject(brokertest.Fault{Keys: []string{"Fetch"}, Topic: "t", Error: "CORRUPT_MESSAGE"})
	sh.contains(sh.try("", showBilling), "warning: the age of the oldest unread record is not known exactly: "+
		"cannot read partition 0 of topic t: CORRUPT_MESSAGE")

	kafka.Inject(brokertest.Fault{Keys: []string{"Fetch"}, Topic: "t", Error: "CORRUPT_MESSAGE"})
	sh.contains(sh.billing().OldestUnreadError, "cannot read partition 0 of topic t")

	// A doubt about another partition must not hide the failure.
	kafka.Inject(brokertest.Fault{Keys: []string{"Fetch"}, Topic: "t", Error: "CORRUPT_MESSAGE"})
	sh.session(func(ctx context.Context, s *Session) error {
		l := &client.GroupLag{Unknown: 1, Partitions: []client.GroupPartition{{Topic: "t", Committed: 2, End: 3, Lag: 1}}}
		if _, err := peek.FindOldestUnread(ctx, s.Client, l); !errors.Is(err, kerr.CorruptMessage) {
			t.Errorf("got the error %v, want CORRUPT_MESSAGE", err)
		}
		return nil
	})
}
