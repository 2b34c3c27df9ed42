package raft

import (
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// These tests run hashicorp/raft without Weir's stores and transport. They pin the behaviour on
// which ballots.go relies. If one fails after an upgrade, revisit decision 0020.

// bareTerm is the term of a bare node, and the term and the index of its last entry.
const bareTerm = 2

// bareNode is node 1 of the library. It never times out, and peers delivers requests to it.
type bareNode struct {
	*raft.Raft
	transport, peers *raft.InmemTransport
	log              *hookedLog
}

// startBare starts node 1. Nodes 2 and 3 are voters, node 4 is a non-voter, and others are unknown.
func startBare(t *testing.T, own raft.ServerSuffrage) bareNode {
	t.Helper()
	var servers []raft.Server
	for i, suffrage := range []raft.ServerSuffrage{own, raft.Voter, raft.Voter, raft.Nonvoter} {
		id := serverID(int32(i + 1))
		servers = append(servers, raft.Server{Suffrage: suffrage, ID: id, Address: raft.ServerAddress(id)})
	}
	store := raft.NewInmemStore()
	if err := store.StoreLogs([]*raft.Log{
		{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(raft.Configuration{Servers: servers})},
		{Index: bareTerm, Term: bareTerm, Type: raft.LogNoop},
	}); err != nil {
		t.Fatal(err)
	}
	if err := store.SetUint64([]byte(keyCurrentTerm), bareTerm); err != nil {
		t.Fatal(err)
	}
	c := raft.DefaultConfig()
	c.LocalID, c.LogOutput = "1", io.Discard
	c.HeartbeatTimeout, c.ElectionTimeout = time.Hour, time.Hour
	n := bareNode{log: &hookedLog{LogStore: store}}
	_, n.transport = raft.NewInmemTransportWithTimeout("1", patience)
	_, n.peers = raft.NewInmemTransportWithTimeout("peers", patience)
	n.peers.Connect("1", n.transport)
	var err error
	n.Raft, err = raft.NewRaft(c, &raft.MockFSM{}, n.log, store, raft.NewInmemSnapshotStore(), unpipelined{n.transport})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Shutdown().Error(); err != nil {
			t.Error(err)
		}
	})
	return n
}

func bareHeader(id, address string) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(address)}
}

// ballot is a request for a vote or a pre-vote, and whether it must be granted.
type ballot struct {
	id, address               string
	term, lastTerm, lastIndex uint64
	granted                   bool
}

func (n bareNode) vote(t *testing.T, b ballot) {
	t.Helper()
	var r raft.RequestVoteResponse
	err := n.peers.RequestVote("1", "1", &raft.RequestVoteRequest{
		RPCHeader: bareHeader(b.id, b.address), Candidate: []byte("host"), //nolint:staticcheck // the library still reads it
		Term: b.term, LastLogTerm: b.lastTerm, LastLogIndex: b.lastIndex,
	}, &r)
	if err != nil || r.Granted != b.granted {
		t.Errorf("vote %+v: granted %v, error %v", b, r.Granted, err)
	}
}

func (n bareNode) preVote(t *testing.T, b ballot) {
	t.Helper()
	var r raft.RequestPreVoteResponse
	err := n.peers.RequestPreVote("1", "1", &raft.RequestPreVoteRequest{
		RPCHeader: bareHeader(b.id, b.address),
		Term:      b.term, LastLogTerm: b.lastTerm, LastLogIndex: b.lastIndex,
	}, &r)
	if err != nil || r.Granted != b.granted {
		t.Errorf("pre-vote %+v: granted %v, error %v", b, r.Granted, err)
	}
}

func TestLibraryVotes(t *testing.T) {
	for name, ballots := range map[string][]ballot{
		"an id must be a voter's":  {{"4", "4@host", 3, 2, 2, false}, {"5", "5@host", 3, 2, 2, false}},
		"no id admits a non-voter": {{"", "4@host", 3, 2, 2, true}},
		"no id admits a stranger":  {{"", "5@host", 3, 2, 2, true}},
		"an old term":              {{"", "5@host", 1, 2, 2, false}},
		"an older log":             {{"", "5@host", 3, 1, 9, false}},
		"a shorter log":            {{"", "5@host", 3, 2, 1, false}},
		"one vote a term, remembered by the whole address": {
			{"", "4@host", 3, 2, 2, true}, {"", "5@host", 3, 2, 2, false},
			{"", "4@host", 3, 2, 2, true}, {"", "5@host", 4, 2, 2, true},
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := startBare(t, raft.Voter)
			for _, b := range ballots {
				n.vote(t, b)
			}
		})
	}
}

