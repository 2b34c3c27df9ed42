package broker

import (
	"context"

	"weir/broker/internal/node"
)

// Reset resets the broker to the state after its first start, for example between two tests. It
// removes all topics, records, groups, transactions, users, access control entries, quotas and
// dynamic settings. Then it loads the folder in the setting fixtures again. A branch returns to the
// topics, records and offsets that it began with.
//
// Clients can stay connected. Consumers keep their partitions, and continue at the beginning of the
// logs. Group members whose connections are closed are removed. A group that still has members is
// kept, but loses its offsets. A transaction in progress is aborted, and its producer can begin
// another transaction. Faults of the control API are removed, and brokers that it has stopped start.
//
// A cluster can be reset if all its brokers run in this process, see [StartCluster].
func (b *Broker) Reset(ctx context.Context) error { return b.ResetWith(ctx, ResetOptions{}) }

// ResetOptions change what a reset removes. The zero value is what [Broker.Reset] does.
type ResetOptions struct {
	// AllMembers also removes the group members that are connected. Those that still run join again
	// after their next heartbeat.
	AllMembers bool
}

// ResetWith is [Broker.Reset] with options.
func (b *Broker) ResetWith(ctx context.Context, options ResetOptions) error {
	return b.supervisor.Reset(ctx, func() error { return node.InstanceOf(b).Reset(ctx, options.AllMembers) })
}
