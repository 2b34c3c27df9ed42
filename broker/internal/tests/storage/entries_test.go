package storage_test

import (
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/fstest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker"
	"weir/broker/datadir"
	"weir/broker/internal/remote/kafkadata/kafkadatatest"
	"weir/broker/internal/tests/testbed"
	"weir/config"
	"weir/internal/sys/direntry/direntrytest"
	"weir/wal/vfs"
)

// entryRecorder notices also the entries that a broker has renamed or removed before it stops.
type entryRecorder struct {
	vfs.FS
	t    *testing.T
	dirs []string
	seen sync.Map
}

func (r *entryRecorder) note(path string, mode fs.FileMode) {
	for _, dir := range r.dirs {
		if name := filepath.Base(path); filepath.Dir(path) == dir {
			entries, _ := fstest.MapFS{name: {Mode: mode}}.ReadDir(".") // it has that entry
			r.seen.Store(name, true)
			direntrytest.Entry(r.t, dir, entries[0])
		}
	}
}

func (r *entryRecorder) Create(name string) (vfs.File, error) {
	r.note(name, 0)
	return r.FS.Create(name)
}

func (r *entryRecorder) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if flag&os.O_CREATE != 0 {
		r.note(name, 0)
	}
	return r.FS.OpenFile(name, flag, perm)
}

func (r *entryRecorder) MkdirAll(name string, perm fs.FileMode) error {
	r.note(name, fs.ModeDir)
	return r.FS.MkdirAll(name, perm)
}

func (r *entryRecorder) Rename(from, to string) error {
	if info, err := r.Stat(from); err == nil {
		r.note(to, info.Mode())
	}
	return r.FS.Rename(from, to)
}

func (r *entryRecorder) await(suffix string) {
	r.t.Helper()
	testbed.Eventually(r.t, "an entry ends with "+suffix, func() (found bool) {
		for name := range r.seen.Range {
			found = found || strings.HasSuffix(name.(string), suffix)
		}
		return found
	})
}

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startRecorded runs a broker that has its data in dirs.
func startRecorded(t *testing.T, dirs []string, set ...string) (*broker.Broker, *entryRecorder, *config.Static) {
	t.Helper()
	source, err := config.FromSets(append([]string{
		"log.dirs=" + strings.Join(dirs, ","), "listeners=PLAINTEXT://127.0.0.1:0", "http.listeners="}, set...))
	mustSucceed(t, err)
	settings, _, err := config.Resolve(source)
	mustSucceed(t, err)
	r := &entryRecorder{FS: vfs.Unsynced, t: t, dirs: dirs}
	b, err := broker.Start(t.Context(), broker.Config{Settings: settings, FS: r, Logger: slog.New(slog.DiscardHandler)})
	mustSucceed(t, err)
	t.Cleanup(func() {
		b.Close()
		for _, dir := range dirs {
			direntrytest.Check(t, dir) // some writers bypass the recorder
		}
	})
	return b, r, settings
}

func clientOfBroker(t *testing.T, b *broker.Broker, options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(b.Addr()), kgo.MetadataMinAge(10*time.Millisecond))...)
	mustSucceed(t, err)
	t.Cleanup(c.Close)
	return c
}

func TestOptionalFeaturesWriteKnownEntries(t *testing.T) {
	t.Parallel()
	dirs := []string{t.TempDir(), t.TempDir()}
	b, r, _ := startRecorded(t, dirs, append(quickStart(t.TempDir()), "reset.enable=true", "fixtures="+t.TempDir())...)
	c := clientOfBroker(t, b)
	admin := kadm.NewClient(c)
	for topic, tiered := range map[string]string{"tiered": "true", "moved": "false"} {
		_, err := admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"remote.storage.enable": &tiered, "segment.ms": new("1")}, topic)
		mustSucceed(t, err)
		mustSucceed(t, c.ProduceSync(t.Context(), &kgo.Record{Topic: topic}).FirstErr())
	}
	to := dirs[len(testbed.LogsNamed(t, dirs[0], "moved-0.*"))]
	_, err := admin.AlterAllReplicaLogDirs(t.Context(), kadm.AlterReplicaLogDirsReq{to: {"moved": {0: {}}}})
	mustSucceed(t, err)
	r.await("-future")
	r.await("-delete")

	branchDir := t.TempDir()
	branch, _, _ := startRecorded(t, []string{branchDir}, "branch="+b.Addr())
	reader := clientOfBroker(t, branch, kgo.ConsumeTopics("moved"))
	mustSucceed(t, reader.PollFetches(t.Context()).Err())
	_, err = kadm.NewClient(reader).DeleteTopic(t.Context(), "moved")
	mustSucceed(t, err)
	testbed.Eventually(t, "the branch has all its files", func() bool { return len(testbed.LogsNamed(t, branchDir, "branch-*")) == 3 })
	mustSucceed(t, branch.Close())

	mustSucceed(t, b.Reset(t.Context()))
	r.await("reset.unfinished")

	kafkaDir := filepath.Join(kafkadatatest.Unpack(t, kafkadatatest.Kafka44Stopped), "data")
	own := filepath.Join(kafkaDir, "__cluster_metadata-9", "weir")
	_, r, _ = startRecorded(t, []string{own}, "log.dirs="+kafkaDir)
	r.await("kafka-data.tmp")
}

func TestUsersFilesAreLeftAlone(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	users := fstest.MapFS{"key.pem": {}, "notes.tmp": {}}
	for _, name := range []string{"lost+found", "backup-1", "notes-cut", "my-stray", "old-delete", "kafka-data", "photos.2024-cut"} {
		users[name+"/file"] = &fstest.MapFile{}
	}
	b, _, settings := startRecorded(t, []string{dir})
	mustSucceed(t, b.Close())
	mustSucceed(t, os.CopyFS(dir, users))
	b, _, _ = startRecorded(t, []string{dir})
	mustSucceed(t, b.Close())

	const deleted = "t-0.4L6g3nShT-eMCtK--X86sw.0123456789-delete"
	mustSucceed(t, os.Mkdir(filepath.Join(dir, deleted), 0o755))
	path, _, err := datadir.Aside{FS: vfs.Unsynced, Settings: settings}.Exchange("old", "new", time.Unix(0, 0))
	mustSucceed(t, err)
	mustSucceed(t, os.Remove(filepath.Join(path, deleted)))
	for name := range users {
		mustSucceed(t, os.Remove(filepath.Join(dir, name)))
		if parent := filepath.Dir(name); parent != "." {
			mustSucceed(t, os.Remove(filepath.Join(dir, parent)))
		}
	}
}
