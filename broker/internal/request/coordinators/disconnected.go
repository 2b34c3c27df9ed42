package coordinators

import (
	"context"
	"time"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/internal/sys/steady"
)

// RemoveDisconnected implements group.remove.disconnected.members until ctx ends. It polls, because the
// server notices a closed connection only after its pending responses.
func (g *Groups) RemoveDisconnected(ctx context.Context, connections func() func(group, member string) bool) {
	for steady.Sleep(ctx, 250*time.Millisecond) == nil {
		connected, partitions := connections(), g.Partitions()
		done := make(chan struct{}, len(partitions))
		for _, p := range partitions {
			g.Do(p, func(m *group.Machine, now int64, t coordinator.Token) coordinator.Effects {
				return m.RemoveDisconnected(now, t, connected)
			}, func(any, error) { done <- struct{}{} }) // the next round repeats what has failed
		}
		for range partitions {
			select {
			case <-done:
			case <-ctx.Done():
				return
			}
		}
	}
}
