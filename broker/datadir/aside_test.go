package datadir

import (
	"errors"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"weir/config"
	"weir/wal/vfs"
)

// asideFiles returns the files of a node that runs with one cluster and keeps another, with their contents.
func asideFiles(current, kept, keptIn string) map[string]string {
	files := map[string]string{"a/certs/key.pem": "user", "a/" + bootstrapName: "user"}
	for below, cluster := range map[string]string{"": current, asideName + "/" + keptIn + "/": kept} {
		files["a/"+below+metadataName+"/log/1"] = cluster
		for _, dir := range []string{"a/", "b/"} {
			for _, name := range []string{ownerName, markName, "wal-checkpoint", cluster + "-0.4L6g3nShT-eMCtK--X86sw/wal/1",
				cluster + ".0123456789-stray/wal/1"} {
				files[dir+below+name] = cluster
			}
		}
	}
	return files
}

func TestExchangeSurvivesCrashes(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	in := func(files vfs.FS, root string) Aside {
		s, _, err := config.Resolve(config.FromMap("test", map[string]string{"log.dirs": root + "/a," + root + "/b"}))
		check(err)
		return Aside{files, s}
	}
	before, after := asideFiles("new", "old", "19700101T000000Z-old"), asideFiles("old", "new", "19700101T000100Z-new")
	for n, isDone := 1, false; !isDone; n++ {
		root, image := t.TempDir(), filepath.Join(t.TempDir(), "image")
		for name, text := range before {
			name = filepath.Join(root, name)
			check(errors.Join(os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, []byte(text), 0o644)))
		}
		files := vfs.NewFault(vfs.Unsynced, t.TempDir())
		check(files.Settle(root))
		files.Crash(n, vfs.Only(vfs.Rename, vfs.Remove, vfs.SyncDir))
		_, _, err := in(files, root).Exchange("new", "old", time.Unix(60, 0))
		if isDone = !files.Fired(); isDone {
			check(err)
		}
		check(files.CrashImage(root, image, rand.New(rand.NewPCG(1, uint64(n)))))
		for how, dir := range map[string]string{"kill": root, "power failure": image} {
			if _, err := os.Stat(filepath.Join(dir, "b", ownerName)); err != nil { // as kafka-storage format does
				check(os.WriteFile(filepath.Join(dir, "b", ownerName), []byte("formatted"), 0o644))
			}
			check(in(vfs.Unsynced, dir).Finish())
			got := map[string]string{}
			check(fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
				if ext := filepath.Ext(name); err != nil || e.IsDir() || ext == ".lock" || ext == ".tmp" {
					return err
				}
				text, err := os.ReadFile(filepath.Join(dir, name))
				got[name] = string(text)
				return err
			}))
			is := func(want map[string]string) bool {
				want = maps.Clone(want)
				if dir == image { // CrashImage takes each renamed file for a temporary one that can vanish, so only directories count
					isFile := func(name, _ string) bool { return filepath.Base(name) != "1" }
					maps.DeleteFunc(got, isFile)
					maps.DeleteFunc(want, isFile)
				}
				return maps.Equal(got, want)
			}
			if !is(after) && (isDone || !is(before)) {
				t.Fatalf("after a %s at operation %d, the node has %v", how, n, got)
			}
		}
	}
}