func TestLibraryPreVotes(t *testing.T) {
	n := startBare(t, raft.Voter)
	for _, b := range []ballot{
		{"4", "host", 3, 2, 2, false},
		{"5", "host", 3, 2, 2, false},
		{"", "host", 3, 2, 2, false}, // unlike a vote, a pre-vote needs an id
		{"1", "host", 3, 2, 2, true},
		{"1", "host", 1, 2, 2, false},
		{"1", "host", 3, 1, 9, false},
		{"1", "host", 3, 2, 1, false},
	} {
		n.preVote(t, b)
	}
	// A pre-vote changes neither the term nor the vote.
	if term := n.CurrentTerm(); term != bareTerm {
		t.Errorf("pre-votes have changed the term to %d", term)
	}
	n.vote(t, ballot{"", "2@other", 3, 2, 2, true})

	startBare(t, raft.Nonvoter).preVote(t, ballot{"1", "host", 3, 2, 2, false})
}

func TestLibraryKeepsItsLeader(t *testing.T) {
	n := startBare(t, raft.Voter)
	var r raft.AppendEntriesResponse
	err := n.peers.AppendEntries("1", "1", &raft.AppendEntriesRequest{RPCHeader: bareHeader("2", "2"), Term: bareTerm}, &r)
	if err != nil || !r.Success {
		t.Fatalf("heartbeat: %+v, %v", r, err)
	}
	n.preVote(t, ballot{"1", "host", 3, 2, 2, false})
	n.vote(t, ballot{"", "5@host", 3, 2, 2, false})
	if term := n.CurrentTerm(); term != bareTerm {
		t.Errorf("a stranger has changed the term to %d", term)
	}
}

// TestLibraryCountsVoters checks that a candidate needs a majority of the voters in its own
// configuration, and that it counts itself only if it is one of them.
func TestLibraryCountsVoters(t *testing.T) {
	for _, c := range []struct {
		own     raft.ServerSuffrage
		granted int // by nodes 2 and 3; node 4 always grants its vote
		wins    bool
	}{
		{raft.Voter, 0, false}, {raft.Voter, 1, true}, {raft.Nonvoter, 1, false}, {raft.Nonvoter, 2, true},
	} {
		t.Run(fmt.Sprint(c.own, c.granted), func(t *testing.T) {
			stopped := make(chan struct{})
			t.Cleanup(func() { close(stopped) }) // after Shutdown, which waits for responses
			n := startBare(t, c.own)
			won := make(chan raft.Observation, 1)
			n.RegisterObserver(raft.NewObserver(won, false, func(o *raft.Observation) bool {
				return o.Data == raft.Leader
			}))
			for i, address := range []raft.ServerAddress{"4", "2", "3"} {
				_, peer := raft.NewInmemTransport(address)
				n.transport.Connect(address, peer)
				go respondToVotes(stopped, peer, i <= c.granted)
			}
			q := &raft.TimeoutNowRequest{RPCHeader: bareHeader("2", "2")}
			if err := n.peers.TimeoutNow("1", "1", q, &raft.TimeoutNowResponse{}); err != nil {
				t.Fatal(err)
			}
			limit := 200 * time.Millisecond // a lost election has no event to wait for
			if c.wins {
				limit = patience
			}
			wins := false
			select {
			case <-won:
				wins = true
			case <-time.After(limit):
			}
			if wins != c.wins {
				t.Errorf("wins: %v, want %v", wins, c.wins)
			}
		})
	}
}

// respondToVotes grants or rejects all requests for votes, and fails other requests.
func respondToVotes(stopped <-chan struct{}, peer *raft.InmemTransport, grant bool) {
	for {
		select {
		case rpc := <-peer.Consumer():
			if q, ok := rpc.Command.(*raft.RequestVoteRequest); ok {
				rpc.Respond(&raft.RequestVoteResponse{Term: q.Term, Granted: grant}, nil)
			} else {
				rpc.Respond(nil, io.EOF)
			}
		case <-stopped:
			return
		}
	}
}
