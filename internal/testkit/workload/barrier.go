package workload

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/barrier"
	"weir/internal/report/status"
)

// AwaitMetadata waits until every live broker of Weir or Kafka has published the metadata that the
// controller has now, as weir/internal/report/barrier defines it. The client needs Describe on the cluster, and
// must reach all live brokers without a proxy. Nodes that are only controllers need not be reachable.
func AwaitMetadata(ctx context.Context, client *kgo.Client) error {
	return barrier.Await(ctx, remote{client})
}

// remote implements barrier.Cluster.
type remote struct{ client *kgo.Client }

// askLimit limits a request, because a broker that does not respond may be fenced in the meantime.
const askLimit = 5 * time.Second

func (r remote) Committed(ctx context.Context) (int64, error) {
	ids, failures := listBrokers(ctx, r.client)
	for _, id := range ids {
		b, s := r.client.Broker(int(id)), status.Cluster{Leader: -1}
		err := s.ReadQuorum(ctx, b)
		switch {
		case err != nil:
		case s.Stale:
			err = errors.New("there is no active controller, or the broker lacks its metadata")
		case s.Totals == nil: // Kafka
			return s.Committed - 1, nil
		default:
			// Weir's log can end with an entry of Raft that is never published. But a broker that is not
			// stale has caught up with the controller before its response.
			return publishedBy(ctx, b)
		}
		failures = errors.Join(failures, fmt.Errorf("broker %d: %w", id, err))
	}
	return 0, failures
}

func (r remote) Published(ctx context.Context) (map[int32]int64, error) {
	ids, failures := listBrokers(ctx, r.client)
	published := map[int32]int64{}
	for i := 0; i < len(ids); i++ {
		b := r.client.Broker(int(ids[i]))
		offset, err := publishedBy(ctx, b)
		var listed []int32
		if err == nil {
			published[ids[i]] = offset
			listed, err = listBrokers(ctx, b) // the first list may be older than that offset
		}
		if err != nil {
			failures = errors.Join(failures, fmt.Errorf("broker %d: %w", ids[i], err))
		}
		ids = append(ids, slices.DeleteFunc(listed, func(id int32) bool { return slices.Contains(ids, id) })...)
	}
	return published, failures
}

// listBrokers returns the brokers that are not fenced: at least one, or an error.
func listBrokers(ctx context.Context, via kmsg.Requestor) (ids []int32, err error) {
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	response, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(ctx, via)
	if err != nil {
		return nil, fmt.Errorf("list the brokers: %w", err)
	}
	for _, b := range response.Brokers {
		ids = append(ids, b.NodeID)
	}
	return ids, errorIf(len(ids) == 0, "all brokers are fenced")
}

// publishedBy returns the offset of a broker's metadata, which is also the epoch of its features.
func publishedBy(ctx context.Context, b *kgo.Broker) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName, request.ClientSoftwareVersion = "workload", "1"
	response, err := request.RequestWith(ctx, b)
	if err != nil {
		return 0, err
	}
	return response.FinalizedFeaturesEpoch, kerr.ErrorForCode(response.ErrorCode)
}
