package raft

import (
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// ports implements Streams without a handshake.
type ports struct{ net.Listener }

func (ports) DialNode(_ int32, address string, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", address, timeout)
}

func listen(t testing.TB) ports {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return ports{l}
}

// configured creates a directory whose log contains only configurations. Each configuration lists
// its voters, whose addresses are in places.
func configured(t testing.TB, places map[int32]string, configurations ...[]int32) string {
	t.Helper()
	dir := t.TempDir()
	stable, _, err := openStable(dir, func(err error) { t.Error(err) }, func(error) {})
	if err != nil {
		t.Fatal(err)
	}
	log, err := openLog(filepath.Join(dir, "log"), disk{}, func(err error) { t.Error(err) }, func(error) {})
	if err != nil {
		t.Fatal(err)
	}
	for i, voters := range configurations {
		var c raft.Configuration
		for id := int32(1); id <= int32(len(places)); id++ {
			s := raft.Server{Suffrage: raft.Nonvoter, ID: serverID(id), Address: raft.ServerAddress(places[id])}
			for _, v := range voters {
				if v == id {
					s.Suffrage = raft.Voter
				}
			}
			c.Servers = append(c.Servers, s)
		}
		if err := log.StoreLog(&raft.Log{Index: uint64(i + 1), Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(c)}); err != nil {
			t.Fatal(err)
		}
	}
	if err := stable.SetUint64([]byte(keyCurrentTerm), 1); err != nil {
		t.Fatal(err)
	}
	if err := log.close(); err != nil {
		t.Fatal(err)
	}
	return dir
}

// TestNewVotersElect checks that a node votes for a candidate that it does not know as a voter yet.
// The first node of a cluster gave votes to two others, one after the other, and died when only the
// last of them knew both.
func TestNewVotersElect(t *testing.T) {
	two, three := listen(t), listen(t)
	places := map[int32]string{1: "127.0.0.1:1", 2: two.Addr().String(), 3: three.Addr().String()}
	first, second, third := []int32{1}, []int32{1, 2}, []int32{1, 2, 3}
	var nodes []*Node
	for id, s := range map[int32]ports{2: two, 3: three} {
		c := testConfig(configured(t, places, first, second))
		if id == 3 {
			c.Dir = configured(t, places, first, second, third)
		}
		c.NodeID, c.Streams, c.Found = id, s, Never
		nodes = append(nodes, start(t, c))
	}
	select {
	case <-nodes[0].ready:
	case <-nodes[1].ready:
	case <-time.After(patience):
		t.Fatal("two of three voters elect no leader")
	}
}

// TestElect checks that a follower becomes the leader on request, although the others still hear
// from the old one.
func TestElect(t *testing.T) {
	places, streams := map[int32]string{}, map[int32]ports{}
	for id := int32(1); id <= 3; id++ {
		streams[id] = listen(t)
		places[id] = streams[id].Addr().String()
	}
	nodes := map[int32]*Node{}
	for id := range places {
		c := testConfig(configured(t, places, []int32{1, 2, 3}))
		c.NodeID, c.Streams, c.Found = id, streams[id], Never
		nodes[id] = start(t, c)
	}
	var next, told int32
	eventually(t, "nobody leads who is told to", func() bool {
		for id, n := range nodes {
			if id == next && n.Serving() {
				return true
			}
			// The old leader serves for a moment after it has heard of the new epoch.
			if _, epoch, _ := n.Leader(); !n.Serving() || epoch == told {
				continue
			}
			if next == 0 {
				next = id%3 + 1
			}
			// It could not win the election.
			if nodes[next].raft.LastIndex() != n.raft.LastIndex() {
				continue
			}
			if err := nodes[6-id-next].Elect(t.Context(), next); err != nil {
				t.Log(err) // a node that is slow to answer is asked again
				continue
			}
			// Repeat the request if the leader has written more entries since.
			_, told, _ = n.Leader()
		}
		return false
	})
}

// TestRetired checks that a node notices a vote that it had only briefly. Votes that were never
// committed, and votes of the previous node with the same id, do not count.
func TestRetired(t *testing.T) {
	places := map[int32]string{1: "127.0.0.1:1", 2: "127.0.0.1:2"}
	entry := func(index uint64, voters ...int32) *raft.Log {
		var c raft.Configuration
		for _, id := range voters {
			c.Servers = append(c.Servers, raft.Server{Suffrage: raft.Voter, ID: serverID(id), Address: raft.ServerAddress(places[id])})
		}
		return &raft.Log{Index: index, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(c)}
	}
	for _, test := range []struct {
		name    string
		since   int64
		logs    [][]*raft.Log
		retired bool
	}{
		{"never voted", 0, [][]*raft.Log{{entry(2, 1)}}, false},
		{"for a moment", 0, [][]*raft.Log{{entry(2, 1, 2), entry(3, 1)}}, true},
		{"for a while", 0, [][]*raft.Log{{entry(2, 1, 2)}, {entry(3, 1, 2)}, {entry(4, 1)}}, true},
		{"never committed", 0, [][]*raft.Log{{entry(2, 1, 2)}, {entry(2, 1)}}, false},
		{"somebody else", 3, [][]*raft.Log{{entry(2, 1, 2), entry(3, 1)}, {entry(4, 1)}}, false},
		{"as somebody else, and then", 3, [][]*raft.Log{{entry(2, 1, 2), entry(3, 1)}, {entry(4, 1, 2)}, {entry(5, 1)}}, true},
	} {
		c := testConfig(t.TempDir())
		c.NodeID, c.Streams, c.Found, c.Since = 2, listen(t), Never, test.since
		n := start(t, c)
		n.Close()
		// A restarted node knows Since from its directory.
		c.Streams, c.Since = listen(t), 0
		n = start(t, c)
		for _, logs := range test.logs {
			n.tenure.findVote(logs)
		}
		if n.Retired() != test.retired {
			t.Errorf("%s: retired %v", test.name, !test.retired)
		}
	}
}

// TestReinstate checks that only a vote from before the start of the process is forgotten.
func TestReinstate(t *testing.T) {
	for _, test := range []struct {
		vote, start int64
		retired     bool
	}{
		{vote: 0, start: 5, retired: false},
		{vote: 4, start: 5, retired: false},
		{vote: 5, start: 5, retired: false},
		{vote: 6, start: 5, retired: true},
	} {
		n := new(Node)
		n.tenure.setEntry(test.vote)
		n.Reinstate(test.start)
		if retired := n.tenure.entry.Load() > 0; retired != test.retired {
			t.Errorf("%+v: retired %v", test, retired)
		}
	}
}

// patience limits elections. A busy machine can need several for a leader that stays.
const patience = 2 * time.Minute

func eventually(t *testing.T, not string, holds func() bool) {
	t.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for limit := time.After(patience); !holds(); {
		select {
		case <-tick.C:
		case <-limit:
			t.Fatal(not)
		}
	}
}

// TestFresh checks that a request is repeated after the stream has ended, as often as there may be
// pooled streams, and that no other error is retried.
func TestFresh(t *testing.T) {
	for _, c := range []struct {
		err  error
		bad  int // how often the error is returned
		asks int
	}{
		{io.EOF, maxPool, maxPool + 1},
		{&net.OpError{Op: "write", Err: os.NewSyscallError("write", syscall.EPIPE)}, 1, 2},
		{io.EOF, 9, maxPool + 1},
		{syscall.ECONNREFUSED, 9, 1},
		{os.ErrDeadlineExceeded, 9, 1},
	} {
		asks := 0
		err := retryStale(func() error {
			if asks++; asks <= c.bad {
				return c.err
			}
			return nil
		})
		if asks != c.asks || (err != nil) != (c.bad >= c.asks) {
			t.Errorf("%v, %d times: asked %d times, %v", c.err, c.bad, asks, err)
		}
	}
}

// TestOneRequestAtATime checks that the library sends nothing to a follower while a response is
// outstanding. Otherwise it may block itself: the follower gets heartbeats but no entries, and
// Close does not return.
func TestOneRequestAtATime(t *testing.T) {
	c := testConfig(t.TempDir())
	c.Streams = listen(t)
	n := start(t, c)
	if _, err := n.transport.AppendEntriesPipeline("2", "127.0.0.1:1"); !errors.Is(err, raft.ErrPipelineReplicationNotSupported) {
		t.Error(err)
	}
}
