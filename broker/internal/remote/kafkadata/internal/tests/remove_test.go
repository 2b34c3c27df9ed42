package tests_test

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"weir/broker"
	"weir/broker/brokertest"
	"weir/broker/internal/remote/kafkadata/kafkadatatest"
	"weir/internal/testkit/testwait"
	"weir/protocol/record"
	"weir/wal/vfs"
)

// copyAll runs a broker until it has copied the topics of a sample, and returns its log.
func copyAll(t *testing.T, dir string, set ...string) string {
	t.Helper()
	cfg, log := configOf(t, dir, append(set, "log.cleaner.backoff.ms=1")...)
	b := startWith(t, cfg)
	for _, topic := range sampleTopics {
		awaitCopy(t, b, topic)
	}
	must(t, b.Close())
	return log.String()
}

// removeFiles removes Kafka's files, and checks that the names are listed and still there.
func removeFiles(t *testing.T, dir string, kept map[string]string, set ...string) (files broker.KafkaFiles) {
	t.Helper()
	cfg, _ := configOf(t, dir, set...)
	must(t, cfg.RemoveKafkaData(func(found broker.KafkaFiles) bool {
		files = found
		return true
	}))
	first, _, _ := strings.Cut(dir, ",")
	for name, reason := range kept {
		path := filepath.Join(first, name)
		if _, err := os.Stat(path); err != nil || !slices.ContainsFunc(files.Kept, func(line string) bool {
			return strings.HasPrefix(line, path+": ") && strings.Contains(line, reason)
		}) {
			t.Errorf("%s is removed, or not listed with %q: %v, %q", name, reason, err, files.Kept)
		}
	}
	if _, err := os.Stat(filepath.Join(first, "transfers-0")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a copied partition is left: %v, %q", err, files.Kept)
	}
	return files
}

// Only what was copied is removed, and the rest is listed.
func TestRemoveKeepsUncopied(t *testing.T) {
	t.Parallel()
	dir, _ := unpack(t, kafkadatatest.Kafka44Stopped)
	const stray = "invoices-0.0123456789abcdef0123456789abcdef-stray"
	for _, name := range []string{stray, "unknown-0"} {
		must(t, os.CopyFS(filepath.Join(dir, name), os.DirFS(filepath.Join(dir, "orders-2-0"))))
	}
	for _, name := range []string{"notes-2026", "export-1/t-0/00000000000000000000.log", "orders-2-1/notes"} {
		writeFile(t, filepath.Join(dir, name), nil)
	}
	giveOtherID(t, filepath.Join(dir, "orders-2-2"))
	const sparse = 100 << 20
	must(t, os.Truncate(filepath.Join(dir, "transfers-0", "00000000000000000000.timeindex"), sparse))
	hasParts(t, copyAll(t, dir), stray+", orders-2-2, unknown-0")
	b := start(t, dir)
	var before kadm.Offsets
	before.AddOffset("transfers", 0, 5, -1)
	_, err := kadm.NewClient(connect(t, b)).DeleteRecords(t.Context(), before)
	must(t, errors.Join(err, b.Close()))
	runKafka(t, dir)
	files := removeFiles(t, dir, map[string]string{
		stray: "not copied", "unknown-0": "not copied", "notes-2026": "not copied", "export-1": "not copied",
		"orders-2-1/notes": "not copied", "orders-2-2": "not copied", "orders-2-0": "3 records starting at offset 420",
	}, "kafka.data=keep")
	if files.Deleted != 5 {
		t.Errorf("%d records count as deleted in Weir, want 5", files.Deleted)
	}
	if files.Bytes >= sparse && runtime.GOOS == "linux" {
		t.Errorf("%d bytes were removed, which counts the hole in an index", files.Bytes)
	}
	if _, end := rangeOf(t, start(t, dir), "orders-2", 0); end != 420 {
		t.Errorf("the partition ends at %d", end)
	}
}

// An earlier version took the end of a partition from a stale checkpoint. The records behind it are
// reported, and not removed.
func TestRemoveWithStaleManifest(t *testing.T) {
	t.Parallel()
	dir, _ := unpack(t, kafkadatatest.Kafka44Stopped)
	copyAll(t, dir)
	editManifest(t, dir, strings.NewReplacer())
	path, data := lastSegment(t, dir, "orders-2-0")
	b := record.Builder{BaseOffset: 420}
	b.Add(1, nil, nil)
	writeFile(t, path, b.AppendTo(data))
	const warning = `records that Weir does not serve" records=1 partitions=orders-2-0`
	hasParts(t, copyAll(t, dir), warning)
	if log := copyAll(t, dir); strings.Contains(log, warning) {
		t.Errorf("the warning is repeated: %s", log)
	}
	removeFiles(t, dir, map[string]string{"orders-2-0": "1 record starting at offset 420"})
}

