package raft

import (
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// strict implements Streams and knows which node is at each address.
type strict struct {
	ports
	who map[string]int32
}

func (s strict) DialNode(node int32, address string, timeout time.Duration) (net.Conn, error) {
	if s.who[address] != node {
		return nil, fmt.Errorf("node %d is at %s, not node %d", s.who[address], address, node)
	}
	return s.ports.DialNode(node, address, timeout)
}

// TestOneVoteEach checks that a node answers only for itself, even at the address of another node.
// Two of three voters run, and one of them has the address of the third.
func TestOneVoteEach(t *testing.T) {
	mine, moved := listen(t), listen(t)
	places := map[int32]string{1: mine.Addr().String(), 2: "127.0.0.1:1", 3: moved.Addr().String()}
	who := map[string]int32{places[1]: 1, places[3]: 2}
	start2 := testConfig(configured(t, places, []int32{1, 2, 3}))
	start2.NodeID, start2.Streams, start2.Found = 2, strict{moved, who}, Never
	start(t, start2)
	c := testConfig(configured(t, places, []int32{1, 2, 3}))
	c.NodeID, c.Streams, c.Found = 1, strict{mine, who}, Never
	c.AddressOf = func(id int32) (string, bool) { return places[3], id == 2 }
	n := start(t, c)
	ask := func(id int32) error {
		q := &raft.RequestPreVoteRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, Term: 1}
		return n.transport.(transport).RequestPreVote(serverID(id), raft.ServerAddress(places[id]), q, &raft.RequestPreVoteResponse{})
	}
	if err := ask(2); err != nil {
		t.Errorf("the node that has moved does not answer: %v", err)
	}
	if err := ask(3); err == nil {
		t.Error("node 2 answered for node 3")
	}
}

// TestVoteIsForANode checks that a vote is for a node, and not for another node that requests votes
// from the same address in the same term. That node may lack committed entries.
func TestVoteIsForANode(t *testing.T) {
	mine := listen(t)
	places := map[int32]string{1: mine.Addr().String(), 2: "127.0.0.1:1", 3: "127.0.0.1:2"}
	c := testConfig(configured(t, places, []int32{1, 2, 3}))
	c.NodeID, c.Streams, c.Found = 1, mine, Never
	n := start(t, c)
	later := &raft.RequestVoteRequest{Term: 9, LastLogTerm: 8, LastLogIndex: 8, RPCHeader: raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(serverID(3)), Addr: []byte(places[3])}}
	if err := n.transport.RequestVote(serverID(1), raft.ServerAddress(places[1]), later, new(raft.RequestVoteResponse)); err == nil {
		t.Error("an empty voter considers a candidate with metadata")
	}
	for _, ask := range []struct {
		candidate int32
		granted   bool
	}{{2, true}, {3, false}, {2, true}} {
		var r raft.RequestVoteResponse
		q := &raft.RequestVoteRequest{Term: 9, LastLogTerm: 1, LastLogIndex: 1, RPCHeader: raft.RPCHeader{
			ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(serverID(ask.candidate)), Addr: []byte(places[2])}}
		if err := n.transport.RequestVote(serverID(1), raft.ServerAddress(places[1]), q, &r); err != nil || r.Granted != ask.granted {
			t.Errorf("node %d requests a vote from the same address: %+v, %v", ask.candidate, r, err)
		}
	}
}

// TestFollowerMoves checks that a leader reaches a follower that has moved as soon as the
// configuration has the new address.
func TestFollowerMoves(t *testing.T) {
	places, streams := map[int32]string{}, map[int32]ports{}
	for id := int32(1); id <= 3; id++ {
		streams[id] = listen(t)
		places[id] = streams[id].Addr().String()
	}
	configs, nodes := map[int32]Config{}, map[int32]*Node{}
	for id := range places {
		c := testConfig(configured(t, places, []int32{1, 2, 3}))
		c.NodeID, c.Streams, c.Found = id, streams[id], Never
		configs[id], nodes[id] = c, start(t, c)
	}
	var leader *Node
	lead := func() bool {
		leader = nil
		for _, n := range nodes {
			if n.Serving() {
				leader = n
			}
		}
		return leader != nil
	}
	eventually(t, "nobody leads", lead)
	id := leader.cfg.NodeID%3 + 1
	nodes[id].Close()
	delete(nodes, id)
	<-time.After(100 * time.Millisecond) // the leader tries the old address meanwhile
	c := configs[id]
	c.Streams = listen(t)
	moved := start(t, c)
	nodes[id] = moved
	// On a busy machine, the leader can lose an election.
	eventually(t, "no leader admits the node that has moved", func() bool {
		if !lead() {
			return false
		}
		_, err := leader.Admit(id, c.Streams.Addr().String(), false, nil)
		return err == nil
	})
	eventually(t, "the leader does not find it", func() bool { return lead() && moved.CommitIndex() >= leader.CommitIndex() })
}

// nowhere implements Streams without reachable nodes, and counts the attempts.
type nowhere struct {
	ports
	tried *atomic.Int32
}

func (s nowhere) DialNode(_ int32, address string, _ time.Duration) (net.Conn, error) {
	s.tried.Add(1)
	return nil, &net.DNSError{Err: "no such host", Name: address, IsNotFound: true}
}

// TestNameLeadsNowhere checks that a leader does not look up an unresolvable name too often, such
// as that of a stopped container.
func TestNameLeadsNowhere(t *testing.T) {
	var tried atomic.Int32
	c := testConfig(t.TempDir())
	c.Streams = nowhere{listen(t), &tried}
	n := start(t, c)
	began := time.Now()
	if _, err := n.Admit(2, "stopped:9092", false, nil); err != nil {
		t.Fatal(err)
	}
	<-time.After(time.Second)
	eventually(t, "the name is not looked up", func() bool { return tried.Load() > 0 })
	got := tried.Load()
	if most := 20 * time.Since(began).Seconds(); float64(got) > most {
		t.Errorf("the name is looked up %d times, want at most %.0f", got, most)
	}
}
