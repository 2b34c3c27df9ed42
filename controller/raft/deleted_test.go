package raft

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"testing"

	"weir/controller"
)

// A deletion is proved by the log, also after a restart, and by a leader's snapshot.
func TestWasDeleted(t *testing.T) {
	dir := founded(t)
	n := start(t, testConfig(dir))
	create(t, n, "deleted", 1)
	kept, deleted := n.Image().Topic("kept").ID, n.Image().Topic("deleted").ID
	if err := errors.Join(n.Propose(t.Context(), &controller.RemoveTopicRecord{TopicID: deleted}), n.Close()); err != nil {
		t.Fatal(err)
	}
	n = start(t, testConfig(dir))
	if !n.WasDeleted(deleted) || n.WasDeleted(kept) {
		t.Fatal("only the deleted topic must count as deleted")
	}
	n.Close()
	var snapshot bytes.Buffer
	w := bufio.NewWriter(&snapshot)
	err := errors.Join(writeSnapshot(w, controller.NewImage()), w.Flush(), n.machine.Restore(io.NopCloser(&snapshot)))
	if err != nil || !n.WasDeleted(kept) {
		t.Fatalf("a topic that a later snapshot lacks does not count as deleted: %v", err)
	}
}
