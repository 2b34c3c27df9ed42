package brokertest_test

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/broker/control"
	"weir/internal/testkit/testwait"
)

// slowConsumer subscribes to orders and more topics, and does not refresh its metadata by itself.
func slowConsumer(t *testing.T, address, group string, more ...string) *kgo.Client {
	return newClient(t, address, kgo.ClientID(group), kgo.ConsumerGroup(group), kgo.ConsumeTopics(append(more, "orders")...),
		kgo.DisableAutoCommit(), kgo.MetadataMinAge(time.Hour), kgo.MetadataMaxAge(time.Hour), kgo.FetchMaxWait(50*time.Millisecond))
}

func TestWaitCoversATopicThatAMemberHasNotNoticed(t *testing.T) {
	b := brokertest.Start(t)
	kafka := brokertest.Control(t, b)
	kafka.Produce("orders", order("tea"))
	billing, audit := slowConsumer(t, b.Addr(), "billing", "payments"), slowConsumer(t, b.Addr(), "audit")
	for _, c := range []*kgo.Client{billing, audit} {
		mustSucceed(t, c.CommitRecords(t.Context(), receive(t, c, "tea")))
	}
	kafka.WaitCaughtUp("billing") // payments has no records

	// franz-go repeats its first lookups quickly, so a fault keeps it from seeing the topic.
	hidden := kafka.Inject(brokertest.Fault{Keys: []string{"Metadata"}, Delay: time.Hour, Times: -1})
	kafka.Produce("payments", order("4"))
	const cause = `topic "payments"): The topic did not exist when client "billing"`
	wantTimeout(t, cause, func(ctx context.Context) (*control.Group, error) { return kafka.API.WaitCaughtUp(ctx, "billing", 0) })
	wantTimeout(t, "kgo.MetadataMaxAge", func(ctx context.Context) (*control.Group, error) { return kafka.API.WaitPositions(ctx, "billing", 0) })
	kafka.WaitCaughtUp("audit")

	billing.ForceMetadataRefresh()
	hidden.Wait(1)
	hidden.Remove()
	mustSucceed(t, billing.CommitRecords(t.Context(), receive(t, billing, "4")))
	kafka.WaitCaughtUp("billing")
	testwait.Condition(t, "the fact has ended", func() bool {
		found, err := kafka.API.Findings(t.Context())
		return err == nil && len(found.Facts) == 0
	})
}
