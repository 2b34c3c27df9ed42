package client

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/status"
	"weir/internal/report/tagged"
	"weir/protocol"
)

// Mirrors asks all brokers how they follow another cluster. The result has zero values for those that
// do not say. It comes with an error if the active broker, which knows the source's topics, is one of them.
func (c *Client) Mirrors(ctx context.Context) ([]status.Mirror, error) {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	all, err := askInStep(ctx, c, detailTimeout, brokers, c.mirror)
	if slices.ContainsFunc(all, func(m status.Mirror) bool { return m.Active }) {
		return all, nil
	}
	return all, cmp.Or(err, errors.New("the broker that copies them is offline"))
}

func (c *Client) mirror(ctx context.Context, broker int32) (status.Mirror, error) {
	q := kmsg.NewPtrDescribeClusterRequest()
	q.UnknownTags.Set(protocol.MirrorTag, nil)
	answer, err := c.Broker(int(broker)).RetriableRequest(ctx, q)
	if err != nil {
		return status.Mirror{}, err
	}
	resp := answer.(*kmsg.DescribeClusterResponse)
	m, err := tagged.JSON[status.Mirror](&resp.UnknownTags, protocol.MirrorTag)
	if m == nil {
		return status.Mirror{}, cmp.Or(err, Failure(resp.ErrorCode, resp.ErrorMessage),
			errors.New("it is not Weir, or a version that reports them only in its log"))
	}
	return *m, nil
}
