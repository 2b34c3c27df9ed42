package storage_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/tests/testbed"
	"weir/internal/report/status"
	"weir/internal/testkit/testenv"
	"weir/protocol"
	"weir/wal/vfs"
)

// Partitions are spread over the directories. They are found again in any order of log.dirs, and
// the metadata knows where they are.
func TestSeveralDirectories(t *testing.T) {
	d := []string{t.TempDir(), t.TempDir(), t.TempDir()}
	meta := "metadata.log.dir=" + d[0]
	f := startFaulty(t, vfs.OS, "log.dirs="+d[0]+","+d[1]+","+d[2], meta)
	f.mustCreate("t", 9, nil)
	for p := range int32(9) {
		f.mustProduce("t", p, fmt.Append(nil, "first ", p))
	}
	_, before := f.logDirs()
	count := map[int]int{}
	for _, i := range before {
		count[i]++
	}
	if len(before) != 9 || count[0] != 3 || count[1] != 3 || count[2] != 3 {
		t.Fatalf("partitions in directories: %v", before)
	}
	if err := f.stop(); err != nil {
		t.Fatal(err)
	}
	f = startFaulty(t, vfs.OS, "log.dirs="+d[2]+","+d[0]+","+d[1], meta)
	_, after := f.logDirs()
	for name, i := range before {
		if d[i] != []string{d[2], d[0], d[1]}[after[name]] {
			t.Errorf("%s was in %s and is in directory %d now", name, d[i], after[name])
		}
	}
	for p := range int32(9) {
		if at := f.mustProduce("t", p, []byte("second")); at != 1 {
			t.Errorf("partition %d goes on at %d", p, at)
		}
		if got := f.all("t", p, 0); got[0] != fmt.Sprint("first ", p) || got[1] != "second" {
			t.Errorf("partition %d has %v", p, got)
		}
	}
	if err := f.stop(); err != nil {
		t.Fatal(err)
	}
}

// startsNot checks that a broker does not start with the settings, which have spaces between them,
// and that the error is one line that contains all of want.
func startsNot(t *testing.T, what, settings string, want ...string) {
	t.Helper()
	f, err := tryFaulty(t, vfs.OS, testenv.Fields(settings)...)
	if err == nil {
		f.stop()
		t.Errorf("%s: the broker starts", what)
		return
	}
	for _, w := range want {
		if !strings.Contains(err.Error(), w) {
			t.Errorf("%s: no %q in %q", what, w, err)
		}
	}
	if strings.Contains(err.Error(), "\n") {
		t.Errorf("%s: more than one line: %q", what, err)
	}
}

