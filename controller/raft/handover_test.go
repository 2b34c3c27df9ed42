package raft

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"weir/controller"
	"weir/controller/succession"
)

// A leader under load waits for its successor to catch up. Otherwise the successor would lose.
func TestHandOverUnderLoad(t *testing.T) {
	q, g, _ := gatedTrio(t)
	n := q.nodes[1]
	ctx, cancel := context.WithCancel(t.Context())
	var load sync.WaitGroup
	defer load.Wait()
	defer cancel()
	for range 4 {
		load.Go(func() {
			for ctx.Err() == nil {
				if n.Propose(ctx, &controller.NoOpRecord{}) != nil {
					<-time.After(time.Millisecond)
				}
			}
		})
	}
	// Node 3 gets entries only while the leader holds back new ones. It still gets heartbeats.
	g.hold(func(from, to int32, b []byte) bool {
		return from == 1 && to == 3 && !isHeartbeatMessage(b) && n.Serving() && !n.handover.isHolding()
	})
	eventually(t, "node 3 never takes over", func() bool {
		if !n.Serving() { // a busy machine has caused another election
			q.makeLeader(1)
		}
		within(time.Second, func() bool { return n.CommitIndex() > q.nodes[3].LastIndex() })
		id, err := n.HandOver(ctx, []succession.Voter{{ID: 2}, {ID: 3, Health: succession.Healthy}})
		return id == 3 && err == nil && within(time.Second, q.nodes[3].Serving)
	})
}

// A voter that cannot win is not asked, because its campaign would depose the leader.
func TestHandOverSkipsLaggingVoter(t *testing.T) {
	q, g, _ := gatedTrio(t)
	n := q.nodes[1]
	var asked atomic.Bool
	g.hold(func(from, to int32, b []byte) bool {
		const timeoutNow = 3 // the library's type of that request
		if from == 1 && to == 3 && b[0] == timeoutNow {
			asked.Store(true)
		}
		return to == 3 && b[0] == 0 && !isHeartbeatMessage(b)
	})
	if n.Propose(t.Context(), &controller.NoOpRecord{}) != nil {
		t.Log("a busy machine has caused another election")
	}
	id, err := n.HandOver(t.Context(), []succession.Voter{{ID: 2}, {ID: 3, Health: succession.Healthy}})
	if asked.Load() || err == nil && id != 2 {
		t.Errorf("node 3 was asked: %v; the successor is %d, the error %v", asked.Load(), id, err)
	}
}

// A request to campaign fails immediately if the voter is away. It would otherwise arrive when the voter returns.
func TestElectDoesNotRedial(t *testing.T) {
	var tried atomic.Int32
	c := testConfig(t.TempDir())
	c.Streams = nowhere{listen(t), &tried}
	n := start(t, c)
	err := n.transport.TimeoutNow("2", "stopped:9092", &raft.TimeoutNowRequest{}, &raft.TimeoutNowResponse{})
	if _, ok := errors.AsType[*net.DNSError](err); !ok || tried.Load() != 1 {
		t.Errorf("%d attempts, error %v", tried.Load(), err)
	}
}
