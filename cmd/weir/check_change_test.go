package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

func TestCheckRemovesStrays(t *testing.T) {
	dir := stoppedBroker(t)
	strays := []string{"a-0.9sPL85DOQFuDVxpUIvPgRA.0123456789-stray", "a-1.9sPL85DOQFuDVxpUIvPgRA.0123456789-stray", "__cluster_metadata/stray"}
	for _, name := range strays {
		if err := os.CopyFS(filepath.Join(dir, name), fstest.MapFS{"file": {Data: []byte("x")}}); err != nil {
			t.Fatal(err)
		}
	}
	wantCheck(t, []string{"--remove-strays", "--dry-run", dir}, 0, "would be removed")
	wantCheck(t, []string{"--remove-strays", dir, filepath.Join(dir, "missing")}, 1, "nothing is changed")
	flipBit(t, dir, "__cluster_metadata/log/*", 40)
	wantCheck(t, []string{"--remove-strays", dir}, 1, "nothing is removed")
	flipBit(t, dir, "__cluster_metadata/log/*", 40)
	wantCheck(t, []string{"--remove-strays", "--partition", "a-0", dir}, 0, strays[0]+": removed")
	wantCheck(t, []string{"--remove-strays", dir}, 0, strays[1]+": removed", filepath.FromSlash(strays[2])+": removed")
	if out := wantCheck(t, []string{dir}, 0, "logs: 3,"); strings.Contains(out, "Kept data") {
		t.Errorf("kept data remains:\n%s", out)
	}
}

func TestCheckSetsDirectoryID(t *testing.T) {
	dir := stoppedBroker(t)
	const id = "9sPL85DOQFuDVxpUIvPgRA"
	wantCheck(t, []string{"--set-directory-id", "AAAAAAAAAAAAAAAAAAAAAQ", dir}, 1, "not a directory id")
	wantCheck(t, []string{"--set-directory-id", id, dir, stoppedBroker(t)}, 1, "exactly one directory")
	wantCheck(t, []string{"--set-directory-id", id, dir}, 0, "is now "+id)
	wantCheck(t, []string{"--set-directory-id", id, dir}, 0, "was "+id)
}

func TestCheckKeepsTheOnlyReplica(t *testing.T) {
	dir := stoppedBroker(t)
	wantCheck(t, []string{"--resync", "t-0", dir}, 1, "it has no other replica")
	wantCheck(t, []string{"--resync", "t", dir}, 1, "no log of it")
	wantCheck(t, []string{dir}, 0, "logs: 3,")
}