// A directory that Kafka has formatted counts as empty. If it has partitions of Kafka without the
// metadata, the broker does not start, because it would seem to have lost them.
func TestKafkasDirectory(t *testing.T) {
	dir := t.TempDir()
	put := func(name, text string) {
		t.Helper()
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	const ids = "node.id=1\ndirectory.id=YZiPnRlF5uZOG8wtb7-tZA\nversion=1\ncluster.id=MkU3OEVBNTcwNTJENDM2Qg\n"
	put("meta.properties", ids)
	put("bootstrap.checkpoint", "")
	put("t-0/partition.metadata", "version: 0\ntopic_id: Y8xl7J4WRK-jCsWqWmOAqw")
	refusal := dir + " contains Apache Kafka partitions, but __cluster_metadata-0 is missing"
	refused := func(what, setting string, want ...string) {
		t.Helper()
		before := contents(t, dir)
		startsNot(t, what, setting, want...)
		if after := contents(t, dir); !maps.Equal(before, after) {
			t.Errorf("%s: the directory had %q and has %q", what, before, after)
		}
	}
	refused("Kafka's logs", "log.dirs="+dir, refusal)
	refused("the logs of another node", "log.dirs="+dir+" node.id=2", "belongs to broker 1")
	refused("a directory for each container", "log.dirs="+filepath.Dir(dir), "set log.dirs="+dir)
	put("meta.properties", ids)
	if err := os.RemoveAll(filepath.Join(dir, "t-0")); err != nil {
		t.Fatal(err)
	}
	f := startFaulty(t, vfs.OS, "log.dirs="+dir)
	f.mustCreate("t", 1, nil)
	if err := f.stop(); err != nil {
		t.Fatal(err)
	}
}

// contents returns the files below a directory, except locks, which have no content.
func contents(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || e.Name() == ".lock" {
			return err
		}
		text, err := os.ReadFile(path)
		files[path] = string(text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// A broker refuses data that a newer version wrote, and changes nothing, even if that version was
// killed and has left logs to recover.
func TestNewerData(t *testing.T) {
	for _, newer := range []struct {
		file string
		edit func(text []byte) []byte
	}{
		{"meta.properties", func(text []byte) []byte { return bytes.Replace(text, []byte("version=1"), []byte("version=2"), 1) }},
		{"__cluster_metadata/stable", func(text []byte) []byte {
			text = text[:len(text)-crc32.Size]
			text[len("WEIRSTAB")]++ // the version
			return binary.BigEndian.AppendUint32(text, crc32.Checksum(text, crc32.MakeTable(crc32.Castagnoli)))
		}},
	} {
		running, dir := t.TempDir(), t.TempDir()
		f := startFaulty(t, vfs.OS, "log.dirs="+running)
		f.mustCreate("t", 1, nil)
		f.mustProduce("t", 0, []byte("kept"))
		testbed.CopyTree(t, running, dir)
		if err := f.stop(); err != nil {
			t.Fatal(err)
		}
		name := filepath.Join(dir, newer.file)
		text, err := os.ReadFile(name)
		if err == nil {
			err = os.WriteFile(name, newer.edit(text), 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
		before := contents(t, dir)
		startsNot(t, newer.file, "log.dirs="+dir, dir, "was written by a newer version of Weir")
		if after := contents(t, dir); !maps.Equal(before, after) {
			t.Errorf("%s: the directory had %q and has %q", newer.file, before, after)
		}
	}
}

// A broker refuses directories that do not fit together before it changes anything. Each of them
// can still be used as before.
func TestForeignDirectories(t *testing.T) {
	a, b, other := t.TempDir(), t.TempDir(), t.TempDir()
	both := "log.dirs=" + a + "," + b
	f := startFaulty(t, vfs.OS, both)
	f.mustCreate("t", 4, nil)
	for p := range int32(4) {
		f.mustProduce("t", p, []byte("kept"))
	}
	startsNot(t, "locked", both, a, "locked by another process")
	if err := f.stop(); err != nil {
		t.Fatal(err)
	}
	lock, err := vfs.OS.Lock(b + "/.lock")
	if err != nil {
		t.Fatal(err)
	}
	startsNot(t, "one of two is locked", both, b, "locked by another process")
	lock.Close()
	g := startFaulty(t, vfs.OS, "log.dirs="+other+"/x")
	if err := g.stop(); err != nil {
		t.Fatal(err)
	}
	testbed.CopyTree(t, b, other+"/copy")
	startsNot(t, "another cluster's", both+","+other+"/x", other+"/x", "belongs to cluster")
	startsNot(t, "a copy", both+","+other+"/copy", other+"/copy", b, "directory.id")
	startsNot(t, "named twice", "log.dirs="+a+","+b+","+a+"/.", a, "twice")
	// Without metadata no log would have a topic, and logs without a topic are deleted.
	startsNot(t, "the other order", "log.dirs="+b+","+a, b, "metadata.log.dir", a)
	startsNot(t, "without the metadata", "log.dirs="+b+","+other+"/new", "metadata.log.dir", b)
	startsNot(t, "metadata elsewhere", "log.dirs="+b, b, "metadata.log.dir")
	f = startFaulty(t, vfs.OS, both)
	for p := range int32(4) {
		if got := f.all("t", p, 0); got[0] != "kept" {
			t.Errorf("partition %d has %v", p, got)
		}
	}
	if err := f.stop(); err != nil {
		t.Fatal(err)
	}
}

// When a directory is missing or broken at the start, its partitions are offline, and no others.
// They come back with the directory. Without the directory of the metadata the broker does not
// start.
func TestMissingDirectory(t *testing.T) {
	for name, put := range map[string]func(path string) error{
		"missing": func(path string) error { return nil },
		"empty":   func(path string) error { return os.Mkdir(path, 0o755) },
		"a file":  func(path string) error { return os.WriteFile(path, []byte("x"), 0o644) },
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			a, b := root+"/a", root+"/b"
			both := "log.dirs=" + a + "," + b
			f := startFaulty(t, vfs.OS, both)
			f.mustCreate("t", 4, nil)
			for p := range int32(4) {
				f.mustProduce("t", p, []byte("kept"))
			}
			_, where := f.logDirs()
			if err := f.stop(); err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(os.Rename(b, root+"/away"), put(b)); err != nil {
				t.Fatal(err)
			}
			f = startFaulty(t, vfs.OS, both)
			var lost []int32
			for p := range int32(4) {
				_, code := f.produce("t", p, []byte("more"))
				if _, _, read := f.fetch("t", p, 0); read != code {
					t.Errorf("partition %d: produce %v, fetch %v", p, code, read)
				}
				if where[fmt.Sprint("t-", p)] == 1 {
					lost = append(lost, p)
				} else if code != protocol.None {
					t.Errorf("partition %d: %v", p, code)
				}
			}
			testbed.Eventually(t, "the partitions of the lost directory are offline", func() bool { return slices.Equal(f.offlinePartitions("t"), lost) })
			f.mustCreate("u", 2, nil)
			for p := range int32(2) {
				f.mustProduce("u", p, []byte("new"))
			}
			if codes, _ := f.logDirs(); name == "a file" && codes[1] != protocol.KafkaStorageError {
				t.Errorf("log directories: %v", codes)
			}
			if name == "a file" {
				s, err := status.ReadFrom(t.Context(), f)
				if err != nil {
					t.Fatal(err)
				}
				if got, want := s.Members[0].Problem, "log directory "+b+" has failed"; got != want {
					t.Errorf("the status has the problem %q, want %q", got, want)
				}
				if err := f.b.CheckReady(); err != nil {
					t.Errorf("the broker is not ready with its other directory: %v", err)
				}
			}
			if err := f.stop(); err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(os.RemoveAll(b), os.Rename(root+"/away", b)); err != nil {
				t.Fatal(err)
			}
			f = startFaulty(t, vfs.OS, both)
			for p := range int32(4) {
				if got := f.all("t", p, 0); got[0] != "kept" {
					t.Errorf("partition %d has %v", p, got)
				}
			}
			if err := f.stop(); err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(os.Rename(a, root+"/away"), put(a)); err != nil {
				t.Fatal(err)
			}
			startsNot(t, "without the metadata's", both, a)
		})
	}
}

// While a log moves to another directory, records are produced and fetched. None is lost or seen
// twice, and clients get only errors that they retry. The metadata knows the new directory, also
// after a restart.
func TestLogMoves(t *testing.T) {
	d := []string{t.TempDir(), t.TempDir()}
	dirs := "log.dirs=" + d[0] + "," + d[1]
	f := startFaulty(t, vfs.OS, dirs)
	f.mustCreate("t", 1, nil)
	n := 0
	write := func() { f.mustProduce("t", 0, fmt.Append(nil, "value ", n)); n++ }
	for range 100 {
		write()
	}
	_, where := f.logDirs()
	at := where["t-0"]
	for range 3 {
		at = 1 - at
		q := kmsg.NewPtrAlterReplicaLogDirsRequest()
		q.Dirs = []kmsg.AlterReplicaLogDirsRequestDir{{Dir: d[at], Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: "t", Partitions: []int32{0}}}}}
		if code := ask[*kmsg.AlterReplicaLogDirsResponse](f, q, 2).Topics[0].Partitions[0].ErrorCode; code != 0 {
			t.Fatal(protocol.Code(code))
		}
		testbed.Eventually(t, "it is in the other directory", func() bool {
			write()
			logs, _ := filepath.Glob(d[1-at] + "/t-0.*")
			_, where := f.logDirs()
			return where["t-0"] == at && len(logs) == 0
		})
	}
	if err := f.stop(); err != nil {
		t.Fatal(err)
	}
	f = startFaulty(t, vfs.OS, dirs)
	if _, where := f.logDirs(); where["t-0"] != at {
		t.Errorf("after the restart it is in directory %d", where["t-0"])
	}
	got := f.all("t", 0, 0)
	for i := range n {
		if got[int64(i)] != fmt.Sprint("value ", i) {
			t.Errorf("%d: %q", i, got[int64(i)])
		}
	}
	if len(got) != n {
		t.Errorf("%d records, want %d", len(got), n)
	}
	if err := f.stop(); err != nil {
		t.Fatal(err)
	}
}
