package storage_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"weir/broker/internal/tests/testbed"
	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testseed"
	"weir/protocol"
	"weir/wal/vfs"
)

// story is what a broker was sent and what it has promised.
type story struct {
	sent     map[string]map[int64]string // by "topic-partition" and offset
	durable  map[string]int64            // the records below must survive a crash
	start    map[string]int64            // log starts that were promised
	objects  map[string]string           // the bucket of tiered storage
	metadata string                      // a copy of the metadata directory at the crash
}

// Topics of the story. The older records of those in tiered storage are only there, because every
// record begins a new segment.
var (
	crashTopics = []string{"synced", "lazy", "lazy", "tiered-synced", "tiered-lazy"}
	tieredTopic = map[string]string{
		"remote.storage.enable": "true", "local.retention.bytes": "1", "segment.ms": "1",
	}
)

func isTieredTopic(name string) bool { return strings.HasPrefix(name, "tiered-") }

// live uses every feature of a broker on two directories and then crashes the machine. It returns
// what an image of the directories must contain.
func live(t *testing.T, root string, disk *vfs.Fault, rnd *rand.Rand) *story {
	t.Helper()
	s := &story{sent: map[string]map[int64]string{}, durable: map[string]int64{}, start: map[string]int64{}}
	bucket := startBucket(t, map[string]string{})
	settings := append(crashDirs(root), bucket.settings()...)
	f := startFaulty(t, disk, settings...)
	f.mustCreate("synced", 3, map[string]string{"flush.messages": "1"})
	f.mustCreate("lazy", 3, map[string]string{"segment.bytes": "1048576"})
	f.mustCreate("gone", 2, nil)
	f.mustCreate("tiered-lazy", 3, tieredTopic)
	synced := maps.Clone(tieredTopic)
	synced["flush.messages"] = "1"
	f.mustCreate("tiered-synced", 3, synced)
	restarts := rnd.IntN(2)
	for i := range 150 + rnd.IntN(100) {
		topic, p := crashTopics[rnd.IntN(len(crashTopics))], rnd.Int32N(3)
		name := fmt.Sprintf("%s-%d", topic, p)
		switch n := rnd.IntN(100); {
		case n < 92:
			value := fmt.Sprintf("%s %d %0*d", name, i, rnd.IntN(60_000), 0)
			offset := f.mustProduce(topic, p, []byte(value))
			if s.sent[name] == nil {
				s.sent[name] = map[int64]string{}
			}
			s.sent[name][offset] = value
			if strings.HasSuffix(topic, "synced") {
				s.durable[name] = offset + 1
			}
		case n < 95 && !isTieredTopic(topic):
			low := rnd.Int64N(int64(len(s.sent[name])) + 1)
			if low <= s.start[name] {
				continue
			}
			if got, code := f.deleteRecords(topic, p, low); code != protocol.None || got != low {
				t.Fatalf("DeleteRecords: %d, %v", got, code)
			}
			s.start[name] = low
		case n < 98:
			f.mustCreate(fmt.Sprint("more-", i), 1, nil)
			f.mustProduce(fmt.Sprint("more-", i), 0, []byte("x"))
		case restarts > 0:
			restarts--
			if err := f.stop(); err != nil {
				t.Fatal(err)
			}
			for name, sent := range s.sent {
				s.durable[name] = int64(len(sent))
			}
			f = startFaulty(t, disk, settings...)
		}
	}
	// Records that are no longer on the local disk must be in the bucket.
	for p := range int32(3) {
		name := fmt.Sprint("tiered-lazy-", p)
		if local, code := f.offset("tiered-lazy", p, -4); code == protocol.None {
			s.durable[name] = max(s.durable[name], local)
		}
	}
	testbed.Eventually(t, "records are uploaded", bucket.hasObjects)
	s.objects = bucket.freeze()
	// The files of the metadata are not part of the simulated disk: every answered change is
	// durable. The broker continues to write them after the crash, so the images get this copy.
	s.metadata = t.TempDir()
	if err := os.CopyFS(s.metadata, os.DirFS(filepath.Join(root, "a", "__cluster_metadata"))); err != nil {
		t.Fatal(err)
	}
	disk.Crash(1, vfs.Any)
	f.nc.Close()
	return s
}

