package raft

import (
	"bytes"
	"errors"
	"net"
	"reflect"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestOnlyRepetitionsAreHeld(t *testing.T) {
	type request = raft.AppendEntriesRequest
	repetition, heartbeat := &request{Term: 2, PrevLogEntry: 7, LeaderCommitIndex: 7}, &request{Term: 2}
	q := newQuiet()
	isHeld := func(id raft.ServerID, req *request) bool { d, _ := q.holdFor(id, req, q.epoch); return d > 0 }
	q.noteEntries([]*raft.Log{{Index: 7}})
	_, news := q.holdFor("voter", repetition, q.epoch)
	q.settle("voter", settledFollower{term: 2, index: 7, voter: true}, news)
	q.settle("observer", settledFollower{term: 2, index: 7, voter: false}, news)
	if !isHeld("voter", repetition) || !isHeld("observer", repetition) {
		t.Error("a request without news is not held")
	}
	if isHeld("other", repetition) || isHeld("other", heartbeat) {
		t.Error("a request to a follower that has confirmed nothing is held")
	}
	for name, req := range map[string]*request{
		"entries":     {Term: 2, PrevLogEntry: 7, LeaderCommitIndex: 7, Entries: []*raft.Log{{Index: 8}}},
		"uncommitted": {Term: 2, PrevLogEntry: 7, LeaderCommitIndex: 6},
		"new commit":  {Term: 2, PrevLogEntry: 8, LeaderCommitIndex: 8},
		"new term":    {Term: 3, PrevLogEntry: 7, LeaderCommitIndex: 7},
	} {
		if isHeld("voter", req) {
			t.Errorf("%s: held", name)
		}
	}

	q.release()
	select {
	case <-news:
	default:
		t.Error("held requests are not released")
	}
	if q.settle("voter", settledFollower{term: 2, index: 7, voter: true}, news); isHeld("voter", repetition) {
		t.Error("a confirmation from before a release counts")
	}
	q.noteEntries([]*raft.Log{{Index: 8}})
	_, news = q.holdFor("voter", repetition, q.epoch)
	if q.settle("voter", settledFollower{term: 2, index: 7, voter: true}, news); isHeld("voter", repetition) {
		t.Error("a request is held while the leader stores an entry")
	}
}

func TestHeartbeatsShareTicks(t *testing.T) {
	const ms = time.Millisecond
	q := newQuiet()
	q.settle("voter", settledFollower{term: 2, index: 7, voter: true}, q.news)
	q.settle("observer", settledFollower{term: 2, index: 7}, q.news)
	for _, step := range []struct {
		id            raft.ServerID
		arrives, sent time.Duration
	}{
		{"voter", 30 * ms, 30 * ms}, // the time of the previous one is unknown
		{"voter", 160 * ms, 200 * ms},
		{"voter", 201 * ms, 400 * ms},
		{"voter", 601 * ms, 601 * ms}, // a missed tick is not skipped
		{"voter", 602 * ms, 800 * ms},
		{"observer", 90 * ms, 90 * ms},
		{"observer", 91 * ms, 400 * ms},
		{"observer", 401 * ms, 800 * ms},
	} {
		hold, _ := q.holdFor(step.id, &raft.AppendEntriesRequest{Term: 2}, q.epoch.Add(step.arrives))
		if step.arrives+hold != step.sent {
			t.Errorf("%+v: held for %v", step, hold)
		}
	}
}

// tapped implements Streams, and counts the heartbeats since the last other request.
type tapped struct {
	ports
	beats *atomic.Int32
}

func (s tapped) DialNode(node int32, address string, timeout time.Duration) (net.Conn, error) {
	nc, err := s.ports.DialNode(node, address, timeout)
	return tappedConn{nc, s.beats}, err
}

type tappedConn struct {
	net.Conn
	beats *atomic.Int32
}

func (c tappedConn) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte("PrevLogEntry\x00")) { // in MessagePack
		c.beats.Add(1)
	} else {
		c.beats.Store(0)
	}
	return c.Conn.Write(b)
}

