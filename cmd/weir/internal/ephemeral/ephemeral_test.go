//go:build unix

package ephemeral

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Another start may see a directory while its process creates it.
func TestRemoveAbandoned(t *testing.T) {
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	own, err := NewDirectory()
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{prefix + "young", prefix + "old", prefix + "killed/" + dataName + "/orders-0", "other/data"} {
		if err := os.MkdirAll(filepath.Join(temp, name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	before := time.Now().Add(-2 * unfinished)
	for _, name := range []string{"old", filepath.Base(own.path)[len(prefix):]} {
		if err := os.Chtimes(filepath.Join(temp, prefix+name), before, before); err != nil {
			t.Fatal(err)
		}
	}
	RemoveAbandoned()
	for name, want := range map[string]bool{
		own.Data():                             true,
		filepath.Join(temp, prefix+"young"):    true,
		filepath.Join(temp, prefix+"old"):      false,
		filepath.Join(temp, prefix+"killed"):   false,
		filepath.Join(temp, "other", dataName): true,
	} {
		if _, err := os.Stat(name); (err == nil) != want {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := own.Remove(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(own.path); !os.IsNotExist(err) {
		t.Error(err)
	}
}

func TestDirectoryCannotBeCreated(t *testing.T) {
	temp := filepath.Join(t.TempDir(), "a,b")
	t.Setenv("TMPDIR", temp)
	if _, err := NewDirectory(); err == nil || !strings.Contains(err.Error(), temp) {
		t.Errorf("without the directory %s: %v", temp, err)
	}
	if err := os.Mkdir(temp, 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := NewDirectory(); err == nil || !strings.Contains(err.Error(), "comma") {
		t.Error(err)
	}
	if all, err := os.ReadDir(temp); err != nil || len(all) > 0 {
		t.Errorf("%v, %v are left", all, err)
	}
}

// A process that shares the pipe, such as Node.js, may make it non-blocking.
func TestClosedNonBlocking(t *testing.T) {
	fds := make([]int, 2)
	if err := syscall.Pipe(fds); err != nil {
		t.Fatal(err)
	}
	r, w := os.NewFile(uintptr(fds[0]), "r"), os.NewFile(uintptr(fds[1]), "w")
	defer r.Close()
	closed := Closed(r)
	if err := syscall.SetNonblock(fds[0], true); err != nil {
		t.Fatal(err)
	}
	if _, err := w.WriteString("text"); err != nil {
		t.Fatal(err)
	}
	select {
	case <-closed:
		t.Fatal("the pipe counts as closed")
	case <-time.After(3 * retryInput):
	}
	w.Close()
	<-closed

	null, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	defer null.Close()
	if Closed(null) != nil {
		t.Error("the null device counts as a pipe")
	}
}
