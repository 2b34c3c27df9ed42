package wal

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A stray log survives restarts unseen, frees its name, and can be renamed back.
func TestSetAside(t *testing.T) {
	for _, name := range []string{"t-0", "mine-stray", strings.Repeat("n", maxNameLen)} {
		path, h := t.TempDir(), newHistory()
		var d *Dir
		reopen := func(closed func() error) {
			t.Helper()
			var err error
			if d != nil {
				err = errors.Join(d.Close(), closed())
			}
			if err == nil {
				d, err = OpenDir(path, Options{ReserveBytes: -1})
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		nothing := func() error { return nil }
		reopen(nothing)
		t.Cleanup(func() { d.Close() })
		if err := h.append(logOf(t, d, name), 100, 9000); err != nil {
			t.Fatal(err)
		}
		reopen(nothing)
		stray, err := d.SetAside(name)
		if err != nil {
			t.Fatal(err)
		}
		reopen(nothing)
		if names, err := d.Names(); err != nil || len(names) > 0 || logOf(t, d, name).End() != 0 {
			t.Fatalf("logs %q, %v, want none", names, err)
		}
		if list, err := d.Strays(); err != nil || len(list) != 1 || list[0].Path != stray || list[0].Size < 9100 {
			t.Fatalf("strays %v, %v, want %s", list, err, stray)
		}
		reopen(func() error { return os.Rename(stray, filepath.Join(path, name)) })
		if list, err := d.Strays(); err != nil || len(list) > 0 || logOf(t, d, name).End() != h.acked {
			t.Fatalf("the log is not back: %v, %v", list, err)
		}
	}
}
