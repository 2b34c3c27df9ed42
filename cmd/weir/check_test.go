package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/cmd/weir/internal/dircheck"
	"weir/wal"
)

// wantCheck runs weir check, and compares its exit code and its output.
func wantCheck(t *testing.T, args []string, wantCode int, want ...string) string {
	t.Helper()
	code, out, errs := output(nil, append([]string{"check"}, args...)...)
	if code != wantCode {
		t.Fatalf("check %v: exit code %d, want %d:\n%s%s", args, code, wantCode, out, errs)
	}
	for _, text := range want {
		if !strings.Contains(out+errs, text) {
			t.Errorf("check %v: %q is missing in:\n%s%s", args, text, out, errs)
		}
	}
	return out
}

// stoppedBroker returns a copy of the directory of a broker that was stopped cleanly.
func stoppedBroker(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("../../broker/testdata/alone")); err != nil {
		t.Fatal(err)
	}
	return dir
}

// flipBit damages the first file below dir that matches a pattern.
func flipBit(t *testing.T, dir, pattern string, at int) {
	t.Helper()
	names, _ := filepath.Glob(filepath.Join(dir, pattern))
	data, err := os.ReadFile(names[0])
	if err == nil {
		data[at] ^= 1
		err = os.WriteFile(names[0], data, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestCheckAndGiveUp(t *testing.T) {
	dir := stoppedBroker(t)
	wantCheck(t, []string{dir}, 0, "no damage (logs: 3,")
	flipBit(t, dir, "t-0.*/wal/*", 40)
	wantCheck(t, []string{dir, stoppedBroker(t)}, 1, "topic t, partition 0: offsets 0 to", "no damage")
	var r dircheck.Report
	err := json.Unmarshal([]byte(wantCheck(t, []string{"--json", dir}, 1)), &r)
	if err != nil || len(r.Damaged) != 1 || r.Damaged[0].Topic != "t" {
		t.Errorf("got %+v, %v", r, err)
	}
	wantCheck(t, []string{"--give-up-damaged", dir}, 0, "Giving up:\n  topic t, partition 0: offsets 0 to")
	wantCheck(t, []string{dir}, 0, "no damage", "cut tail")
}

func TestCheckFails(t *testing.T) {
	wantCheck(t, []string{t.TempDir()}, 1, "is not a log directory")

	dir := stoppedBroker(t)
	running, err := wal.OpenDir(dir, wal.Options{})
	if err != nil {
		t.Fatal(err)
	}
	wantCheck(t, []string{dir}, 1, "stop the broker first")
	if err := running.Close(); err != nil {
		t.Fatal(err)
	}

	flipBit(t, dir, "__cluster_metadata/log/*", 40)
	flipBit(t, dir, "meta.properties", 0)
	unreadable := filepath.Join(dir, "u-0.9sPL85DOQFuDVxpUIvPgRA")
	if err := os.MkdirAll(filepath.Join(unreadable, "wal", "00000000000000000001", "x"), 0o755); err != nil {
		t.Fatal(err)
	}
	wantCheck(t, []string{"--give-up-damaged", dir}, 1, "Damaged metadata", "must have version=1",
		unreadable+": not verified")
}

func TestCheckProgress(t *testing.T) {
	var out strings.Builder
	progress := &checkProgress{out: &out, dir: "data"}
	progress.show(500, 2000)
	if want := "data: verified 500 B of 2.0 kB (25%)\n"; out.String() != want {
		t.Errorf("got %q, want %q", &out, want)
	}
}
