// Package caller calls the short methods of the library's handles, as a user's test does.
package caller

import (
	"testing"

	"weir/broker"
	"weir/broker/brokertest"
)

func Call(t *testing.T) {
	b, c, ctx := brokertest.Start(t), brokertest.StartCluster(t, 3), t.Context()
	t.Log(b.Addr(), b.NodeID(), b.ClusterID(), b.Ready(), b.Traffic(), b.Control(), broker.NewLocal(b).Origin())
	t.Log(b.CheckReady(), b.CheckServing(), b.CheckInSync(), b.WriteMetrics(ctx, nil))
	t.Log(b.Reset(ctx), b.ResetWith(ctx, broker.ResetOptions{}), b.Close())
	t.Log(c.Addrs(), c.Broker(1), c.Control(), c.AwaitMetadata(ctx), c.Stop(1), c.Close())
	t.Log(brokertest.Control(t, b).Records("t"))
}
