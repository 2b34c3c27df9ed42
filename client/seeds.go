package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/status"
)

// DropSilentSeeds makes the client forget the bootstrap servers that neither respond nor fail within
// a limit, if another one responds. kgo sends them requests in turn, and each would time out.
func (c *Client) DropSilentSeeds(ctx context.Context, limit time.Duration) error {
	seeds := c.Client.SeedBrokers()
	addresses, _ := c.Client.OptValue(kgo.SeedBrokers).([]string)
	if len(seeds) < 2 || len(addresses) != len(seeds) {
		return nil
	}
	ctx, cancel := c.WithTimeout(ctx, limit)
	defer cancel()
	errs := make([]error, len(seeds))
	var asked sync.WaitGroup
	for i, seed := range seeds {
		asked.Go(func() {
			q := kmsg.NewPtrMetadataRequest()
			q.Topics = []kmsg.MetadataRequestTopic{}
			_, errs[i] = seed.Request(ctx, q)
		})
	}
	asked.Wait()
	var kept []string
	for i, err := range errs {
		if !errors.Is(err, context.DeadlineExceeded) {
			kept = append(kept, addresses[i])
		}
	}
	if len(kept) == len(seeds) || !slices.Contains(errs, nil) {
		return nil
	}
	return c.Client.UpdateSeedBrokers(kept...)
}

// ExplainOutdated returns the reason why the first bootstrap server closes connections, or nil if it
// reports none. Such a broker still responds to the request for the nodes' health.
func (c *Client) ExplainOutdated(ctx context.Context) error {
	s := status.Cluster{Leader: -1}
	if s.ReadQuorum(ctx, c.Client.SeedBrokers()[0]) != nil || len(s.Problems(false)) == 0 {
		return nil
	}
	return fmt.Errorf("the broker closes connections because its metadata is outdated; use another broker\n%s",
		strings.Join(s.Problems(false), "\n"))
}