// An earlier version guessed which topics from ZooKeeper are compacted.
func TestRemoveWithGuessedCompaction(t *testing.T) {
	t.Parallel()
	dir, _ := unpack(t, kafkadatatest.Kafka28Stopped)
	b := start(t, dir)
	set := []kadm.AlterConfig{{Op: kadm.SetConfig, Name: "cleanup.policy", Value: new("compact")}}
	_, err := kadm.NewClient(connect(t, b)).AlterTopicConfigs(t.Context(), set, "prices.v1")
	must(t, err)
	must(t, b.Close())
	copyAll(t, dir)
	editManifest(t, dir, strings.NewReplacer())
	removeFiles(t, dir, map[string]string{"prices.v1-0": "may have compacted"})
}

// Records behind a damaged batch are reported, and not removed.
func TestDamagedBatch(t *testing.T) {
	t.Parallel()
	dir, _ := unpack(t, kafkadatatest.Kafka44Killed)
	path, data := lastSegment(t, dir, "orders-2-0")
	data[record.HeaderSize]++
	writeFile(t, path, data)
	hasParts(t, copyAll(t, dir), "ends at a corrupt batch", fmt.Sprint("bytes=", len(data)))
	removeFiles(t, dir, map[string]string{"orders-2-0": "after a corrupt batch"})
}

// failingRemoval is a disk on which one file cannot be removed.
type failingRemoval struct {
	vfs.FS
	name string
}

func (f failingRemoval) Remove(path string) error {
	if filepath.Base(path) == f.name {
		return errInterrupted
	}
	return f.FS.Remove(path)
}

// After an interrupted removal, the broker reports no loss, and the removal can be repeated.
func TestInterruptedRemoval(t *testing.T) {
	t.Parallel()
	dir, want := unpack(t, kafkadatatest.Kafka44Stopped)
	copyAll(t, dir)
	cfg, _ := configOf(t, dir)
	cfg.FS = failingRemoval{vfs.OS, "orders-2-1"}
	if err := cfg.RemoveKafkaData(agree); !errors.Is(err, errInterrupted) {
		t.Fatal(err)
	}
	noWarning(t, copyAll(t, dir))
	if files := removeFiles(t, dir, nil); len(files.Kept) != 1 || !strings.Contains(files.Kept[0], "-delete") {
		t.Errorf("%q is left, want only the deleted topic", files.Kept)
	}
	checkRecords(t, start(t, dir), want, "first")
}

// Records whose files were away for a while are served again.
func TestFilesComeBack(t *testing.T) {
	t.Parallel()
	dir, want := unpack(t, kafkadatatest.Kafka44Stopped)
	inPlace := brokertest.Set("kafka.data.copy", "false")
	must(t, start(t, dir, inPlace).Close())
	away := t.TempDir()
	move := func(from, to string) {
		for _, name := range []string{"meta.properties", "orders-2-0"} {
			must(t, os.Rename(filepath.Join(from, name), filepath.Join(to, name)))
		}
	}
	move(dir, away)
	must(t, start(t, dir, inPlace).Close())
	move(away, dir)
	checkRecords(t, start(t, dir, inPlace), want, "first")
}

// splitDirs moves partitions of a sample to a second log directory.
func splitDirs(t *testing.T, first string, partitions ...string) (second string) {
	t.Helper()
	second = t.TempDir()
	copyOwner(t, first, second)
	for _, name := range partitions {
		must(t, os.Rename(filepath.Join(first, name), filepath.Join(second, name)))
	}
	return second
}

// unmount replaces a directory by an empty one, until mount is called.
func unmount(t *testing.T, dir string) (mount func()) {
	t.Helper()
	away := filepath.Join(t.TempDir(), "disk")
	must(t, errors.Join(os.Rename(dir, away), os.Mkdir(dir, 0o755)))
	return func() { must(t, errors.Join(os.RemoveAll(dir), os.Rename(away, dir))) }
}

