package console

import (
	"context"
	"net/http"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/config"
	"weir/internal/report/permits"
)

// limitMoves sets the speed limit of the form, if there is one. The console calls it before the
// partitions begin to move.
func (c *cluster) limitMoves(r *http.Request, replicas map[client.TopicPartition][]int32) error {
	typed := strings.TrimSpace(r.PostFormValue("limit"))
	if typed == "" {
		return nil
	}
	rate, err := strconv.ParseInt(config.ParseAmount("limit.bytes", withoutSuffix(typed, "per second")), 10, 64)
	if err != nil || rate <= 0 {
		return invalid("Enter the replication throttle in bytes per second, such as 10MB.")
	}
	m, err := c.admin.Metadata(r.Context())
	if err != nil {
		return err
	}
	current := map[client.TopicPartition][]int32{}
	for p := range replicas {
		current[p] = m.Topics[p.Topic].Partitions[p.Partition].Replicas
	}
	running, err := c.ListReassignments(r.Context())
	if err != nil {
		return err
	}
	return c.LimitCopies(r.Context(), client.PlanCopies(running, replicas, current), rate)
}

// findCopyLimit returns the limit of the brokers that run, or 0.
func (c *cluster) findCopyLimit(ctx context.Context, brokers []brokerRow) int64 {
	if permits.LacksOnCluster(ctx, kmsg.ACLOperationDescribeConfigs) {
		return 0
	}
	var running []int32
	for _, b := range brokers {
		if b.Up {
			running = append(running, b.ID)
		}
	}
	return c.FindCopyLimit(ctx, running)
}
