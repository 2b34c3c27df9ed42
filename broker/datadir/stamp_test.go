package datadir

import (
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/broker/internal/cluster/lineage"
	"weir/config"
	"weir/controller"
	"weir/protocol"
	"weir/wal/vfs"
)

var (
	oldCluster = lineage.Cluster{ID: "c", Origin: controller.Origin{ID: 1, CreatedMs: 1000}}
	newCluster = lineage.Cluster{ID: "c", Origin: controller.Origin{ID: 3, CreatedMs: 2000}}
	unstamped  = lineage.Cluster{ID: "c"}
)

const someLog = "t-0.4L6g3nShT-eMCtK--X86sw/wal/"

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// layout has the cluster of each directory of a node with the log.dirs a and b.
type layout map[string]lineage.Cluster

func keptIn(dir string, c lineage.Cluster) string {
	return dir + "/set-aside/19700101T000000Z-" + c.Key()
}

func (l layout) write(t *testing.T, policy string) (root string, s *config.Static) {
	root = t.TempDir()
	for dir, c := range l {
		names := []string{someLog + "1", someLog + "2"}
		if dir[0] == 'a' {
			names = append(names, metadataName+"/log/1")
		}
		for _, name := range names {
			name = filepath.Join(root, dir, name)
			must(t, os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(c.Key()), 0o644))
		}
		must(t, writeOwner(vfs.Unsynced, filepath.Join(root, dir), owner{c.ID, 1, protocol.UUID{dir[0]}, c.Origin}))
	}
	s, _, err := config.Resolve(config.FromMap("test", map[string]string{"log.dirs": root + "/a," + root + "/b", "lost.data.policy": policy}))
	must(t, err)
	return root, s
}

func (l layout) isIn(t *testing.T, root string) bool {
	list := func(root string) map[string]string {
		files := map[string]string{}
		must(t, fs.WalkDir(os.DirFS(root), ".", func(name string, e fs.DirEntry, err error) error {
			if ext := filepath.Ext(name); err != nil || e.IsDir() || ext == ".lock" || ext == ".tmp" {
				return err
			}
			text, err := os.ReadFile(filepath.Join(root, name))
			files[name] = string(text)
			return err
		}))
		return files
	}
	want, _ := l.write(t, "wait")
	return maps.Equal(list(root), list(want))
}

func inspect(files vfs.FS, s *config.Static) (*Dirs, error) {
	return Inspect(Config{Settings: s, FS: files, Log: slog.New(slog.DiscardHandler), NewID: func() protocol.UUID { return protocol.UUID{9} }})
}

func TestMixedOriginsChangeNothing(t *testing.T) {
	for name, c := range map[string]struct {
		policy string
		layout
	}{
		"nothing set aside": {"continue", layout{"a": newCluster, "b": oldCluster}},
		"wait":              {"wait", layout{"a": newCluster, keptIn("a", oldCluster): oldCluster, "b": oldCluster}},
		"either way": {"continue", layout{
			"a": newCluster, keptIn("a", oldCluster): oldCluster, "b": oldCluster, keptIn("b", newCluster): newCluster,
		}},
	} {
		root, s := c.write(t, c.policy)
		aside := Aside{vfs.Unsynced, s}
		_, err := aside.Reunite(time.Unix(60, 0))
		must(t, err)
		_, _, exchanged := aside.Exchange(newCluster.Key(), oldCluster.Key(), time.Unix(60, 0))
		_, inspected := inspect(vfs.Unsynced, s)
		for _, err := range []error{exchanged, inspected} {
			if err == nil || !strings.Contains(err.Error(), filepath.Join(root, "b")+" to "+oldCluster.Key()) || !c.isIn(t, root) {
				t.Errorf("%s: got %v, or files have moved", name, err)
			}
		}
	}
}

// imageLayer is overlayfs, which renames no directory of a lower layer.
type imageLayer struct{ vfs.FS }

func (l imageLayer) Rename(from, to string) error {
	if _, err := os.Stat(to); err != nil { // otherwise os.Rename rejects it first
		if info, err := os.Stat(from); err == nil && info.IsDir() {
			return &os.LinkError{Op: "rename", Old: from, New: to, Err: syscall.EXDEV}
		}
	}
	return l.FS.Rename(from, to)
}

