package broker

import (
	"context"

	"weir/internal/report/status"
)

// ClusterStatus is the state of a cluster as one of its brokers reports it.
type ClusterStatus = status.Cluster

// MemberStatus is one node.
type MemberStatus = status.Member

// PartitionStatus is a partition with fewer replicas in sync than it has.
type PartitionStatus = status.Partition

// PartitionTotals counts the partitions of all topics, including those that the user may not describe.
type PartitionTotals = status.Totals

// ReadClusterStatus reads the state of a cluster from the broker at an address (host:port), without
// TLS or a login.
func ReadClusterStatus(ctx context.Context, address string) (*ClusterStatus, error) {
	return status.Read(ctx, address)
}

// Requester sends requests to a broker. A *kgo.Broker is a Requester.
type Requester = status.Requester

// ReadClusterStatusFrom reads the state of a cluster from a broker. The caller chooses how to
// connect, so it can use TLS and log in.
func ReadClusterStatusFrom(ctx context.Context, b Requester) (*ClusterStatus, error) {
	return status.ReadFrom(ctx, b)
}
