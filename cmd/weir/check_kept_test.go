package main

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker"
	"weir/broker/datadir"
	"weir/broker/dircheck"
	"weir/config"
	"weir/internal/testkit/testwait"
	"weir/wal"
	"weir/wal/vfs"
)

// keptBed is a stopped broker with tiered storage.
type keptBed struct {
	*testing.T
	dir, store string
	tiered     []string // the flags for store
	cfg        broker.Config
}

func newKeptBed(t *testing.T) *keptBed {
	b := &keptBed{T: t, dir: t.TempDir(), store: t.TempDir()}
	sets := []string{"remote.log.storage.system.enable=true", "rsm.config.dir=" + b.store,
		"remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage"}
	for _, set := range sets {
		b.tiered = append(b.tiered, "--set", set)
	}
	source, err := config.FromSets(append(sets, "log.dirs="+b.dir, "listeners=PLAINTEXT://127.0.0.1:0", "http.listeners=",
		"remote.log.manager.task.interval.ms=20"))
	b.must(err)
	b.cfg = broker.Config{Logger: slog.New(slog.DiscardHandler), FS: vfs.Unsynced}
	b.cfg.Settings, _, err = config.Resolve(source)
	b.must(err)
	return b
}

func (b *keptBed) must(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// sizes returns the sizes of the files below dir whose names match a pattern.
func (b *keptBed) sizes(dir, pattern string) map[string]int64 {
	sizes := map[string]int64{}
	_ = filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error { // uploads vanish meanwhile
		if matches, _ := filepath.Match(pattern, filepath.Base(path)); err == nil && matches && !info.IsDir() {
			sizes[path] = info.Size()
		}
		return nil
	})
	return sizes
}

func (b *keptBed) objects() map[string]int64 { return b.sizes(filepath.Join(b.store, "weir"), "0*") }

// upload runs the broker until it has uploaded three more objects of each topic.
func (b *keptBed) upload(topics ...string) {
	running, err := broker.Start(b.Context(), b.cfg)
	b.must(err)
	defer func() { b.must(running.Close()) }()
	c, err := kgo.NewClient(kgo.SeedBrokers(running.Addr()), kgo.MetadataMinAge(10*time.Millisecond))
	b.must(err)
	defer c.Close()
	for _, topic := range topics {
		configs := map[string]*string{"remote.storage.enable": new("true"), "segment.ms": new("1")}
		_, _ = kadm.NewClient(c).CreateTopic(b.Context(), 1, 1, configs, topic) // it may exist
		id, err := kadm.NewClient(c).ListTopics(b.Context(), topic)
		b.must(err)
		count := func() (n int) {
			for path := range b.objects() {
				n += strings.Count(path, strings.NewReplacer("+", "-", "/", "_", "=", "").Replace(id[topic].ID.String()))
			}
			return n
		}
		want := count() + 3
		testwait.Condition(b, "objects are uploaded", func() bool {
			b.must(c.ProduceSync(b.Context(), &kgo.Record{Topic: topic}).FirstErr())
			return count() >= want
		})
	}
}

// kept returns the total size of each kind of kept data, or -1 if one is unknown.
func (b *keptBed) kept(code int, flags ...string) map[string]int64 {
	b.Helper()
	var r dircheck.Report
	b.must(json.Unmarshal([]byte(wantCheck(b.T, append(flags, "--json", b.dir), code)), &r))
	sizes := map[string]int64{}
	for _, s := range r.Strays {
		if s.Bytes == nil || sizes[s.Kind] < 0 {
			sizes[s.Kind] = -1
		} else {
			sizes[s.Kind] += *s.Bytes
		}
	}
	return sizes
}

func (b *keptBed) size(patterns ...string) (total int64) {
	for _, pattern := range patterns {
		paths, _ := filepath.Glob(filepath.Join(b.dir, pattern))
		if len(paths) == 0 {
			b.Fatalf("the broker has no %s", pattern)
		}
		for _, path := range paths {
			for _, size := range b.sizes(path, "*") {
				total += size
			}
		}
	}
	return total
}

