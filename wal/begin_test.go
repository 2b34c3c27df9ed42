package wal

import (
	"log/slog"
	"os"
	"strings"
	"testing"
)

// TestBeginAt checks that a log can begin at any offset without files, and that it begins there
// after a restart as soon as it has records.
func TestBeginAt(t *testing.T) {
	path := t.TempDir()
	d := open(t, path, Options{})
	for _, name := range []string{"new", "reset"} {
		l := logOf(t, d, name)
		if name == "reset" {
			if err := l.Reset(7); err != nil {
				t.Fatal(err)
			}
		}
		if err := l.BeginAt(100); err != nil {
			t.Fatal(err)
		}
		if l.Start() != 100 || l.End() != 100 || l.Synced() != 100 {
			t.Errorf("%s: the log has the offsets [%d, %d), synced to %d", name, l.Start(), l.End(), l.Synced())
		}
		if _, err := os.Stat(path + "/" + name); (err == nil) != (name == "reset") {
			t.Errorf("%s: the directory of the log: %v", name, err)
		}
		appendBatch(t, l, 10, 10, 1)
		if err := l.Sync(l.End()); err != nil {
			t.Fatal(err)
		}
	}
	crash(t, d)
	d = open(t, path, Options{})
	for _, name := range []string{"new", "reset"} {
		l := logOf(t, d, name)
		if l.Start() != 100 || l.End() != 110 {
			t.Errorf("%s: after a restart, the log has the offsets [%d, %d)", name, l.Start(), l.End())
		}
		if err := l.BeginAt(200); err != nil || l.Start() != 200 {
			t.Errorf("%s: the log begins at %d (%v)", name, l.Start(), err)
		}
	}
	logOf(t, d, "empty").BeginAt(100)
	crash(t, d)
	if l := logOf(t, open(t, path, Options{}), "empty"); l.Start() != 0 || l.End() != 0 {
		t.Errorf("an empty log has the offsets [%d, %d) after a restart", l.Start(), l.End())
	}
}

// A log that has a start but never had records has lost nothing, and a restart does not say so.
func TestBeginAtLogsNoLoss(t *testing.T) {
	for _, hasFiles := range []bool{false, true} {
		path := t.TempDir()
		d := open(t, path, Options{})
		l := logOf(t, d, "t-0")
		noError(t, l.BeginAt(100))
		if hasFiles {
			noError(t, l.SaveSnapshot(100, []byte("producers")))
		}
		l.SetHint("hint", 1) // as the high watermark of a partition with several replicas
		noError(t, d.Checkpoint())
		crash(t, d)
		var log strings.Builder
		l = logOf(t, open(t, path, Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}), "t-0")
		if l.Start() != 100 || l.End() != 100 || strings.Contains(log.String(), "WARN") {
			t.Errorf("files: %v: the log has the offsets [%d, %d): %s", hasFiles, l.Start(), l.End(), &log)
		}
	}
}
