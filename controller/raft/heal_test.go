package raft

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"weir/controller"
)

// A leader finds damage when it sends its metadata to a node that lags.
func TestLeaderReplacesDamagedFiles(t *testing.T) {
	snapshotFile := func(t *testing.T, n *Node, name string) string {
		if err := errors.Join(n.TakeSnapshot(), n.log.DeleteRange(1, 4)); err != nil {
			t.Fatal(err)
		}
		list, err := listSnapshots(n.cfg.Dir)
		if err != nil {
			t.Fatal(err)
		}
		return filepath.Join(list[0].path, name)
	}
	for name, damage := range map[string]func(*testing.T, *Node){
		"entry": func(t *testing.T, n *Node) {
			path := lastFile(t, n.log.dir)
			n.log.mu.Lock()
			defer n.log.mu.Unlock()
			if err := n.log.startSegment(); err != nil { // the last segment is in memory
				t.Fatal(err)
			}
			b := readFile(t, path)
			b[entryStarts(b)[3]+10] ^= 1
			writeFile(t, path, b)
		},
		"snapshot data": func(t *testing.T, n *Node) { writeFile(t, snapshotFile(t, n, snapshotDataName), []byte("x")) },
		"snapshot missing": func(t *testing.T, n *Node) {
			if err := os.RemoveAll(snapshotFile(t, n, "")); err != nil {
				t.Fatal(err)
			}
		},
		"snapshot voters": func(t *testing.T, n *Node) {
			path := snapshotFile(t, n, snapshotMetaName)
			writeFile(t, path, bytes.Replace(readFile(t, path), []byte(`"Suffrage":0`), []byte(`"Suffrage":1`), 1))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := testConfig(t.TempDir())
			c.Streams = listen(t)
			leader := start(t, c)
			for range 5 {
				if err := leader.Propose(t.Context(), &controller.NoOpRecord{}); err != nil {
					t.Fatal(err)
				}
			}
			damage(t, leader)
			joining := testConfig(t.TempDir())
			joining.NodeID, joining.Found, joining.Streams = 2, Never, listen(t)
			follower := start(t, joining)
			if _, err := leader.Admit(2, joining.Streams.Addr().String(), true, nil); err != nil {
				t.Fatal(err)
			}
			eventually(t, "the node does not get the metadata", func() bool {
				return follower.Image().Offset >= leader.Image().Offset && len(follower.Servers()) == 2
			})
			// Raft can send the snapshot before the store has noted it.
			eventually(t, "the leader has no new snapshot", func() bool { return leader.healer.newest.Load() >= 9 })
			if !leader.Serving() || leader.Err() != nil {
				t.Fatalf("serving %v, error %v", leader.Serving(), leader.Err())
			}
			leader.Close()
			found, err := Check(c.Dir)
			for _, d := range found {
				if !d.Redundant {
					t.Error(d)
				}
			}
			if err != nil {
				t.Error(err)
			}
		})
	}
}
