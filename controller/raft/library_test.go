package raft

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"weir/wal/vfs"
)

// If one of these tests fails after an upgrade of hashicorp/raft, see decision 0030.

// unpipelined sends one request at a time, like Weir's transport.
type unpipelined struct{ *raft.InmemTransport }

func (unpipelined) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// hookedLog calls store, if it is set, instead of storing entries.
type hookedLog struct {
	raft.LogStore
	store func() error
}

func (l *hookedLog) StoreLogs(logs []*raft.Log) error {
	if l.store != nil {
		return l.store()
	}
	return l.LogStore.StoreLogs(logs)
}

// addFollower connects a node that grants all votes, and asks accept about AppendEntries.
func (n bareNode) addFollower(t *testing.T, at raft.ServerAddress, accept func(*raft.AppendEntriesRequest) bool) {
	_, peer := raft.NewInmemTransport(at)
	n.transport.Connect(at, peer)
	go func() {
		for {
			select {
			case rpc := <-peer.Consumer():
				switch q := rpc.Command.(type) {
				case *raft.RequestVoteRequest:
					rpc.Respond(&raft.RequestVoteResponse{Term: q.Term, Granted: true}, nil)
				case *raft.AppendEntriesRequest:
					rpc.Respond(&raft.AppendEntriesResponse{Term: q.Term, Success: accept(q)}, nil)
				}
			case <-t.Context().Done():
				return
			}
		}
	}()
}

// startBareLeader returns a leader that node 2 follows. It has written one entry for its term.
func startBareLeader(t *testing.T, accept func(*raft.AppendEntriesRequest) bool) bareNode {
	t.Helper()
	n := startBare(t, raft.Voter)
	n.addFollower(t, "2", accept)
	err := n.peers.TimeoutNow("1", "1", &raft.TimeoutNowRequest{RPCHeader: bareHeader("", "")}, &raft.TimeoutNowResponse{})
	if synctest.Wait(); err != nil || n.State() != raft.Leader || n.LastIndex() != bareTerm+1 {
		t.Fatalf("%v with %d entries, error %v", n.State(), n.LastIndex(), err)
	}
	return n
}

// VerifyLeader prompts a heartbeat, and heartbeats continue while a repetition is held.
func TestLibraryHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startBareLeader(t, func(*raft.AppendEntriesRequest) bool { return true })
		_, peer := raft.NewInmemTransport("3")
		n.transport.Connect("3", peer)
		for held := false; !held; {
			rpc := <-peer.Consumer()
			q := rpc.Command.(*raft.AppendEntriesRequest)
			if held = len(q.Entries) == 0; held && !isAllCommitted(q) {
				t.Fatalf("not a repetition: %+v", q)
			} else if !held {
				rpc.Respond(&raft.AppendEntriesResponse{Term: q.Term, Success: true}, nil)
			}
		}
		n.VerifyLeader()
		synctest.Wait()
		if c := peer.Consumer(); len(c) != 1 || !isHeartbeat((<-c).Command.(*raft.AppendEntriesRequest)) {
			t.Error("no heartbeat is sent")
		}
	})
}

func TestLibraryFillsRequests(t *testing.T) {
	r := rejoin{fullSize: raft.DefaultConfig().MaxAppendEntries}
	synctest.Test(t, func(t *testing.T) {
		n := startBareLeader(t, func(*raft.AppendEntriesRequest) bool { return true })
		large := make([]byte, 1<<20)
		for range 2 * r.fullSize {
			if err := n.Apply(large, 0).Error(); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute) // an attempt reads the end of the log before its backoff
		var last atomic.Uint64
		n.addFollower(t, "3", func(q *raft.AppendEntriesRequest) bool {
			if q.PrevLogEntry > last.Load() {
				return false
			}
			last.Add(uint64(len(q.Entries)))
			uncommitted := *q
			uncommitted.LeaderCommitIndex = 0
			if ends := last.Load() == n.LastIndex(); r.endsLog(q) != ends || r.endsLog(&uncommitted) != ends {
				t.Errorf("%d entries after %d, of %d", len(q.Entries), q.PrevLogEntry, n.LastIndex())
			}
			return true
		})
		time.Sleep(time.Minute) // virtual; outlasts the leader's backoff
		if last.Load() != n.LastIndex() {
			t.Errorf("the follower has %d entries", last.Load())
		}
	})
	if r.endsLog(&raft.AppendEntriesRequest{PrevLogEntry: 5, Entries: []*raft.Log{{Index: 6}}, LeaderCommitIndex: 7}) {
		t.Error("a node rejoins without a committed entry")
	}
}

