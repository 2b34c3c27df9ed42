package raft

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"weir/controller"
)

func TestScrubReplacesDamagedFiles(t *testing.T) {
	t.Parallel()
	c, joining := testConfig(t.TempDir()), testConfig(t.TempDir())
	c.Streams = listen(t)
	joining.NodeID, joining.Found, joining.Streams = 2, Never, listen(t)
	leader, follower := start(t, c), start(t, joining)
	if _, err := leader.Admit(2, joining.Streams.Addr().String(), true, nil); err != nil {
		t.Fatal(err)
	}
	flip := func(path string) error {
		b := readFile(t, path)
		b[0] ^= 1
		return os.WriteFile(path, b, 0o644)
	}
	for _, test := range []struct {
		files  string
		damage func(path string) error
	}{
		{"nothing", nil}, {"log/*", flip}, {stableName, flip}, {stableName, os.Remove},
		{"snapshots/*/" + snapshotDataName, flip}, {"snapshots/*/" + snapshotMetaName, flip}, {"snapshots/*", os.RemoveAll},
		{durableName, func(path string) error { return os.Truncate(path, 500) }},
	} {
		for _, n := range []*Node{follower, leader} {
			if err := leader.Propose(t.Context(), &controller.NoOpRecord{}); err != nil {
				t.Fatal(err)
			}
			eventually(t, "the follower lags", func() bool { return follower.Image().Offset >= leader.Image().Offset })
			paths, err := filepath.Glob(filepath.Join(n.cfg.Dir, test.files))
			n.log.mu.Lock()
			for _, path := range paths {
				err = errors.Join(err, test.damage(path))
			}
			n.log.mu.Unlock()
			if err != nil {
				t.Fatal(err)
			}
			if replaced, err := n.Scrub(); err != nil || (len(replaced) > 0) != (test.damage != nil) {
				t.Fatalf("node %d, %s: replaced %v, error %v", n.cfg.NodeID, test.files, replaced, err)
			}
		}
	}
	for _, n := range []*Node{follower, leader} {
		n.Close()
		if found, err := Check(n.cfg.Dir); len(found) > 0 || err != nil || n.Err() != nil {
			t.Errorf("node %d: damage %v, errors %v and %v", n.cfg.NodeID, found, err, n.Err())
		}
	}
}