func TestCheckListsKeptData(t *testing.T) {
	b := newKeptBed(t)
	b.upload()
	_, _, err := datadir.Aside{FS: vfs.Unsynced, Settings: b.cfg.Settings}.Exchange("old", "new", time.Unix(0, 0))
	b.must(err)
	wantCheck(t, []string{b.dir}, 0, "-old: set-aside cluster data, ")

	b.upload("t")
	if got := b.kept(0, b.tiered...); len(got) != 1 {
		t.Errorf("before a recovery, the broker keeps %v", got)
	}
	backup := t.TempDir()
	b.must(os.CopyFS(backup, os.DirFS(b.dir)))
	b.upload("t", "newer")
	abandoned := b.objects()
	newer, _ := filepath.Glob(filepath.Join(b.dir, "newer-0.*"))
	b.must(os.Rename(newer[0], filepath.Join(backup, filepath.Base(newer[0]))))
	b.must(os.RemoveAll(b.dir))
	b.must(os.Rename(backup, b.dir))
	b.must(b.cfg.Recover(t.Context(), broker.RecoveryOptions{Restore: true}, func(broker.Recovery) error { return nil }))
	wantCheck(t, append(b.tiered, b.dir), 0, "abandoned objects, unknown size (the partition's leader has not marked")
	b.upload("t")

	// The fence has the offset at which the restored partition continues, and an object's name has its end.
	want := map[string]int64{}
	var end, ignored int64
	var restored string
	for path := range b.sizes(b.store, "recovery-*") {
		restored = filepath.Dir(path)
		_, err = fmt.Sscan(strings.Split(filepath.Base(path), "-")[4], &end)
		b.must(err)
	}
	for path, size := range abandoned {
		var objectEnd int64
		_, err = fmt.Sscanf(filepath.Base(path), "%d-%d", &ignored, &objectEnd)
		b.must(err)
		if !strings.HasPrefix(path, restored) || objectEnd > end {
			want["abandoned objects"] += size
		}
	}

	logs, _ := filepath.Glob(filepath.Join(b.dir, "t-0.*"))
	d, err := wal.OpenDir(b.dir, wal.Options{})
	b.must(err)
	l, err := d.Log(filepath.Base(logs[0]))
	b.must(err)
	b.must(l.Load())
	b.must(l.SetAsideFrom(l.End() - 1))
	b.must(d.DetachCutTails(filepath.Base(logs[0])))
	b.must(l.SetAsideFrom(l.End() - 1))
	b.must(d.Close())

	want["set-aside cluster data"], want["cut tail"] = b.size("set-aside"), b.size("*-cut", "t-0.*/cut-*")
	want["log"], want["metadata"] = b.size("*-stray"), b.size("__cluster_metadata/stray")
	before := b.sizes(b.store, "*")
	if got := b.kept(0, b.tiered...); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	wantCheck(t, append(b.tiered, b.dir), 0, "-stray: stray log, ", "stray: quarantined metadata, ", "-cut: cut tail, ",
		"/0/: abandoned objects, ", "has no such topic, whose prefix is")
	wantCheck(t, []string{b.dir}, 0, "tiered storage: abandoned objects, unknown size", "--config")
	for store, code := range map[string]int{filepath.Join(b.store, "missing"): 1, t.TempDir(): 0} {
		if got := b.kept(code, slices.Concat(b.tiered, []string{"--set", "rsm.config.dir=" + store})...); got["abandoned objects"] != -1 {
			t.Errorf("with the wrong store, got %v", got)
		}
	}

	denying := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	defer denying.Close()
	bucket := slices.Clone(b.tiered[:2])
	for _, set := range []string{"s3.bucket.name=b", "s3.region=r", "s3.endpoint.url=" + denying.URL,
		"s3.path.style.access.enabled=true", "aws.access.key.id=a", "aws.secret.access.key=s"} {
		bucket = append(bucket, "--set", "rsm.config.storage."+set)
	}
	wantCheck(t, append(bucket, b.dir), 1, "abandoned objects, unknown size", "cannot list the abandoned objects", denying.URL)

	wantCheck(t, append(bucket, "--remove-strays", "--dry-run", b.dir), 1, "would be removed")

	b.kept(0, append(b.tiered, "--remove-strays")...)
	delete(want, "log")
	delete(want, "metadata")
	if got := b.kept(0, b.tiered...); !maps.Equal(got, want) || !maps.Equal(b.sizes(b.store, "*"), before) {
		t.Errorf("after --remove-strays, got %v, want %v and an unchanged store", got, want)
	}
}

func TestCheckWithUnreadableDirectories(t *testing.T) {
	if os.Getuid() == 0 || runtime.GOOS == "windows" {
		t.Skip("permissions do not stop this user")
	}
	b := &keptBed{T: t, dir: stoppedBroker(t)}
	deny := func(name string) {
		path := filepath.Join(b.dir, name)
		b.must(os.MkdirAll(path, 0o755))
		b.must(os.Chmod(path, 0))
		t.Cleanup(func() { b.must(os.Chmod(path, 0o755)) })
	}
	deny("lost+found")
	wantCheck(t, []string{b.dir}, 0, "no damage (logs: 3,")
	logs, _ := filepath.Glob(filepath.Join(b.dir, "t-0.*"))
	for _, name := range []string{"set-aside/old", "a-0.9sPL85DOQFuDVxpUIvPgRA.0123456789-stray", "__cluster_metadata/stray",
		filepath.Base(logs[0]) + "/cut-1"} {
		deny(name)
	}
	want := map[string]int64{"set-aside cluster data": -1, "log": -1, "metadata": -1, "cut tail": -1}
	if got := b.kept(1); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
