package tools

import (
	"context"
	"fmt"

	"weir/client"
)

type viaZooKeeperKey struct{}

// ViaZooKeeper returns the context for a command whose --zookeeper has been replaced by --bootstrap-server.
func ViaZooKeeper(ctx context.Context) context.Context {
	return context.WithValue(ctx, viaZooKeeperKey{}, true)
}

// alterUserInSteps changes one config at a time. With --zookeeper, Kafka's tool accepted any mix of
// quotas and SCRAM credentials, but a request has either quotas or one credential of a user.
func (t *configTool) alterUserInSteps(ctx context.Context, added client.Properties, removed []string) error {
	names := append(sortedKeys(added), removed...)
	for i, name := range names {
		var err error
		if i < len(added) {
			err = t.alterUsers(ctx, client.Properties{name: added[name]}, nil)
		} else {
			err = t.alterUsers(ctx, nil, []string{name})
		}
		if err != nil {
			if i > 0 {
				fmt.Fprintf(t.Err, "Only %v were altered.\n", names[:i])
			}
			return err
		}
	}
	return nil
}
