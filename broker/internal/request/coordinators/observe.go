package coordinators

import (
	"context"
	"errors"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/group"
	"weir/internal/report/findings"
	"weir/internal/report/grouphistory"
)

// Observer learns what happens to groups. Its methods must not call the coordinator.
type Observer interface {
	Departed(group string, d grouphistory.Departure)
	ForgetGroup(group string)
}

// Observe returns the groups of consumers that have members. complete is false if a partition of the
// coordinator has not responded when ctx is done.
func (g *Groups) Observe(ctx context.Context) (all []findings.Group, complete bool) {
	type result struct {
		groups []findings.Group
		err    error
	}
	partitions := g.Partitions()
	results := make(chan result, len(partitions))
	for _, p := range partitions {
		g.DoWithTimers(p, (*group.Machine).ObserveWithTimers, func(reply any, err error) {
			groups, _ := reply.([]findings.Group)
			results <- result{groups, err}
		})
	}
	complete = true
	for range partitions {
		select {
		case r := <-results:
			all = append(all, r.groups...)
			complete = complete && (r.err == nil || errors.Is(r.err, coordinator.ErrNotCoordinator))
		case <-ctx.Done():
			return all, false
		}
	}
	return all, complete
}
