package raft

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"weir/controller"
	"weir/internal/testkit/testseed"
)

func readFile(t testing.TB, path string) []byte {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func writeFile(t testing.TB, path string, b []byte) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, b, 0o644)); err != nil {
		t.Fatal(err)
	}
}

// dirWith returns a new directory with the result of files.
func dirWith(t testing.TB, all map[string]string) string {
	dir := t.TempDir()
	for name, b := range all {
		writeFile(t, dir+name, []byte(b))
	}
	return dir
}

// history has the files of a single node with two snapshots and several segments.
type history struct {
	older   map[string]string            // from before the last restart
	stopped map[string]map[string]string // by the way in which the node stopped
	topics  int
}

func newHistory(t *testing.T) *history {
	dir := t.TempDir()
	h := &history{stopped: map[string]map[string]string{}}
	n := start(t, testConfig(dir))
	join(t, n, 1)
	grow := func(roll bool) {
		if roll {
			n.log.mu.Lock()
			n.log.tail = segmentBytes + 1
			n.log.mu.Unlock()
		}
		for range 3 {
			create(t, n, fmt.Sprint("t", h.topics), 1)
			h.topics++
		}
	}
	for range 2 {
		grow(true)
		if err := n.raft.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
		grow(false)
	}
	grow(true)
	grow(true)
	n.Close()
	h.older = files(t, dir)
	n = start(t, testConfig(dir))
	grow(false)
	h.stopped["kill"] = files(t, dir)
	n.Close()
	h.stopped["shutdown"] = files(t, dir)
	return h
}

// faults returns the ways in which a file can be damaged. A nil result is a missing file.
func faults(whole, older string) map[string][]byte {
	b := []byte(whole)
	changed := func(from, to int, change func(byte) byte) []byte {
		out := bytes.Clone(b)
		for i := from; i < to; i++ {
			out[i] = change(out[i])
		}
		return out
	}
	flip, zero := func(c byte) byte { return c ^ 1 }, func(byte) byte { return 0 }
	all := map[string][]byte{
		"missing":     nil,
		"empty":       {},
		"short":       b[:len(b)/2],
		"torn":        b[:len(b)-2],
		"first bit":   changed(0, 1, flip),
		"last bit":    changed(len(b)-2, len(b)-1, flip),
		"zeroed":      changed(0, len(b), zero),
		"zeroed head": changed(0, len(b)/2, zero),
		"zeroed tail": changed(len(b)/2, len(b), zero),
	}
	if older != "" && older != whole {
		all["older copy"] = []byte(older)
	}
	return all
}

// Whatever happens to one file, a single node either starts with all of its metadata, or does not
// start and changes nothing. Check predicts which.
func TestDamageMatrix(t *testing.T) {
	h := newHistory(t)
	sample := rand.New(rand.NewPCG(testseed.Get(t), 0))
	for _, stop := range slices.Sorted(maps.Keys(h.stopped)) {
		whole := h.stopped[stop]
		if damage, err := Check(dirWith(t, whole)); err != nil || len(damage) > 0 {
			t.Fatalf("after a %s: %v, %v", stop, damage, err)
		}
		for _, name := range slices.Sorted(maps.Keys(whole)) {
			all := faults(whole[name], h.older[name])
			for _, fault := range slices.Sorted(maps.Keys(all)) {
				if filepath.Base(name) == spareName || testing.Short() && fault != "older copy" && sample.IntN(8) > 0 {
					continue
				}
				t.Run(stop+name+"/"+fault, func(t *testing.T) {
					damaged := maps.Clone(whole)
					if damaged[name] = string(all[fault]); all[fault] == nil {
						delete(damaged, name)
					}
					// An upgrade or a power failure also leaves such a durable file.
					unknown := filepath.Base(name) == durableName && (allZero(all[fault]) || fault == "older copy")
					compacted := filepath.Base(name) == fmt.Sprintf("%020d", 1) && fault == "missing"
					h.checkStart(t, dirWith(t, damaged), !unknown && !compacted)
				})
			}
		}
	}
}

func (h *history) checkStart(t *testing.T, dir string, detectable bool) {
	before := files(t, dir)
	damage, err := Check(dir)
	if err != nil || (len(damage) > 0) != detectable {
		t.Fatalf("Check: %v, %v", damage, err)
	}
	img, err := ReadImage(dir)
	if !maps.Equal(before, files(t, dir)) {
		t.Fatal("Check or ReadImage changed the directory")
	}
	if i := slices.IndexFunc(damage, func(d Damage) bool { return !d.Redundant }); i >= 0 {
		if !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), damage[i].Path) {
			t.Errorf("ReadImage: %v", err)
		}
		refused(t, dir, testConfig(dir), ErrCorrupt)
		return
	}
	if err != nil || img.NumTopics() != h.topics {
		t.Fatalf("ReadImage lacks topics: %v", err)
	}
	n := start(t, testConfig(dir))
	if got := n.Image().NumTopics(); got != h.topics {
		t.Fatalf("%d of %d topics are left after %v", got, h.topics, damage)
	}
	n.Close()
	if damage, err := Check(dir); err != nil || len(damage) > 0 {
		t.Fatalf("after the repair: %v, %v", damage, err)
	}
}

// entryStarts returns the offsets of the entries in a segment, and its size.
func entryStarts(b []byte) []int {
	starts := []int{0}
	for at := 0; at < len(b); {
		_, size := nextEntry(b[at:])
		at += size
		starts = append(starts, at)
	}
	return starts
}