// A failed write differs from a gap in the log, and the store can read the configuration meanwhile.
func TestLibraryReportsFailedWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startBare(t, raft.Voter)
		n.log.store = func() error {
			if len(configuredServers(n.Raft)) == 0 {
				t.Error("the store gets no configuration")
			}
			return io.ErrShortWrite
		}
		for previous, want := range map[uint64]bool{bareTerm: true, bareTerm - 1: false, bareTerm + 1: false} {
			var r raft.AppendEntriesResponse
			q := &raft.AppendEntriesRequest{
				RPCHeader: bareHeader("2", "2"), Term: bareTerm, PrevLogEntry: previous, PrevLogTerm: bareTerm,
				Entries: []*raft.Log{{Index: previous + 1, Term: bareTerm}},
			}
			if err := n.peers.AppendEntries("1", "1", q, &r); err != nil || notStored(q, &r) != want {
				t.Errorf("after entry %d: %+v, %v", previous, r, err)
			}
		}
	})
}

func TestLibraryWakesOnReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startBare(t, raft.Voter)
		synctest.Wait()
		err := (&Node{raft: n.Raft}).requestVotes()
		if synctest.Wait(); err != nil || n.State() != raft.Candidate {
			t.Errorf("%v, error %v", n.State(), err)
		}
	})
}

func TestLibraryFirstEntry(t *testing.T) {
	n := start(t, testConfig(t.TempDir()))
	log, err := openLog(t.TempDir(), disk{}, func(error) {}, func(error) {})
	if err != nil {
		t.Fatal(err)
	}
	var got, want, second raft.Log
	err = errors.Join(new(Node).finishFounding(log, 1, configuredServers(n.raft)), log.GetLog(1, &got), log.close(),
		n.log.GetLog(1, &want), n.log.GetLog(2, &second))
	if err != nil || !reflect.DeepEqual(got, want) || second.Type != raft.LogNoop {
		t.Errorf("%+v, want %+v; then %v; error %v", got, want, second.Type, err)
	}
}

// A vote is on disk when it is granted, and the library respects the vote that a repair writes.
func TestLibraryStoresVotes(t *testing.T) {
	q := newTrio(t)
	p := q.peer()
	q.start(1)
	eventually(t, "the node does not vote", func() bool { return p.getsVote(50) || q.nodes[1].Err() != nil })
	values, err := decodeStable(readFile(t, filepath.Join(q.dirs[1], stableName)))
	if term, vote := termsOf(values); term != 50 || vote != 50 || !bytes.Equal(values[keyLastVoteCand], p.header.Addr) {
		t.Errorf("stored %q, error %v", values, err)
	}
	if err := q.nodes[1].stable.Set([]byte(keyLastVoteCand), []byte(unknownCandidate)); err != nil || p.getsVote(50) {
		t.Error("a second vote in the term; error", err)
	}
}

// After a store has ended the library's goroutine, no vote is granted and Shutdown returns.
func TestLibrarySurvivesGoexit(t *testing.T) {
	q := newTrio(t)
	c, files := q.config(1), vfs.NewFault(vfs.Unsynced, "")
	c.FS = files
	n := start(t, c)
	files.Fail(1, io.ErrShortWrite, vfs.Only(vfs.Write))
	p := q.peer()
	eventually(t, "the node continues", func() bool {
		if p.getsVote(50) {
			t.Fatal("a vote is granted")
		}
		return errors.Is(n.Err(), io.ErrShortWrite)
	})
	if err := n.shutDown(); err != nil {
		t.Error(err)
	}
}

