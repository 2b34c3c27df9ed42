package store

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"weir/broker/brokertest"
	"weir/internal/testkit/testwait"
)

// The next change creates the topic again, without reusing an id, and the other registry follows.
func TestDeletedTopic(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, brokertest.Set("group.initial.rebalance.delay.ms", "0"))
	nodes := []*node{startNode(t, b.Addr()), startNode(t, b.Addr())}
	register := func(subject string) (response string) {
		testwait.Condition(t, "the registration succeeds", func() bool {
			var err error
			response, err = nodes[0].register(subject, field(subject))
			return err == nil
		})
		for _, n := range nodes {
			testwait.Condition(t, "each registry has only "+subject, func() bool {
				return slices.Equal(n.store.subjects(), []string{subject})
			})
		}
		return response
	}
	first := register("a")
	if _, err := kadm.NewClient(nodes[0].store.client).DeleteTopic(t.Context(), "_schemas"); err != nil {
		t.Fatal(err)
	}
	const idBytes = len(`{"id":1`)
	if second := register("b"); second[:idBytes] == first[:idBytes] {
		t.Errorf("the id is reused: %s, then %s", first, second)
	}
}
