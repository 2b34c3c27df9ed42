package raft

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"weir/controller"
	"weir/wal/vfs"
)

// scriptedLeader sends a follower the requests that a test specifies.
type scriptedLeader struct {
	*testing.T
	config   Config
	follower *Node
}

func newScriptedLeader(t *testing.T) *scriptedLeader {
	l := &scriptedLeader{T: t, config: testConfig(t.TempDir())}
	l.config.NodeID, l.config.Found = 2, Never
	l.startFollower()
	return l
}

func (l *scriptedLeader) startFollower() {
	l.config.Streams = listen(l.T)
	l.follower = start(l.T, l.config)
}

func (l *scriptedLeader) send(request any, data []byte) any {
	l.Helper()
	responses := make(chan raft.RPCResponse, 1)
	l.follower.handleRequest(raft.RPC{Command: request, Reader: bytes.NewReader(data), RespChan: responses})
	response := <-responses
	if response.Error != nil {
		l.Fatal(response.Error)
	}
	return response.Response
}

func (l *scriptedLeader) appendEntries(term, after, last uint64) {
	l.Helper()
	q := &raft.AppendEntriesRequest{RPCHeader: bareHeader("1", "1"), Term: term, PrevLogEntry: after, PrevLogTerm: term}
	for index := after + 1; index <= last; index++ {
		q.Entries = append(q.Entries, &raft.Log{Index: index, Term: term, Type: raft.LogNoop})
	}
	if !l.send(q, nil).(*raft.AppendEntriesResponse).Success {
		l.Fatalf("the entries after %d are rejected", after)
	}
}

func (l *scriptedLeader) install(term, index uint64) {
	l.Helper()
	var data bytes.Buffer
	w := bufio.NewWriter(&data)
	if err := errors.Join(writeSnapshot(w, &controller.Image{Offset: int64(index), Epoch: int32(term)}), w.Flush()); err != nil {
		l.Fatal(err)
	}
	servers := raft.Configuration{Servers: []raft.Server{{ID: "1", Address: "1"}, {ID: "2", Address: "2", Suffrage: raft.Nonvoter}}}
	if !l.send(&raft.InstallSnapshotRequest{
		RPCHeader: bareHeader("1", "1"), SnapshotVersion: 1, Term: term, LastLogIndex: index, LastLogTerm: term,
		Configuration: raft.EncodeConfiguration(servers), ConfigurationIndex: 1, Size: int64(data.Len()),
	}, data.Bytes()).(*raft.InstallSnapshotResponse).Success {
		l.Fatalf("the snapshot at %d is rejected", index)
	}
}

func TestRepeatedEntriesAfterSnapshot(t *testing.T) {
	l := newScriptedLeader(t)
	l.install(2, 10)
	l.appendEntries(2, 10, 15)
	l.appendEntries(2, 10, 16)
	l.follower.Close()
	l.startFollower()
	l.appendEntries(2, 10, 17)

	q := &raft.AppendEntriesRequest{Entries: []*raft.Log{{Index: 10, Type: snapshotEnd}}}
	if err := l.follower.transport.AppendEntries("1", "1", q, &raft.AppendEntriesResponse{}); !errors.Is(err, errSnapshotEnd) {
		t.Errorf("sending the end of a snapshot: %v", err)
	}
}

func TestLateSnapshotKeepsLaterEntries(t *testing.T) {
	l := newScriptedLeader(t)
	l.install(2, 10)
	l.appendEntries(2, 10, 15)
	for _, index := range []uint64{10, 5, 12, 15} {
		l.install(2, index)
		if last, _ := l.follower.log.LastIndex(); last != 15 {
			t.Fatalf("after the snapshot at %d, the log ends at %d, want 15", index, last)
		}
	}
	l.appendEntries(2, 12, 16)
}

func TestSnapshotReplacesLongerLog(t *testing.T) {
	l := newScriptedLeader(t)
	l.install(2, 10)
	l.appendEntries(2, 10, 20)
	l.install(3, 15)
	if err := l.follower.Err(); !errors.Is(err, errReplacedTail) || l.follower.raft.LastIndex() != 20 {
		t.Fatalf("Raft remembers entry %d, and the node's error is %v", l.follower.raft.LastIndex(), err)
	}
	l.follower.Close()
	l.startFollower()
	l.appendEntries(3, 15, 16)
}

// Only Raft's own goroutines may be ended by an unreadable entry.
func TestLostVoteSurvivesDamage(t *testing.T) {
	l := newScriptedLeader(t)
	l.appendEntries(2, 0, 3)
	log := l.follower.log
	path := lastFile(t, log.dir)
	if err := log.startSegment(); err != nil { // the last segment is in memory
		t.Fatal(err)
	}
	writeFile(t, path, []byte("x"))
	if l.follower.LostVote(2, 0) || l.follower.Err() == nil {
		t.Errorf("the node continues, or has lost a vote; its error is %v", l.follower.Err())
	}
}

// The node stops after it has stored a snapshot, and before it has deleted the log that conflicts with it.
func TestCrashWhileSnapshotReplacesLongerLog(t *testing.T) {
	for _, index := range []uint64{15, 20} {
		l := newScriptedLeader(t)
		l.install(2, 10)
		l.appendEntries(2, 10, 20)
		log := l.follower.log
		log.mu.Lock()
		log.broken = vfs.ErrCrashed
		log.mu.Unlock()
		l.install(3, index)
		l.follower.Close()
		l.startFollower()
		l.install(3, index)
		l.appendEntries(3, index, index+1)
	}
}

// pipes is a raft.StreamLayer that connects to itself.
type pipes chan net.Conn

func (pipes) Addr() net.Addr { return &net.TCPAddr{} }
func (p pipes) Close() error { close(p); return nil }

func (p pipes) Accept() (net.Conn, error) {
	if c, ok := <-p; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (p pipes) Dial(raft.ServerAddress, time.Duration) (net.Conn, error) {
	client, server := net.Pipe()
	p <- server
	return client, nil
}

func TestFullFollowerDoesNotRewindLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := startBareLeader(t, func(*raft.AppendEntriesRequest) bool { return true })
		network := raft.NewNetworkTransport(make(pipes), 0, 0, io.Discard)
		defer network.Close()
		q := &raft.AppendEntriesRequest{Term: leader.CurrentTerm(), PrevLogEntry: 10, Entries: []*raft.Log{{Index: 11}}}
		go func() {
			for range 1 + storeTries {
				rpc := <-network.Consumer()
				rpc.Respond(&raft.AppendEntriesResponse{Term: q.Term, LastLog: 10}, nil)
			}
		}()
		n := &Node{raft: leader.Raft, log: &logStore{}, quiet: newQuiet()}
		if (transport{network, n}).AppendEntries("3", "3", q, &raft.AppendEntriesResponse{}) == nil {
			t.Error("Raft gets a rejection, and will send earlier entries")
		}
	})
}
