package raft

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"weir/controller"
)

// reusedPort is a listener that outlives the nodes that use it, so no other process gets its port.
type reusedPort struct {
	ports
	conns  <-chan net.Conn
	closed chan struct{}
}

func (p reusedPort) Accept() (net.Conn, error) {
	select {
	case nc := <-p.conns:
		return nc, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p reusedPort) Close() error {
	close(p.closed)
	return nil
}

// trio is three voters. Node 1 began as the only one.
type trio struct {
	t     *testing.T
	dirs  map[int32]string
	ports map[int32]reusedPort
	nodes map[int32]*Node
}

func newTrio(t *testing.T) *trio {
	q := &trio{t: t, dirs: map[int32]string{}, ports: map[int32]reusedPort{}, nodes: map[int32]*Node{}}
	places := map[int32]string{}
	for id := int32(1); id <= 3; id++ {
		l, conns := listen(t), make(chan net.Conn)
		q.ports[id], places[id] = reusedPort{ports: l, conns: conns}, l.Addr().String()
		go func() {
			for nc, err := l.Accept(); err == nil; nc, err = l.Accept() {
				select {
				case conns <- nc:
				case <-time.After(100 * time.Millisecond): // the node is stopped
					nc.Close()
				}
			}
		}()
	}
	for id := range places {
		q.dirs[id] = configured(t, places, []int32{1}, []int32{1, 2}, []int32{1, 2, 3})
	}
	return q
}

func (q *trio) config(id int32) Config {
	c, port := testConfig(q.dirs[id]), q.ports[id]
	port.closed = make(chan struct{})
	c.NodeID, c.Streams = id, port
	return c
}

func (q *trio) start(ids ...int32) {
	for _, id := range ids {
		q.nodes[id] = start(q.t, q.config(id))
	}
}

func (q *trio) stop(ids ...int32) {
	for _, id := range ids {
		q.nodes[id].Close()
		delete(q.nodes, id)
	}
}

// commit returns when all running nodes have a new batch.
func (q *trio) commit() (offset int64) {
	q.t.Helper()
	eventually(q.t, "no leader commits a batch", func() bool {
		for _, n := range q.nodes {
			if n.Serving() && n.Propose(q.t.Context(), &controller.NoOpRecord{}) == nil {
				offset = n.Image().Offset
			}
		}
		return offset > 0
	})
	for id, n := range q.nodes {
		eventually(q.t, fmt.Sprint("the batch does not reach node ", id), func() bool {
			return n.Image().Offset >= offset && !n.Rejoining()
		})
	}
	return offset
}

// peer sends requests to node 1 in the name of node 2.
type peer struct {
	*raft.NetworkTransport
	to     raft.ServerAddress
	header raft.RPCHeader
}

func (q *trio) peer() peer {
	c := q.config(2)
	t := raft.NewNetworkTransportWithLogger(plainLayer{c.Streams}, 0, patience, newRaftLogger(c.Logger, true))
	q.t.Cleanup(func() { t.Close() })
	return peer{t, raft.ServerAddress(q.ports[1].Addr().String()),
		raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("2"), Addr: []byte(c.Streams.Addr().String())}}
}

type plainLayer struct{ Streams }

func (l plainLayer) Dial(at raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return l.DialNode(0, string(at), timeout)
}

func (p peer) getsVote(term uint64) bool {
	var r raft.RequestVoteResponse
	err := p.RequestVote("1", p.to, &raft.RequestVoteRequest{
		RPCHeader: p.header, Term: term, LastLogTerm: term, LastLogIndex: 1000, LeadershipTransfer: true,
	}, &r)
	return err == nil && r.Granted
}

func (p peer) send(t *testing.T, term uint64, logs []*raft.Log) bool {
	t.Helper()
	q := &raft.AppendEntriesRequest{RPCHeader: p.header, Term: term, Entries: logs}
	if len(logs) > 0 && logs[0].Index > 1 {
		q.PrevLogEntry, q.PrevLogTerm = logs[0].Index-1, 1
	}
	var r raft.AppendEntriesResponse
	if err := p.AppendEntries("1", p.to, q, &r); err != nil {
		t.Fatal(err)
	}
	return r.Success
}

