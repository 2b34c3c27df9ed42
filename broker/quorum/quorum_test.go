package quorum

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"testing"
	"time"

	"weir/broker/rpc"
	"weir/config"
	"weir/controller"
	"weir/controller/raft"
)

// nowhere is Nodes without gossip.
type nowhere struct{}

func (nowhere) Address(int32) string         { return "" }
func (nowhere) HeardAt(int32) (string, bool) { return "", false }
func (nowhere) Seeds() []string              { return nil }

// alone returns the quorum of a cluster of one.
func alone(t *testing.T) *Quorum {
	t.Helper()
	static, _, err := config.Resolve()
	if err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	node, err := raft.Start(raft.Config{Dir: t.TempDir(), NodeID: 1, ClusterID: "AAAAAAAAAAAAAAAAAAAAAQ", Logger: log,
		Settings: controller.Config{NodeID: 1, NumPartitions: 1, DefaultReplicationFactor: 1, SessionTimeoutMs: 9000, Static: static}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { node.Close() })
	if err := node.WaitImage(t.Context(), 0); err != nil {
		t.Fatal(err)
	}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, network, address)
	}
	endpoints := []config.Listener{{Name: "PLAINTEXT", AdvertisedHost: "127.0.0.1", AdvertisedPort: 9092, InterBroker: true}}
	c := rpc.New(rpc.Config{Settings: static, Endpoints: endpoints, NodeID: 1, Dial: dial, Log: log})
	t.Cleanup(c.Close)
	c.SetCluster(node.Image().ClusterID, 1)
	return New(t.Context(), Config{Settings: static, NodeID: 1, Node: node, Calls: c, Nodes: nowhere{}, Log: log, Now: time.Now,
		Admitted: func() {}, End: func(err error) { t.Error(err) }})
}

// Before a node gets an id that another one has, the other one is asked, which may take a while.
// Further nodes are answered in the meantime.
func TestAdmitAsksWithoutLock(t *testing.T) {
	q := alone(t)
	mute, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer mute.Close()
	if _, err := q.cfg.Node.Admit(9, mute.Addr().String(), false, q.isFree); err != nil {
		t.Fatal(err)
	}
	asked := make(chan time.Duration)
	go func() {
		begin := time.Now()
		q.Admit(Presence{Node: 9, Address: "127.0.0.1:1"})
		asked <- time.Since(begin)
	}()
	var longest time.Duration
	for {
		begin := time.Now()
		if got := q.Admit(Presence{Node: 1, Address: "127.0.0.1:2"}); !got.Ends {
			t.Fatalf("%+v", got)
		}
		longest = max(longest, time.Since(begin))
		select {
		case took := <-asked:
			if longest > took/2 {
				t.Errorf("a node was answered after %v, while another one was asked for %v", longest, took)
			}
			return
		case <-time.After(time.Millisecond):
		}
	}
}

// A node that was ready for a vote and has left the quorum does not count towards the two that get
// votes together.
func TestForgottenWhileReady(t *testing.T) {
	q := alone(t)
	q.Admit(Presence{Node: 3, Address: "127.0.0.1:1"})
	ready := Presence{Node: 3, Address: "127.0.0.1:1", Votes: true, Ready: true, Index: q.cfg.Node.LastIndex()}
	q.Admit(ready)
	q.mu.Lock()
	q.ready[2] = time.Now() // the quorum does not name node 2
	q.mu.Unlock()
	if a := q.Admit(ready); a.Node != 3 {
		t.Errorf("the node has to ask again: %+v", a)
	}
}

// Two nodes are due to get votes. The leader first gives a vote to the node that has just reported.
// If the other node has ended, the leader and the first node are still a majority.
func TestLivingNodeVotesFirst(t *testing.T) {
	q := alone(t)
	q.Admit(Presence{Node: 2, Address: "127.0.0.1:1"})
	q.Admit(Presence{Node: 3, Address: "127.0.0.1:2"})
	for id := int32(2); id <= 3; id++ {
		q.Admit(Presence{Node: id, Address: fmt.Sprint("127.0.0.1:", id-1), Votes: true, Ready: true, Index: q.cfg.Node.LastIndex()})
	}
	// Neither node exists, so only the first vote can be committed.
	q.mu.Lock()
	defer q.mu.Unlock()
	if _, waits := q.ready[3]; waits || len(q.ready) != 1 {
		t.Errorf("the nodes that still wait for a vote are %v, want node 2", q.ready)
	}
}