func crashDirs(root string) []string {
	return []string{"log.dirs=" + root + "/a," + root + "/b", "log.segment.bytes=1048576"}
}

// tear appends the beginning of a write that the crash cut short to the metadata log.
func tear(t *testing.T, root string, rnd *rand.Rand) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(root, "a", "__cluster_metadata", "log", "*"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no metadata log: %v", err)
	}
	slices.Sort(files)
	f, err := os.OpenFile(files[len(files)-1], os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	torn := make([]byte, 1+rnd.IntN(200)) // zeros: the size was written, the bytes were not
	if rnd.IntN(2) == 0 {
		torn[0] = 0xff // the length of a longer entry
		for i := range torn[1:] {
			torn[i+1] = byte(rnd.Uint32())
		}
	}
	if _, err := f.Write(torn); err != nil {
		t.Fatal(err)
	}
}

// check starts a broker on an image and compares it with the story.
func (s *story) check(t *testing.T, root string) {
	t.Helper()
	bucket := startBucket(t, maps.Clone(s.objects))
	f := startFaulty(t, vfs.OS, append(crashDirs(root), bucket.settings()...)...)
	defer func() {
		if t.Failed() {
			t.Logf("the broker's warnings: %v", f.log.Troubles(0))
		}
	}()
	for _, topic := range slices.Compact(slices.Clone(crashTopics)) {
		for p := range int32(3) {
			name := fmt.Sprintf("%s-%d", topic, p)
			start, code := f.offset(topic, p, -2)
			if isTieredTopic(topic) && start != 0 {
				t.Fatalf("%s starts at %d, %v, although no record was deleted", name, start, code)
			}
			if code != protocol.None || start < s.start[name] || start > max(s.start[name], s.durable[name], int64(len(s.sent[name]))) {
				t.Fatalf("%s starts at %d, %v, want %d", name, start, code, s.start[name])
			}
			testbed.Eventually(t, name+" is readable up to what was durable", func() bool {
				end, code := f.offset(topic, p, -1)
				return code == protocol.None && end >= s.durable[name]
			})
			// A Fetch is empty if the remote read takes longer than remote.fetch.max.wait.ms. A gap
			// below the last durable record still fails.
			var got map[int64]string
			testbed.Eventually(t, name+" is read up to what was durable", func() bool {
				got = f.all(topic, p, start)
				return s.durable[name] <= start || got[s.durable[name]-1] != ""
			})
			end := start
			for ; got[end] != ""; end++ {
				if got[end] != s.sent[name][end] {
					t.Fatalf("%s has other bytes at %d", name, end)
				}
			}
			if end < s.durable[name] {
				t.Fatalf("%s ends at %d, %d was durable", name, end, s.durable[name])
			}
			if at := f.mustProduce(topic, p, []byte("again")); at < end {
				t.Fatalf("%s goes on at %d, and had records up to %d", name, at, end)
			}
		}
	}
	f.mustCreate("new", 2, nil)
	if err := f.stop(); err != nil {
		t.Fatal(err)
	}
}

// The machine crashes with all files of a broker: logs, checkpoints, indexes, meta.properties and
// metadata. It keeps an arbitrary part of the unsynced bytes. Everything that was synced is there,
// and the broker continues.
func TestCrashImages(t *testing.T) {
	t.Parallel()
	rnd := rand.New(rand.NewPCG(testseed.Get(t), 1))
	rounds, images := testenv.Rounds(1, 3), testenv.Rounds(1, 2)
	for range rounds {
		root := t.TempDir()
		disk := vfs.NewFault(vfs.OS, t.TempDir())
		s := live(t, root, disk, rnd)
		for range images {
			image := t.TempDir()
			if err := disk.CrashImage(root, image, rnd); err != nil {
				t.Fatal(err)
			}
			metadata := filepath.Join(image, "a", "__cluster_metadata")
			if err := errors.Join(os.RemoveAll(metadata), os.CopyFS(metadata, os.DirFS(s.metadata))); err != nil {
				t.Fatal(err)
			}
			tear(t, image, rnd)
			s.check(t, image)
			os.RemoveAll(image)
		}
	}
}
