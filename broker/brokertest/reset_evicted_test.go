package brokertest

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker"
	"weir/internal/testkit/testwait"
)

// Dropping a stale commit must not hide from a member that the reset has removed it.
func TestStaleCommitOfARemovedMember(t *testing.T) {
	t.Parallel()
	b, ctx := Start(t), testwait.Context(t)
	write(t, client(t, b, kgo.AllowAutoTopicCreation()), "a", "v")
	// A heartbeat would make the member rejoin before it commits.
	member := client(t, b, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("a"), kgo.DisableAutoCommit(),
		kgo.Balancers(kgo.RoundRobinBalancer()), kgo.HeartbeatInterval(5*time.Minute), kgo.SessionTimeout(10*time.Minute),
		kgo.RebalanceTimeout(10*time.Minute), kgo.MetadataMinAge(5*time.Minute))
	records := member.PollFetches(ctx).Records()
	ResetWith(t, b, broker.ResetOptions{AllMembers: true})
	write(t, client(t, b, kgo.AllowAutoTopicCreation()), "a", "v")
	if err := member.CommitRecords(ctx, records...); !errors.Is(err, kerr.UnknownMemberID) {
		t.Errorf("the commit of %d records returned %v, want UNKNOWN_MEMBER_ID", len(records), err)
	}
}