// An idle leader sends only heartbeats, and yet no news waits for maxHold.
func TestIdleLeaderIsQuiet(t *testing.T) {
	var beats atomic.Int32
	c := testConfig(t.TempDir())
	c.Streams = tapped{listen(t), &beats}
	leader := start(t, c)
	leader.quiet.mu.Lock()
	leader.quiet.maxHold = time.Hour
	leader.quiet.mu.Unlock()
	c = testConfig(t.TempDir())
	c.NodeID, c.Streams, c.Found = leader.cfg.NodeID+1, listen(t), Never
	follower, address := start(t, c), c.Streams.Addr().String()
	if _, err := leader.Admit(c.NodeID, address, false, nil); err != nil {
		t.Fatal(err)
	}
	settle := func(step string) {
		t.Helper()
		eventually(t, step+": the follower lags", func() bool { return follower.CommitIndex() == leader.LastIndex() })
		eventually(t, step+": the leader repeats itself", func() bool { return beats.Load() >= 2 })
	}
	settle("joined")
	select {
	case <-follower.ServersChanged():
	default:
		t.Error("the follower does not announce the new configuration")
	}

	join(t, leader, 1)
	settle("new entries")

	follower.Close()
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	c.Streams = ports{l}
	follower = start(t, c)
	settle("restarted")

	// A request that was held until its term ended is not sent.
	term, last := leader.raft.CurrentTerm()+1, leader.raft.LastIndex()
	req := &raft.AppendEntriesRequest{Term: term, PrevLogEntry: last, LeaderCommitIndex: last}
	leader.quiet.mu.Lock()
	leader.quiet.maxHold, leader.quiet.settled["9"] = time.Nanosecond, settledFollower{term: term, index: last, voter: true}
	leader.quiet.mu.Unlock()
	err = leader.transport.AppendEntries("9", raft.ServerAddress(address), req, &raft.AppendEntriesResponse{})
	if !errors.Is(err, errDeposed) {
		t.Errorf("request of another term: %v", err)
	}
	if follower.raft.CurrentTerm() == term {
		t.Error("the follower has received the request")
	}
	req = &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, Term: 1}
	err = leader.transport.AppendEntries("8", raft.ServerAddress(address), req, &raft.AppendEntriesResponse{})
	if !errors.Is(err, errDeposed) {
		t.Errorf("response to an earlier term: %v", err)
	}
}

// The follower gets what the library has sent, although the leader has committed later entries.
func TestAppendEntriesIsPassedOnUnchanged(t *testing.T) {
	c := testConfig(t.TempDir())
	c.Streams = listen(t)
	n := start(t, c)
	join(t, n, 1)
	follower := raft.NewNetworkTransportWithLogger(plainLayer{listen(t)}, 0, patience, newRaftLogger(c.Logger, true))
	defer follower.Close()
	term, previous := n.raft.CurrentTerm(), n.raft.LastIndex()-1
	for name, want := range map[string]raft.AppendEntriesRequest{
		"held repetition":  {Term: term, PrevLogEntry: previous, LeaderCommitIndex: previous},
		"old commit index": {Term: term, PrevLogEntry: previous, LeaderCommitIndex: 1},
		"heartbeat":        {Term: term},
		"entries":          {Term: term, PrevLogEntry: 1, Entries: []*raft.Log{{Index: 2, Term: term}}},
	} {
		n.quiet.mu.Lock()
		n.quiet.maxHold, n.quiet.settled["2"] = time.Nanosecond, settledFollower{term: term, index: previous}
		n.quiet.mu.Unlock()
		response, received := raft.AppendEntriesResponse{Term: term, LastLog: 77, Success: true}, make(chan any, 1)
		go func() {
			rpc := <-follower.Consumer()
			received <- rpc.Command
			rpc.Respond(&response, nil)
		}()
		req, resp := want, raft.AppendEntriesResponse{}
		if err := n.transport.AppendEntries("2", follower.LocalAddr(), &req, &resp); err != nil {
			t.Fatal(err)
		}
		if got := <-received; !reflect.DeepEqual(got, &want) || !reflect.DeepEqual(req, want) || !reflect.DeepEqual(resp, response) {
			t.Errorf("%s: sent %+v, received %+v, want %+v; response %+v", name, req, got, want, resp)
		}
	}
}
