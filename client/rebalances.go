package client

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/grouphistory"
)

// detailTimeout limits the wait for details, without which the description of a group is still useful.
const detailTimeout = 5 * time.Second

// Rebalances returns the last rebalances of a group, newest first. Apache Kafka has none. It asks all
// brokers, because the coordinator may have moved. An error names those whose rebalances are missing.
func (c *Client) Rebalances(ctx context.Context, group string) (all []grouphistory.Rebalance, err error) {
	limited, cancel := c.WithTimeout(ctx, detailTimeout)
	defer cancel()
	brokers, err := c.Brokers(limited)
	if err != nil {
		return nil, err
	}
	lists, err := askEach(limited, brokers, func(id int32) ([]grouphistory.Rebalance, error) {
		return c.rebalancesAt(limited, id, group)
	})
	if i := slices.IndexFunc(lists, func(l []grouphistory.Rebalance) bool { return l != nil }); i >= 0 {
		err = joinInLine(err, c.offlineBrokers(ctx, brokers[i]))
	}
	for _, list := range lists {
		all = appendNew(all, list)
	}
	slices.Reverse(all)
	slices.SortStableFunc(all, func(a, b grouphistory.Rebalance) int { return b.Began.Compare(a.Began) })
	return all[:min(len(all), grouphistory.Kept)], err
}

// appendNew adds the rebalances that no other broker has reported. A proxy with a single address
// sends the requests for all brokers to the coordinator.
func appendNew(all, list []grouphistory.Rebalance) []grouphistory.Rebalance {
	return append(all, slices.DeleteFunc(list, func(r grouphistory.Rebalance) bool {
		return slices.ContainsFunc(all, func(x grouphistory.Rebalance) bool {
			return x.Began.Equal(r.Began) && x.Cause == r.Cause && x.Member == r.Member
		})
	})...)
}

func (c *Client) rebalancesAt(ctx context.Context, broker int32, group string) ([]grouphistory.Rebalance, error) {
	resp, err := c.Broker(int(broker)).RetriableRequest(ctx, grouphistory.NewRequest(group))
	if err != nil {
		return nil, err
	}
	groups := resp.(*kmsg.DescribeGroupsResponse).Groups
	switch {
	case len(groups) != 1:
		return nil, fmt.Errorf("the response has %d groups instead of one", len(groups))
	case groups[0].ErrorCode == kerr.GroupAuthorizationFailed.Code:
		return nil, kerr.GroupAuthorizationFailed
	}
	return grouphistory.Attached(&groups[0])
}