// Damage that begins and ends at or next to the boundaries of entries is never taken for a torn
// write. Without a durable position, as in the data of earlier versions, that holds if a later
// write is intact.
func TestDamageAtBoundaries(t *testing.T) {
	dir := founded(t)
	path := lastFile(t, filepath.Join(dir, logName))
	whole, durable := readFile(t, path), readFile(t, filepath.Join(dir, durableName))
	starts := entryStarts(whole)
	lastWrite := starts[len(starts)-2]
	var offsets []int
	for _, at := range starts {
		offsets = append(offsets, max(at-1, 0), at, min(at+1, len(whole)))
	}
	for _, known := range []bool{true, false} {
		if !known {
			durable = nil
		}
		writeFile(t, filepath.Join(dir, durableName), durable)
		for _, from := range offsets {
			cases := [][]byte{whole[:from]}
			for _, to := range offsets {
				if from < to && (!testing.Short() || to-from < 300) {
					cases = append(cases, slices.Concat(whole[:from], make([]byte, to-from), whole[to:]))
				}
			}
			for _, b := range cases {
				writeFile(t, path, b)
				want := !bytes.Equal(b, whole) && (known || bytes.HasSuffix(b, whole[lastWrite:]))
				if damage, err := Check(dir); err != nil || want && len(damage) == 0 {
					t.Fatalf("position known: %v; damage from byte %d of %d: %v, %v", known, from, len(b), damage, err)
				}
			}
		}
	}
}

// After a power failure the position lags. A torn write beyond it is cut without the operator, and
// its bytes are kept.
func TestTornWriteIsSetAside(t *testing.T) {
	dir := founded(t)
	log := testLog(t, filepath.Join(dir, logName))
	path := lastFile(t, log.dir)
	synced := len(readFile(t, path))
	noOp := func(index uint64) *raft.Log { return &raft.Log{Index: index, Term: 2, Type: raft.LogNoop} }
	if err := errors.Join(log.StoreLogs([]*raft.Log{noOp(log.last + 1), noOp(log.last + 2)}), log.close()); err != nil {
		t.Fatal(err)
	}
	b := readFile(t, path)
	clear(b[synced : synced+10]) // the second entry of the write is valid
	writeFile(t, path, b)
	if damage, err := Check(dir); err != nil || len(damage) > 0 {
		t.Fatal(damage, err)
	}
	blocked := copyDir(t, dir, "", nil)
	writeFile(t, filepath.Join(blocked, strayName), nil)
	for _, dir := range []string{dir, blocked} {
		if start(t, testConfig(dir)).Image().Topic("kept") == nil {
			t.Fatal("the metadata is lost")
		}
	}
	kept := slices.Collect(maps.Values(files(t, filepath.Join(dir, strayName))))
	if !slices.Equal(kept, []string{string(b[synced:])}) {
		t.Fatalf("set aside %q", kept)
	}
}

// The position never claims entries that Raft has deleted, and exposes older copies of a
// segment and of the stable file that are valid by themselves.
func TestPositionFollowsTruncation(t *testing.T) {
	dir := founded(t)
	n := &Node{cfg: testConfig(dir)}
	s, err := readState(dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	n.log = testLog(t, filepath.Join(dir, logName))
	n.stable, _, _ = openStable(dir, nil, nil)
	last := n.log.last
	step := func(err error, damaged bool) {
		t.Helper()
		if damage, checking := Check(dir); err != nil || checking != nil || (len(damage) > 0) != damaged {
			t.Fatal(err, checking, damage)
		}
	}
	step(n.startRecording(s, disk{}), false)
	path := lastFile(t, n.log.dir)
	older := readFile(t, path)
	step(n.log.DeleteRange(last-1, last), false)
	step(n.stable.SetUint64([]byte(keyCurrentTerm), 7), false)
	step(n.log.StoreLog(&raft.Log{Index: last - 1, Term: 7, Type: raft.LogNoop}), false)
	stable := filepath.Join(dir, stableName)
	unvoted := readFile(t, stable)
	step(errors.Join(n.stable.SetUint64([]byte(keyLastVoteTerm), 7), n.stable.Set([]byte(keyLastVoteCand), []byte("2"))), false)
	voted := readFile(t, stable)
	step(os.WriteFile(stable, unvoted, 0o644), true)
	step(os.WriteFile(stable, voted, 0o644), false)
	step(os.WriteFile(path, older, 0o644), true)
	step(n.log.DeleteRange(1, last-1), false)
}

// A node that does not sync knows nothing to be durable, and must start after a power failure.
func TestUnsyncedForgetsPosition(t *testing.T) {
	c := testConfig(founded(t))
	c.Unsynced = true
	start(t, c).Close()
	if p, err := readPosition(c.Dir); p != nil || err != nil {
		t.Fatal(p, err)
	}
}

// The library has no checksum for the configuration in a snapshot. Once the log is compacted, a
// snapshot is the only copy.
func TestOnlySnapshotIsDamaged(t *testing.T) {
	dir := t.TempDir()
	n := start(t, testConfig(dir))
	if err := errors.Join(n.Propose(t.Context(), &controller.NoOpRecord{}), n.raft.Snapshot().Error(),
		n.log.DeleteRange(1, uint64(n.LastIndex())), n.Close()); err != nil {
		t.Fatal(err)
	}
	list, _ := listSnapshots(dir)
	meta := filepath.Join(list[0].path, snapshotMetaName)
	whole := readFile(t, meta)
	for _, edit := range [][2]string{{`"Suffrage":0`, `"Suffrage":1`}, {`"Index"`, `"Indey"`}, {"{", "z"}} {
		writeFile(t, meta, bytes.Replace(whole, []byte(edit[0]), []byte(edit[1]), 1))
		refused(t, dir, testConfig(dir), ErrCorrupt)
	}
	os.RemoveAll(list[0].path)
	refused(t, dir, testConfig(dir), ErrCorrupt)
}
