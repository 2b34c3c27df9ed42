package raft

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestAddressChangeAwaitsConfirmation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := addressChanges{confirmations: new(confirmations)}
		expectWait := func(msg string, id raft.ServerID, want time.Duration) {
			t.Helper()
			began := time.Now()
			l.Info(msg, "peer", id)
			if got := time.Since(began); got != want {
				t.Errorf("%q for node %s has waited %v, want %v", msg, id, got, want)
			}
		}
		l.confirmations.begin("2")
		expectWait("added peer, starting replication", "2", 0)
		expectWait(updatingPeer, "3", 0)
		expectWait(updatingPeer, "2", maxProcessing)
		time.AfterFunc(time.Millisecond, func() { l.confirmations.end("2") })
		expectWait(updatingPeer, "2", time.Millisecond)
		expectWait(updatingPeer, "2", 0)
	})
}
