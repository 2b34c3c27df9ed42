package raft

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/protocol"
)

// smallDisk mounts a small file system. fill leaves only some bytes free; -1 empties the file
// system again.
func smallDisk(t *testing.T) (dir string, fill func(free int64)) {
	t.Helper()
	dir = t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=4m"); err != nil {
		t.Skipf("cannot mount a tmpfs: %v", err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	return dir, func(free int64) {
		t.Helper()
		if free < 0 {
			if err := os.Remove(dir + "/filler"); err != nil {
				t.Fatal(err)
			}
			return
		}
		f, err := os.Create(dir + "/filler")
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		for chunk := make([]byte, 4096); err == nil; {
			_, err = f.Write(chunk)
		}
		if !errors.Is(err, syscall.ENOSPC) {
			t.Fatal(err)
		}
		info, err := f.Stat()
		if err == nil {
			err = f.Truncate(info.Size() - free)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// On a full disk changes are refused with an error, and no acknowledged change is lost. When there
// is space again, a sole voter becomes the leader again. This holds wherever in a write the space
// ran out.
func TestFullDisk(t *testing.T) {
	dir, fill := smallDisk(t)
	c := testConfig(dir + "/metadata")
	n := start(t, c)
	join(t, n, 1)
	made := map[string]bool{}
	create := func(name string, partitions int32) error {
		q := kmsg.NewPtrCreateTopicsRequest()
		q.Version = 7
		q.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: partitions, ReplicationFactor: 1}}
		r, err := n.Submit(t.Context(), q)
		if err == nil {
			if code := protocol.Code(r.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode); code != protocol.None {
				t.Fatalf("create %s: %v", name, code)
			}
			made[name] = true
		}
		return err
	}
	check := func(img *controller.Image) {
		t.Helper()
		got := 0
		for topic := range img.Topics() {
			if got++; !made[topic.Name] {
				t.Errorf("topic %s exists although its creation was refused", topic.Name)
			}
		}
		if got != len(made) {
			t.Fatalf("%d topics, want %d", got, len(made))
		}
	}
	for round, free := range []int64{0, 3 * 4096} {
		fill(free)
		var err error
		for i := 0; err == nil; i++ {
			err = create(fmt.Sprintf("full-%d-%d", round, i), 200)
		}
		if !errors.Is(err, protocol.KafkaStorageError) {
			t.Fatalf("create on a full disk: %v", err)
		}
		for range 3 {
			if err := create(fmt.Sprint("still-", round), 1); !errors.Is(err, protocol.NotController) && !errors.Is(err, protocol.KafkaStorageError) {
				t.Fatalf("create on a full disk: %v", err)
			}
		}
		if round == 1 { // long enough for several elections without disk space
			for term := n.raft.CurrentTerm(); n.raft.CurrentTerm() < term+2; {
				await(t, n)
			}
		}
		fill(-1)
		for limit := time.Now().Add(patience); create(fmt.Sprint("back-", round), 1) != nil; await(t, n) {
			if time.Now().After(limit) {
				t.Fatal("no leader although there is disk space again")
			}
		}
		check(n.Image())
	}
	if err := n.Err(); err != nil {
		t.Fatalf("the node stopped: %v", err)
	}
	n.Close()
	n = start(t, c)
	check(n.Image())
}

// A new node on a full disk says why it cannot start.
func TestStartOnFullDisk(t *testing.T) {
	if testing.Short() {
		t.Skip("a node waits half a minute for space")
	}
	t.Parallel()
	dir, fill := smallDisk(t)
	fill(2 * 4096)
	n, err := Start(testConfig(dir + "/metadata"))
	if err == nil {
		n.Close()
	}
	if !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("start on a full disk: %v, want that the error names the disk", err)
	}
}

// One of several voters hears of a new term while its disk is full. It waits until there is space
// or the node is closed.
func TestTermOnFullDisk(t *testing.T) {
	dir, fill := smallDisk(t)
	full := make(chan error, 1)
	s, _, err := openStable(dir, func(err error) { t.Errorf("failed: %v", err) }, func(err error) {
		select {
		case full <- err:
		default:
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	closing := make(chan struct{})
	s.closing = closing
	s.running.Store(true)
	set := func(term uint64) <-chan bool {
		ended := make(chan bool, 1)
		go func() {
			defer close(ended)
			_ = s.SetUint64([]byte(keyCurrentTerm), term)
			ended <- true
		}()
		return ended
	}
	fill(0)
	saved := set(3)
	<-full
	fill(-1)
	if !<-saved {
		t.Fatal("the goroutine ended although there is disk space again")
	}
	if again, _, err := openStable(dir, nil, nil); err != nil {
		t.Error(err)
	} else if term, err := again.GetUint64([]byte(keyCurrentTerm)); term != 3 {
		t.Errorf("the term on disk is %d: %v", term, err)
	}
	fill(0)
	saved = set(4)
	close(closing)
	if <-saved {
		t.Error("Raft continues without saving its term")
	}
	<-s.gaveUp
}

// await waits for a moment, or until the node stops.
func await(t *testing.T, n *Node) {
	t.Helper()
	select {
	case <-n.Done():
		t.Fatalf("the node stopped: %v", n.Err())
	case <-time.After(10 * time.Millisecond):
	}
}

// TestVoteOnFullDisk checks that a vote that could not be saved leaves no trace. Otherwise the
// previous vote would count for the new term.
func TestVoteOnFullDisk(t *testing.T) {
	dir := t.TempDir()
	s, _, err := openStable(dir, func(err error) { t.Error(err) }, func(error) {})
	if err != nil {
		t.Fatal(err)
	}
	vote := func(term uint64, candidate string) error {
		return errors.Join(s.SetUint64([]byte(keyLastVoteTerm), term), s.Set([]byte("LastVoteCand"), []byte(candidate)))
	}
	if err := vote(7, "a"); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("/dev/full", dir+"/"+stableName+".tmp"); err != nil {
		t.Fatal(err)
	}
	if err := vote(8, "b"); !errors.Is(err, syscall.ENOSPC) {
		t.Fatal(err)
	}
	if term, err := s.GetUint64([]byte(keyLastVoteTerm)); err != nil || term != 7 {
		t.Errorf("the node has voted in term %d, %v; want 7", term, err)
	}
	if err := vote(8, "b"); err != nil {
		t.Fatal(err)
	}
	if term, err := s.GetUint64([]byte(keyLastVoteTerm)); err != nil || term != 8 {
		t.Errorf("the node has voted in term %d, %v; want 8", term, err)
	}
}

// TestFullLeaderHandsOver checks that another node leads at once when the disk of the leader is
// full. The old leader follows it, with the new term on its disk, and gets the rest of the log as
// soon as there is space.
func TestFullLeaderHandsOver(t *testing.T) {
	nodes, dirs, fills := fullCluster(t)
	old := awaitServing(t, nodes, 0)
	join(t, nodes[old], 1)
	eventually(t, "some nodes lack entries", func() bool {
		return nodes[1].AppliedIndex() == nodes[2].AppliedIndex() && nodes[2].AppliedIndex() == nodes[3].AppliedIndex()
	})
	_, before, _ := nodes[old].Leader()
	fills[old](0)
	for i := 0; nodes[old].Serving(); i++ {
		if err := createTopic(t, nodes[old], fmt.Sprint("full-", i), 200); err != nil && !errors.Is(err, protocol.NotController) && !errors.Is(err, protocol.RequestTimedOut) {
			t.Fatal(err)
		}
	}
	began := time.Now()
	next := awaitServing(t, nodes, old)
	t.Logf("another node leads after %v", time.Since(began))
	eventually(t, "the old leader does not know the new one", func() bool {
		id, epoch, ok := nodes[old].Leader()
		return ok && id != old && epoch > before
	})
	if s, _, err := openStable(dirs[old], nil, nil); err != nil {
		t.Error(err)
	} else if term, err := s.GetUint64([]byte(keyCurrentTerm)); err != nil || int32(term) <= before {
		t.Errorf("term %d on the full disk, %v; want more than %d", term, err, before)
	}
	for i := range 20 {
		if err := createTopic(t, nodes[next], fmt.Sprint("more-", i), 200); err != nil {
			t.Fatal(err)
		}
	}
	if nodes[old].AppliedIndex() >= nodes[next].AppliedIndex() {
		t.Fatal("the disk was not full")
	}
	fills[old](-1)
	eventually(t, "the old leader lacks entries although there is space", func() bool { return nodes[old].AppliedIndex() == nodes[next].AppliedIndex() })
}

// fullCluster starts three voters, each with a small disk.
func fullCluster(t *testing.T) (nodes map[int32]*Node, dirs map[int32]string, fills map[int32]func(int64)) {
	t.Helper()
	places, streams := map[int32]string{}, map[int32]ports{}
	for id := int32(1); id <= 3; id++ {
		streams[id] = listen(t)
		places[id] = streams[id].Addr().String()
	}
	nodes, dirs, fills = map[int32]*Node{}, map[int32]string{}, map[int32]func(int64){}
	var voters []Server
	for id := int32(1); id <= 3; id++ {
		voters = append(voters, Server{ID: id, Address: places[id], Voter: true})
	}
	for id := range places {
		dir, fill := smallDisk(t)
		dirs[id], fills[id] = dir+"/metadata", fill
		c := testConfig(dirs[id])
		c.NodeID, c.Streams, c.Found, c.Voters = id, streams[id], Together, voters
		nodes[id] = start(t, c)
	}
	return nodes, dirs, fills
}

// awaitServing returns the node that leads, other than the node except.
func awaitServing(t *testing.T, nodes map[int32]*Node, except int32) (id int32) {
	t.Helper()
	eventually(t, "no node leads", func() bool {
		for i, n := range nodes {
			if i != except && n.Serving() {
				id = i
				return true
			}
		}
		return false
	})
	return id
}

func createTopic(t *testing.T, n *Node, name string, partitions int32) error {
	t.Helper()
	q := kmsg.NewPtrCreateTopicsRequest()
	q.Version = 7
	q.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: partitions, ReplicationFactor: 1}}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	r, err := n.Submit(ctx, q)
	if err == nil && r.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode != 0 {
		t.Fatalf("create %s: %v", name, protocol.Code(r.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode))
	}
	return err
}

// A follower on a full disk keeps running when it has to remove entries that a new leader lacks.
func TestTruncationOnFullDisk(t *testing.T) {
	dir, fill := smallDisk(t)
	failed := func(err error) { t.Errorf("the node stops: %v", err) }
	s, err := openLog(dir+"/log", disk{}, failed, func(error) {})
	if err != nil {
		t.Fatal(err)
	}
	defer s.close()
	want := map[uint64]*raft.Log{}
	for i := uint64(1); i <= 20; i++ {
		want[i] = entry(i, 1000)
		if err := s.StoreLog(want[i]); err != nil {
			t.Fatal(err)
		}
	}
	fill(0)
	if err := s.DeleteRange(20, 20); !noSpace(err) {
		t.Fatalf("got %v, want the error of a full disk", err)
	}
	sameLog(t, s, want)
	fill(-1)
	if err := s.DeleteRange(20, 20); err != nil {
		t.Fatal(err)
	}
	delete(want, 20)
	sameLog(t, s, want)
}
