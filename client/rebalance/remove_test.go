package rebalance

import (
	"testing"

	"weir/internal/report/balance"
)

// A drain that is left with replicas that the user cannot see must not be awaited forever.
func TestHiddenReplicasAreStuck(t *testing.T) {
	l := &Layout{
		Brokers: []balance.Broker{{ID: 1}, {ID: 2, State: balance.Leaving}},
		Status:  &balance.Status{Replicas: map[int32]int{2: 3}},
	}
	p, isCopying, err := l.DrainProgress(2)
	if err != nil || isCopying || p.Left != 3 || len(p.Stuck) != 1 {
		t.Errorf("got %+v, copying: %v, error: %v; want three replicas left and one stuck entry", p, isCopying, err)
	}
}