// Missing segments are reported. They do not count as copied, so they are served when they are back.
func TestSegmentsAreMissing(t *testing.T) {
	t.Parallel()
	dir, want := unpack(t, kafkadatatest.Kafka44Stopped)
	must(t, start(t, dir, brokertest.Set("kafka.data.copy", "false")).Close())
	all, err := filepath.Glob(filepath.Join(dir, "orders-2-0", "*.log"))
	must(t, err)
	all = append(all, filepath.Join(dir, "orders-2-1", "00000000000000000000.log"))
	for _, path := range all {
		must(t, os.Rename(path, path+".away"))
	}
	cfg, log := configOf(t, dir, "log.cleaner.backoff.ms=1")
	b := startWith(t, cfg)
	testwait.Condition(t, "both partitions are reported", func() bool {
		return strings.Count(log.String(), "segments with offset 0 are missing") == 2
	})
	must(t, b.Close())
	for _, path := range all {
		must(t, os.Rename(path+".away", path))
	}
	checkRecords(t, start(t, dir), want, "first")
}

// keep does not give up the records on a disk that is only not mounted. Leaving it out of log.dirs does.
func TestKeepWithUnmountedDisk(t *testing.T) {
	t.Parallel()
	first, want := unpack(t, kafkadatatest.Kafka44Stopped)
	second := splitDirs(t, first, "orders-2-1")
	both := first + "," + second
	inPlace, keep := brokertest.Set("kafka.data.copy", "false"), brokertest.Set("kafka.data", "keep")
	must(t, start(t, both, inPlace).Close())
	runKafka(t, first)
	mount := unmount(t, second)
	must(t, start(t, both, inPlace, keep).Close())
	cfg, log := configOf(t, first, "kafka.data.copy=false")
	must(t, startWith(t, cfg).Close())
	hasParts(t, log.String(), "are gone", "partitions=orders-2-1")
	mount()
	checkRecords(t, start(t, both, inPlace, keep), want, "first")
}

// Nothing is removed while a disk is not mounted: it can have files of Kafka, or Weir's copies.
func TestRemoveWithUnmountedDisk(t *testing.T) {
	t.Parallel()
	first, _ := unpack(t, kafkadatatest.Kafka44Stopped)
	second := splitDirs(t, first, "__consumer_offsets-9")
	copyAll(t, first+","+second)
	unmount(t, second)
	cfg, _ := configOf(t, first+","+second)
	hasParts(t, fmt.Sprint(cfg.RemoveKafkaData(agree)), "__consumer_offsets-9", "mount its disk")
}

// The removal counts the records of deleted topics, follows no symbolic link, and includes a
// directory in which Kafka had no partition. Without a yes, it does not even save the choice.
func TestRemoveReport(t *testing.T) {
	t.Parallel()
	dir, _ := unpack(t, kafkadatatest.Kafka44Stopped)
	empty, outside := splitDirs(t, dir), splitDirs(t, dir, "orders-2-1")
	must(t, os.Symlink(filepath.Join(outside, "orders-2-1"), filepath.Join(dir, "orders-2-1")))
	writeFile(t, filepath.Join(empty, "notes"), nil)
	both := dir + "," + empty
	copyAll(t, both)
	b := start(t, both)
	admin := kadm.NewClient(connect(t, b))
	_, end := rangeOf(t, b, "transfers", 0)
	_, err := admin.DeleteTopic(t.Context(), "transfers")
	must(t, errors.Join(err, b.Close()))
	runKafka(t, dir)

	cfg, _ := configOf(t, both, "kafka.data=keep")
	must(t, cfg.RemoveKafkaData(func(broker.KafkaFiles) bool { return false }))
	hasParts(t, tryStart(t, "log.dirs="+both), "--kafka-data=again")

	before := checksums(t, outside)
	files := removeFiles(t, both, map[string]string{"orders-2-1": "symbolic link"}, "kafka.data=keep")
	if !maps.Equal(before, checksums(t, outside)) {
		t.Error("files outside of log.dirs were removed")
	}
	if want := end - 1; files.Deleted != want { // the last marker is Weir's
		t.Errorf("%d records count as deleted in Weir, want %d", files.Deleted, want)
	}
	hasParts(t, fmt.Sprint(files.Kept), filepath.Join(empty, "notes"))
	if _, err := os.Stat(filepath.Join(empty, "meta.properties")); err == nil {
		t.Error("meta.properties is left in the directory without partitions")
	}
}

// The removal is how a full disk gets free space, so it does not write the manifest.
func TestRemoveOnFullDisk(t *testing.T) {
	t.Parallel()
	dir, _ := unpack(t, kafkadatatest.Kafka44Stopped)
	copyAll(t, dir)
	cfg, _ := configOf(t, dir)
	cfg.FS = &failingNotes{FS: vfs.OS}
	must(t, cfg.RemoveKafkaData(agree))
}