func TestReturnedDirectoryStays(t *testing.T) {
	later := func(dir string, c lineage.Cluster) string { return dir + "/set-aside/19700101T000100Z-" + c.Key() }
	reunite := func(a Aside) error { _, err := a.Reunite(time.Unix(60, 0)); return err }
	leaveFor := func(to lineage.Cluster) func(Aside) error {
		return func(a Aside) error { _, _, err := a.Exchange(unstamped.Key(), to.Key(), time.Unix(60, 0)); return err }
	}
	for name, c := range map[string]struct {
		change        func(Aside) error
		before, after layout
	}{
		"logs return": {
			reunite, layout{"a": newCluster, keptIn("a", oldCluster): oldCluster, "b": oldCluster},
			layout{"a": oldCluster, later("a", newCluster): newCluster, "b": oldCluster},
		},
		"metadata returns": {
			reunite, layout{"a": oldCluster, "b": newCluster, keptIn("b", oldCluster): oldCluster},
			layout{"a": oldCluster, "b": oldCluster, later("b", newCluster): newCluster},
		},
		"departure to its cluster": {
			leaveFor(oldCluster), layout{"a": unstamped, keptIn("a", oldCluster): oldCluster, "b": oldCluster},
			layout{"a": oldCluster, later("a", unstamped): unstamped, "b": oldCluster},
		},
		"departure to a third cluster": {
			leaveFor(newCluster), layout{"a": unstamped, "b": oldCluster},
			layout{later("a", unstamped): unstamped, later("b", oldCluster): oldCluster},
		},
	} {
		for n, isDone := 1, false; !isDone; n++ {
			root, s := c.before.write(t, "continue")
			files := vfs.NewFault(imageLayer{vfs.Unsynced}, "")
			files.Crash(n, vfs.Only(vfs.Rename))
			err := c.change(Aside{files, s})
			if isDone = !files.Fired(); isDone {
				must(t, err)
			}
			must(t, Aside{imageLayer{vfs.Unsynced}, s}.Finish())
			if !c.after.isIn(t, root) && (isDone || !c.before.isIn(t, root)) {
				t.Fatalf("%s: files are misplaced after a kill at rename %d", name, n)
			}
		}
	}
}

// A recovery can change the origin.
func TestInterruptedStampingIsNoConflict(t *testing.T) {
	for n, isDone := 1, false; !isDone; n++ {
		root, s := layout{"a": oldCluster, "b": oldCluster}.write(t, "wait")
		files := vfs.NewFault(vfs.Unsynced, "")
		d, err := inspect(files, s)
		must(t, err)
		files.Fail(n, syscall.ENOSPC, vfs.Only(vfs.Write))
		d.stamp(newCluster.Origin)
		isDone = !files.Fired()
		_, err = inspect(vfs.Unsynced, s)
		must(t, err)
		_, err = SetDirectoryID(vfs.Unsynced, root+"/b", protocol.UUID{7})
		must(t, err)
		if got := readStamps(vfs.Unsynced, s.LogDirs()); isDone && (len(got) != 2 || got[1].Cluster != newCluster) {
			t.Errorf("the stamps are %v", got)
		}
	}
}

func TestRecoveryAcceptsMixedOrigins(t *testing.T) {
	_, s := layout{"a": newCluster, "b": oldCluster}.write(t, "wait")
	files := vfs.NewFault(vfs.Unsynced, "")
	d, err := Inspect(Config{Settings: s, FS: files, Log: slog.New(slog.DiscardHandler), Recovers: true})
	must(t, err)
	files.Fail(1, syscall.ENOSPC, vfs.Only(vfs.Write))
	if err := d.Recovered("c"); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("with a stamp that cannot be removed: %v", err)
	}
	must(t, d.Recovered("c"))
	_, err = inspect(vfs.Unsynced, s)
	must(t, err)
}

func TestClaimedDirectoryIsNotTakenBack(t *testing.T) {
	root, s := layout{"a": newCluster, keptIn("a", oldCluster): oldCluster, "b": oldCluster}.write(t, "continue")
	claimed := filepath.Join(root, keptIn("b", newCluster))
	must(t, os.MkdirAll(claimed, 0o755), writeOwner(vfs.Unsynced, claimed, owner{ClusterID: "c", NodeID: 1, DirectoryID: protocol.UUID{5}}))
	_, err := Aside{vfs.Unsynced, s}.Reunite(time.Unix(60, 0))
	must(t, err)
	if got := readStamps(vfs.Unsynced, s.LogDirs()).clusters(); len(got) != 1 || got[0].Cluster != oldCluster {
		t.Errorf("the directories belong to %v", got)
	}
}

func TestDamagedStampIsNoConflict(t *testing.T) {
	value := strings.TrimSpace(strings.TrimPrefix(stampLine(oldCluster.Origin), originKey+"="))
	for bit := range 8 * len(value) {
		damaged := []byte(value)
		damaged[bit/8] ^= 1 << (bit % 8)
		if got := parseStamp(string(damaged)); got != (controller.Origin{}) {
			t.Errorf("%q is read as %v", damaged, got)
		}
	}
}

// unlistable cannot list one directory.
type unlistable struct {
	vfs.FS
	dir string
}

func (u unlistable) ReadDir(name string) ([]fs.DirEntry, error) {
	if name == u.dir {
		return nil, fs.ErrPermission
	}
	return u.FS.ReadDir(name)
}

func TestUnreadableDataIsNotAbsent(t *testing.T) {
	l := layout{"a": newCluster, keptIn("a", oldCluster): oldCluster, "b": oldCluster, keptIn("b", newCluster): unstamped}
	root, s := l.write(t, "continue")
	files := unlistable{vfs.Unsynced, filepath.Join(root, keptIn("b", newCluster))}
	if _, err := (Aside{files, s}).Reunite(time.Unix(60, 0)); !errors.Is(err, fs.ErrPermission) || !l.isIn(t, root) {
		t.Errorf("got %v, or files have moved", err)
	}
}
