package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/flow"
	"weir/protocol"
)

// ErrNoWriters means that no broker tracks who writes to its topics. ErrNoFindings lists the causes.
var ErrNoWriters = errors.New("the cluster does not report its producers")

// Writers returns the clients that have written to the topics that the user may describe. All brokers have counted
// their records at least since the returned time. An error other than ErrNoWriters says which may be missing.
func (c *Client) Writers(ctx context.Context) (all []flow.Writer, since time.Time, err error) {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return nil, since, err
	}
	type result struct {
		writers   []flow.Writer
		status    *flow.Status
		isUnaware bool
	}
	results, err := askInStep(ctx, c, detailTimeout, brokers, func(ctx context.Context, id int32) (r result, _ error) {
		resp, err := c.Broker(int(id)).RetriableRequest(ctx, flow.NewRequest())
		if err == nil {
			r.writers, r.status, err = flow.Attached(resp.(*kmsg.DescribeTopicPartitionsResponse))
		}
		r.isUnaware = err == nil && r.status == nil || err != nil && Is(permanent(err), protocol.UnsupportedVersion)
		switch {
		case r.isUnaware:
			err = errors.New("it does not report its producers")
		case err == nil && r.status.HasForgotten:
			err = errors.New(flow.Forgotten)
		}
		return r, err
	})
	var registered []int32
	asked, isUnaware := map[int32]bool{}, false
	for i, r := range results {
		if isUnaware = isUnaware || r.isUnaware; r.status == nil {
			asked[brokers[i].ID] = true // err names it
		} else if !asked[r.status.Broker] {
			asked[r.status.Broker], all, registered = true, append(all, r.writers...), append(registered, r.status.Brokers...)
			since = slices.MaxFunc([]time.Time{since, r.status.Since}, time.Time.Compare)
		}
	}
	if since.IsZero() && isUnaware {
		return nil, since, ErrNoWriters
	}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(registered))) {
		if !asked[id] {
			err = joinInLine(err, fmt.Errorf("broker %d: it is offline, or hidden by a proxy", id))
		}
	}
	return all, since, err
}
