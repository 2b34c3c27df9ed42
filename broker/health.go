package broker

import (
	"context"
	"io"

	"weir/broker/internal/node"
	"weir/broker/metrics"
)

// CheckReady returns nil if clients can produce to this broker, or the reason why they cannot. A
// node that is only a controller is ready when the cluster has an active controller.
func (b *Broker) CheckReady() error { return node.Of(b).CheckReady() }

// CheckServing is like CheckReady, but does not require an active controller. Without one, brokers
// continue to serve the partitions that they lead, so load balancers should keep them.
func (b *Broker) CheckServing() error { return node.Of(b).CheckServing() }

// CheckInSync returns nil if the broker is ready and all of its replicas are in sync, or the reason
// why not. After a restart of this broker, the next broker of the cluster should restart only then:
// a partition with two replicas behind may refuse producers (min.insync.replicas).
func (b *Broker) CheckInSync() error { return node.Of(b).CheckInSync() }

// WriteMetrics writes the metrics of the broker in Prometheus' text format. docs/reference/metrics.md lists
// them. They do not include metrics of the Go runtime, which belong to the whole process. While a disk
// hangs, the values that depend on it are omitted.
func (b *Broker) WriteMetrics(ctx context.Context, w io.Writer) error {
	return node.Of(b).WriteMetrics(ctx, w)
}

// Traffic returns counts of the broker's work for clients since its last start.
func (b *Broker) Traffic() metrics.Traffic { return node.Of(b).Traffic() }
