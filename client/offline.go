package client

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"weir/internal/report/offline"
	"weir/internal/report/status"
	"weir/protocol"
)

// OfflineError is the error for a partition without a leader.
type OfflineError struct {
	Replicas []int32
	why      offline.Diagnosis // zero if it is unknown
}

// WhyOffline returns the error for a partition without a leader. It has the cause if p comes from
// TopicMetadata.
func WhyOffline(p kadm.PartitionDetail) error {
	if e, ok := errors.AsType[*OfflineError](p.Err); ok {
		return e
	}
	return &OfflineError{Replicas: p.Replicas}
}

// addOfflineErrors gives each partition without a leader an OfflineError.
func addOfflineErrors(m kadm.Metadata) {
	running := m.Brokers.NodeIDs()
	for _, t := range m.Topics {
		for n, p := range t.Partitions {
			if p.Leader < 0 && errors.Is(p.Err, kerr.LeaderNotAvailable) {
				e := &OfflineError{Replicas: p.Replicas}
				e.why.Add(p.Replicas, p.OfflineReplicas, running)
				p.Err = e
				t.Partitions[n] = p
			}
		}
	}
}

// Error implements error.
func (e *OfflineError) Error() string {
	ids := make([]string, len(e.Replicas))
	for i, id := range e.Replicas {
		ids[i] = strconv.Itoa(int(id))
	}
	switch {
	case len(e.why.WithoutDir) > 0:
		return "it is offline: " + e.why.Cause()
	case len(ids) == 1 && len(e.why.Down) == 1:
		return "it is offline: broker " + ids[0] + ", which has its only replica, is offline"
	case len(ids) == 1:
		return "it is offline: its only replica, on broker " + ids[0] + ", is unavailable"
	}
	return "it is offline: it has no leader among its replicas on brokers " + strings.Join(ids, ", ")
}

// Unwrap returns Kafka's error.
func (e *OfflineError) Unwrap() error { return kerr.LeaderNotAvailable }

// ErrNoLeader ends a sentence about partitions of an internal topic that are offline.
var ErrNoLeader = errors.New("no leader")

// IsOffline reports whether a partition without a leader can be the cause of an error.
func IsOffline(err error) bool {
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok && len(shards.Errs) > 0 {
		err = shards.Errs[0].Err
	}
	if e, ok := errors.AsType[*Exception](err); ok && e.Code != protocol.None {
		err = errors.Join(err, kerr.ErrorForCode(int16(e.Code)))
	}
	return errors.Is(err, ErrNoLeader) || errors.Is(err, kerr.LeaderNotAvailable) ||
		errors.Is(err, kerr.CoordinatorNotAvailable)
}

// DiagnoseOffline says what the cluster's offline partitions wait for. It explains another failure, so it
// outlasts ctx, and returns a diagnosis without partitions if it fails itself.
func (c *Client) DiagnoseOffline(ctx context.Context) offline.Diagnosis {
	return c.diagnoseOffline(context.WithoutCancel(ctx))
}

func (c *Client) diagnoseOffline(ctx context.Context) offline.Diagnosis {
	ctx, cancel := c.WithTimeout(ctx, 3*askAnother)
	defer cancel()
	d, _ := firstResult(ctx, func() (offline.Diagnosis, error) { return status.ReadOffline(ctx, c.Client) })
	return d
}

// WarnAfter is how long a command waits for a broker before it says so.
const WarnAfter = 5 * time.Second

// WarnOfMissingDirs is for producers and consumers that would otherwise wait silently. Unless stop is
// called within WarnAfter, it warns once if partitions wait for a log directory, which needs an operator.
func (c *Client) WarnOfMissingDirs(ctx context.Context, server string) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	timer := time.AfterFunc(WarnAfter, func() {
		defer close(done)
		if d := c.diagnoseOffline(ctx); len(d.WithoutDir) > 0 {
			c.log.warn(d.Summary(), "org.apache.kafka.clients.NetworkClient")
			fmt.Fprintln(c.log.out(), d.Advice(server))
		}
	})
	return func() {
		if cancel(); !timer.Stop() {
			<-done
		}
	}
}
