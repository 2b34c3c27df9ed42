package raft

import (
	"errors"
	"os"
	"reflect"
	"testing"

	"github.com/hashicorp/raft"

	"weir/controller"
)

// Two restored voters continue without the third, whose log must stay as it is.
func TestFollowerWithOtherHistoryStops(t *testing.T) {
	t.Parallel()
	q := newTrio(t)
	q.start(1, 2, 3)
	q.commit()
	q.stop(1, 2, 3)
	backups := map[int32]string{1: t.TempDir(), 2: t.TempDir()}
	for id, dir := range backups {
		if err := os.CopyFS(dir, os.DirFS(q.dirs[id])); err != nil {
			t.Fatal(err)
		}
	}
	q.start(1, 2, 3)
	q.commit()
	marks := q.nodes[3].Marks()
	q.stop(3, 1, 2)
	before, err := ReadCopy(q.dirs[3], false)
	if err != nil {
		t.Fatal(err)
	}
	q.dirs[1], q.dirs[2] = backups[1], backups[2]
	// With a higher last term, node 3 could win an election, which only Config.AskPeers prevents.
	for q.start(1, 2); q.commit() > 0 && int64(q.nodes[1].Image().Epoch) <= before.HighestTerm; q.start(1, 2) {
		q.stop(1, 2)
	}
	c := q.config(3)
	c.Marks = func() []controller.Mark { return marks }
	third := start(t, c)
	eventually(t, "node 3 follows another history", func() bool { return third.Err() != nil })
	if _, ok := errors.AsType[*controller.RollbackError](third.Err()); !ok {
		t.Errorf("node 3 stops with %v", third.Err())
	}
	if after, err := third.ReadCopy(false); err != nil || after.Mark != before.Mark {
		t.Errorf("its log ends at %+v, want %+v (error: %v)", after.Mark, before.Mark, err)
	}
	q.commit()
}

func TestRaftGetsRequestsWithoutHistory(t *testing.T) {
	n := start(t, testConfig(t.TempDir()))
	address := []byte("host:9092")
	want := raft.InstallSnapshotRequest{RPCHeader: raft.RPCHeader{Addr: address}, Leader: address, Term: n.raft.CurrentTerm()}
	got := want
	err := n.sendHistory("2", want.Term, func(history []byte) error {
		got.Leader = history
		return n.checkHistory(&got)
	})
	if err != nil || n.checkedHistory == nil || !reflect.DeepEqual(got, want) {
		t.Errorf("Raft gets %+v, want %+v (error: %v)", got, want, err)
	}
}