func TestLibraryReportsEndedStreams(t *testing.T) {
	l, p := listen(t), newTrio(t).peer()
	for _, read := range []int{1, 4096} { // unread bytes cause a reset
		go func() {
			if nc, err := l.Accept(); err == nil {
				_, _ = nc.Read(make([]byte, read))
				nc.Close()
			}
		}()
		asked := false
		if err := retryStale(func() error {
			if asked {
				return nil
			}
			asked = true
			return p.TimeoutNow("1", raft.ServerAddress(l.Addr().String()), &raft.TimeoutNowRequest{}, &raft.TimeoutNowResponse{})
		}); err != nil {
			t.Error("not retried:", err)
		}
	}
}

func TestLibraryMessages(t *testing.T) {
	dir, err := exec.Command("go", "list", "-f", "{{.Dir}}", "-find", "github.com/hashicorp/raft").Output()
	if errors.Is(err, exec.ErrNotFound) {
		t.Skip("the go command is needed to find the library's source") // cross-compiled tests run without it
	} else if err != nil {
		t.Fatal(err)
	}
	var source []byte
	for _, name := range []string{"raft.go", "net_transport.go"} {
		source = append(source, readFile(t, filepath.Join(string(bytes.TrimSpace(dir)), name))...)
	}
	for _, message := range append(slices.Collect(maps.Keys(ignoredMessages)), updatingPeer) {
		if !bytes.Contains(source, []byte(strconv.Quote(message))) {
			t.Errorf("the library does not log %q", message)
		}
	}
}

func TestOtherUseOfStableStoreStopsTheNode(t *testing.T) {
	other, candidate := []byte("Vote"), []byte(keyLastVoteCand)
	for name, use := range map[string]func(raft.StableStore) error{
		"Get":       func(s raft.StableStore) error { _, err := s.Get(other); return err },
		"GetUint64": func(s raft.StableStore) error { _, err := s.GetUint64(other); return err },
		"SetUint64": func(s raft.StableStore) error { return s.SetUint64(other, 1) },
		"term":      func(s raft.StableStore) error { return s.SetUint64([]byte(keyCurrentTerm), 1) },
		"order":     func(s raft.StableStore) error { return s.Set(candidate, other) },
	} {
		var stopped error
		s, _, err := openStable(t.TempDir(), func(err error) { stopped = err }, nil)
		if err != nil {
			t.Fatal(err)
		}
		checked := &checkedStable{store: s, term: new(termGate)}
		checked.term.raise(2)
		if err := use(checked); !errors.Is(err, errLibrary) || stopped == nil || len(s.values) > 0 {
			t.Errorf("%s: error %v, stopped by %v, values %q", name, err, stopped, s.values)
		}
	}
}

func TestLibrarySnapshotLayout(t *testing.T) {
	for renamed, want := range map[string]error{"": nil, ".": errLibrary, snapshotDataName: errLibrary} {
		dir := t.TempDir()
		store, err := disk{}.openSnapshots(dir, 1, testConfig(dir).Logger)
		if err != nil {
			t.Fatal(err)
		}
		sink, err := store.Create(raft.SnapshotVersionMax, 7, 2, raft.Configuration{}, 1, nil)
		if err != nil {
			t.Fatal(err)
		}
		_, err = sink.Write([]byte("image"))
		err = errors.Join(err, sink.(*snapshotSink).SnapshotSink.Close())
		if path := filepath.Join(dir, snapshotsName, sink.ID(), renamed); renamed != "" {
			err = errors.Join(err, os.Rename(path, path+".v2"))
		}
		if got := sink.Close(); err != nil || !errors.Is(got, want) {
			t.Errorf("with %q renamed: %v, %v", renamed, got, err)
		}
		if list, err := listSnapshots(dir); err != nil || (len(list) == 1) != (want == nil) {
			t.Errorf("with %q renamed, %v remain; error %v", renamed, list, err)
		}
	}
}