// A voter that has lost metadata keeps its term, and stays out of elections until it has a leader's
// whole log: also across restarts, and while its log says that it is the only voter.
func TestDamagedVoterAbstains(t *testing.T) {
	for name, damage := range map[string]func(dir string){
		"log": func(dir string) { writeFile(t, lastFile(t, filepath.Join(dir, logName)), nil) },
		"log of an earlier version": func(dir string) {
			path := lastFile(t, filepath.Join(dir, logName))
			writeFile(t, path, append(make([]byte, 9), readFile(t, path)[9:]...))
			os.Remove(filepath.Join(dir, durableName))
		},
		"stable": func(dir string) { writeFile(t, filepath.Join(dir, stableName), []byte("x")) },
	} {
		t.Run(name, func(t *testing.T) {
			q := newTrio(t)
			dir, p := q.dirs[1], q.peer()
			var logs []*raft.Log
			collect := func(l *raft.Log) error { logs = append(logs, l); return nil }
			if _, err := scanLog(filepath.Join(dir, logName), collect); err != nil {
				t.Fatal(err)
			}
			q.start(1)
			eventually(t, "an intact node does not vote", func() bool { return p.getsVote(50) })
			q.stop(1)
			damage(dir)
			segment := string(readFile(t, lastFile(t, filepath.Join(dir, logName))))
			q.start(1)
			if !slices.Contains(slices.Collect(maps.Values(files(t, filepath.Join(dir, strayName)))), segment) {
				t.Error("the log was not set aside")
			}
			if term, vote := termsOf(q.nodes[1].stable.values); term != 50 || vote != 50 || p.send(t, 49, logs) {
				t.Fatalf("term %d, vote in term %d", term, vote)
			}
			full := logs[:1:1]
			for len(full) < raft.DefaultConfig().MaxAppendEntries {
				full = append(full, &raft.Log{Index: uint64(len(full) + 1), Term: 1, Type: raft.LogNoop})
			}
			if !p.send(t, 51, nil) || !p.send(t, 51, full) {
				t.Fatal("the node does not follow a leader")
			}
			for range 2 {
				n := q.nodes[1]
				if p.getsVote(60) || p.TimeoutNow("1", p.to, &raft.TimeoutNowRequest{RPCHeader: p.header}, &raft.TimeoutNowResponse{}) == nil ||
					n.raft.ReloadableConfig().HeartbeatTimeout != never || n.raft.CurrentTerm() != 51 {
					t.Fatal("the node takes part in elections")
				}
				q.stop(1)
				q.start(1)
			}
			logs[2].Index = uint64(len(full) + 1)
			if !p.send(t, 51, logs[2:]) || q.nodes[1].Rejoining() {
				t.Fatal("the node has not rejoined")
			}
			if p.getsVote(51) || !p.getsVote(60) {
				t.Fatal("the node must vote in later terms, and only in those")
			}
			q.stop(1)
			if damage, err := Check(dir); err != nil || len(damage) > 0 {
				t.Fatal(damage, err)
			}
		})
	}
}

// A damaged voter and a lagging one have a majority, but must wait for the voter that has the
// committed entries. The damaged one then recovers, and counts for a majority again.
func TestDamagedVoterRecovers(t *testing.T) {
	for _, snapshot := range []bool{false, true} {
		if snapshot && testing.Short() {
			continue
		}
		q := newTrio(t)
		q.start(1, 2)
		q.commit()
		committed := q.commit()
		if n := q.nodes[2]; snapshot {
			if err := errors.Join(n.raft.Snapshot().Error(), n.log.DeleteRange(1, 4)); err != nil {
				t.Fatal(err)
			}
		}
		q.stop(1, 2)
		path := lastFile(t, filepath.Join(q.dirs[1], logName))
		b := readFile(t, path)
		clear(b[entryStarts(b)[3]:]) // what node 3 has is left
		writeFile(t, path, b)
		q.start(1, 3)
		if !q.nodes[1].Rejoining() {
			t.Fatal("the damage was taken for a torn write")
		}
		q.start(2)
		if offset := q.commit(); offset <= committed {
			t.Fatalf("entry %d was committed again", offset)
		}
		if !testing.Short() {
			q.stop(2)
			q.commit()
		}
	}
}

// A node does not set its metadata aside if the others cannot elect a leader without it.
func TestIndispensableVoterDoesNotStart(t *testing.T) {
	places := map[int32]string{1: listen(t).Addr().String(), 2: listen(t).Addr().String()}
	for _, voters := range [][]int32{{1}, {1, 2}} {
		dir := configured(t, places, voters, voters)
		path := lastFile(t, filepath.Join(dir, logName))
		writeFile(t, path, append([]byte{0}, readFile(t, path)[1:]...))
		refused(t, dir, testConfig(dir), ErrCorrupt)
	}
}
