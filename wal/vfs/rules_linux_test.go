package vfs

import (
	"os"
	"testing"
	"testing/synctest"
)

// WindowsRules refuses what Windows refuses, and allows the rest.
// The bubble skips the time for which each rejected change is repeated.
func TestWindowsRules(t *testing.T) { synctest.Test(t, testWindowsRules) }

func testWindowsRules(t *testing.T) {
	fsys := WindowsRules(osFS{})
	path := t.TempDir()
	dir, name, other := path+"/dir", path+"/dir/a", path+"/dir/b"
	if err := fsys.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{name, other} {
		if err := os.WriteFile(name, []byte("x"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	refused := func(what string, err error) {
		t.Helper()
		if !IsInUse(err) {
			t.Errorf("%s: %v", what, err)
		}
	}
	allowed := func(what string, err error) {
		t.Helper()
		if err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}
	f, err := fsys.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	if f.Sync() == nil {
		t.Error("a file that was opened for reading was synced")
	}
	refused("rename of a directory with an open file", fsys.Rename(dir, path+"/dir2"))
	refused("replacement of an open file", fsys.Rename(other, name))
	allowed("rename of an open file", fsys.Rename(name, name+"2"))
	allowed("removal of an open file", fsys.Remove(name+"2"))
	allowed("close", f.Close())
	allowed("rename of a directory", fsys.Rename(dir, path+"/dir2"))

	library, err := os.Open(path + "/dir2/b")
	if err != nil {
		t.Fatal(err)
	}
	refused("rename of a file that a library has opened", fsys.Rename(path+"/dir2/b", path+"/c"))
	refused("removal of a file that a library has opened", fsys.Remove(path+"/dir2/b"))
	refused("removal of its directory", fsys.RemoveAll(path+"/dir2"))
	allowed("close", library.Close())
	allowed("removal of a directory", fsys.RemoveAll(path+"/dir2"))
}

func TestTruncationOfFileForAppending(t *testing.T) {
	fsys := WindowsRules(osFS{})
	name := t.TempDir() + "/a"
	f, err := fsys.OpenFile(name, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if f.Truncate(0) == nil {
		t.Error("a file that was opened for appending was truncated")
	}
	if err := fsys.Truncate(name, 0); err != nil {
		t.Errorf("truncation by name: %v", err)
	}
}

// ReplaceFile leaves the old contents and no other file if it fails.
func TestReplaceFile(t *testing.T) {
	path := t.TempDir()
	fault := NewFault(osFS{}, "")
	name := path + "/a"
	for _, text := range []string{"old", "new"} {
		if err := ReplaceFile(fault, name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, kind := range []Kind{Create, Write, Sync, Rename} {
		fault.Fail(1, os.ErrInvalid, Only(kind))
		if err := ReplaceFile(fault, name, []byte("failed"), 0o600); err == nil {
			t.Errorf("%s failed, and ReplaceFile did not", kind)
		}
	}
	entries, err := os.ReadDir(path)
	if text, _ := os.ReadFile(name); err != nil || string(text) != "new" || len(entries) != 1 {
		t.Errorf("the file has %q, and the directory %d files (%v)", text, len(entries), err)
	}
}
