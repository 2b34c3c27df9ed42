package client

import (
	"context"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/protocol"
	"weir/proxy"
	"weir/proxy/filter"
)

// loading is a filter that answers some requests as a broker does that still loads its groups and
// transactions.
type loading struct{ codes chan protocol.Code }

func (l loading) code(result *int16) {
	select {
	case code := <-l.codes:
		*result = int16(code)
	default:
	}
}

func (l loading) Hooks() []filter.Hook {
	return []filter.Hook{
		filter.OnResponse(func(_ *filter.Exchange, r *kmsg.ListGroupsResponse) error {
			l.code(&r.ErrorCode)
			return nil
		}),
		filter.OnResponse(func(_ *filter.Exchange, r *kmsg.ListTransactionsResponse) error {
			l.code(&r.ErrorCode)
			return nil
		}),
	}
}

// A committed offset can be beyond the end, for example after an unclean election. Such a partition
// has no known lag, and does not hide the lag of others.
func TestLagIsNeverNegative(t *testing.T) {
	c, err := New(Properties{"bootstrap.servers": brokertest.Start(t).Addr()}, Admin, io.Discard,
		kgo.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := c.ProduceSync(ctx, &kgo.Record{Topic: "ahead"}, &kgo.Record{Topic: "behind"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	var offsets kadm.Offsets
	offsets.AddOffset("ahead", 0, 5, -1)
	offsets.AddOffset("behind", 0, 0, -1)
	if err := kadm.NewClient(c.Client).CommitAllOffsets(ctx, "g", offsets); err != nil {
		t.Fatal(err)
	}
	lags, err := c.GroupLags(ctx, []Group{{ID: "g"}})
	if err != nil {
		t.Fatal(err)
	}
	want := []GroupPartition{{Topic: "ahead", Committed: 5, End: 1, Lag: -1, OutOfRange: true}, {Topic: "behind", End: 1, Lag: 1}}
	if !slices.Equal(lags[0].Partitions, want) || lags[0].Sum() != 1 {
		t.Errorf("got %+v, want %+v", lags[0], want)
	}
}

// Lists of groups and transactions wait for a coordinator that is not ready yet.
func TestListsWaitForCoordinators(t *testing.T) {
	b := brokertest.Start(t)
	not := loading{make(chan protocol.Code, 2)}
	p, err := proxy.Start(proxy.Config{Clusters: []proxy.Cluster{{Upstream: []string{b.Addr()}, Listen: "127.0.0.1:0",
		Filters: []filter.Filter{not}}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	c, err := New(Properties{"bootstrap.servers": p.Addr()}, "test", io.Discard, kgo.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	if err := c.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	err = kadm.NewClient(c.Client).CommitAllOffsets(t.Context(), "g", kadm.Offsets{"t": {0: {Topic: "t", At: 1}}})
	if err != nil {
		t.Fatal(err)
	}
	not.codes <- protocol.CoordinatorLoadInProgress
	not.codes <- protocol.CoordinatorNotAvailable
	if groups, err := c.ListGroups(t.Context(), nil, nil); err != nil || len(groups) != 1 || groups[0].ID != "g" {
		t.Errorf("groups: %v, %v", groups, err)
	}
	not.codes <- protocol.CoordinatorLoadInProgress
	if _, err := c.ListTransactions(t.Context(), TransactionFilter{Duration: -1}); err != nil {
		t.Error("transactions:", err)
	}
	if len(not.codes) > 0 {
		t.Errorf("%d errors were not met", len(not.codes))
	}
}
