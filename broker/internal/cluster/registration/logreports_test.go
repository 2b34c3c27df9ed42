package registration

import (
	"context"
	"testing"
	"testing/synctest"

	"weir/config"
	"weir/controller"
)

type hungReplicas struct {
	Replicas
	resume chan struct{}
}

func (h hungReplicas) Lengths(context.Context, []controller.PartitionID) []controller.LogLength {
	<-h.resume
	return []controller.LogLength{{End: 7}}
}

func TestHeartbeatDoesNotWaitForHungLog(t *testing.T) {
	settings, _, err := config.Resolve()
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		replicas := hungReplicas{resume: make(chan struct{})}
		r := New(Config{Settings: settings, Replicas: replicas})
		r.awaiting.Store(&[]controller.PartitionID{{}})
		if got := r.logLengths(t.Context()); got != nil {
			t.Errorf("got %v while the disk hangs", got)
		}
		close(replicas.resume)
		synctest.Wait()
		if got := r.logLengths(t.Context()); len(got) != 1 {
			t.Errorf("got %v after the disk has resumed", got)
		}
	})
}
