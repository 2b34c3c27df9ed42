package wal

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testseed"
	"weir/protocol/record"
	"weir/wal/vfs"
)

func treeContents(t *testing.T, root string) map[string]string {
	t.Helper()
	all := map[string]string{}
	noError(t, filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		data, _ := os.ReadFile(path) // a directory has no contents
		all[path] = string(data)
		return err
	}))
	return all
}

// checkLog returns the result of Check for the only log, and verifies that no file has changed.
func checkLog(t *testing.T, path string) CheckedLog {
	t.Helper()
	before := treeContents(t, path)
	c, err := Check(path, func(int64, int64) {})
	noError(t, err)
	noError(t, c.Logs[0].Err)
	if !maps.Equal(before, treeContents(t, path)) {
		t.Fatal("Check has changed the directory")
	}
	return c.Logs[0]
}

func noSnapshots([]byte) (TxnState, bool) { return TxnState{}, false }

func giveUp(path string, fsys vfs.FS, read SnapshotReader) (loss Loss, err error) {
	d, err := OpenDir(path, Options{FS: fsys, ReserveBytes: -1})
	if err != nil {
		return loss, err
	}
	err = GiveUp(d, "t-0", read, func(l *Loss) { loss = *l })
	return loss, errors.Join(err, d.Close())
}

func splitBatches(t *testing.T, run []byte) (all []record.Batch) {
	t.Helper()
	for len(run) > 0 {
		b, rest, err := record.Next(run)
		if err != nil || !b.CheckCRC() {
			t.Fatalf("invalid batch after %d others: %v", len(all), err)
		}
		all, run = append(all, b), rest
	}
	return all
}

// readBatches reads a log like a follower, which must get no error and see no gap.
func readBatches(t *testing.T, l *Log) (all []record.Batch) {
	t.Helper()
	for from := l.Start(); from < l.End(); {
		var d record.Data
		err := l.Read(&d, from, l.End(), 1<<20, true)
		if err != nil || d.Size == 0 {
			t.Fatalf("read at offset %d: %d bytes, %v", from, d.Size, err)
		}
		for _, b := range splitBatches(t, collect(t, &d)) {
			if b.BaseOffset() != from {
				t.Fatalf("got a batch at offset %d, want %d", b.BaseOffset(), from)
			}
			all, from = append(all, b), b.NextOffset()
		}
		d.Release()
	}
	return all
}

// checkGiveUp checks that Check lists no batch of intact, and that after
// GiveUp the log has these batches and no damage.
func (x *sample) checkGiveUp(t *testing.T, path string, start int64, intact []storedBatch) {
	t.Helper()
	found := findings{damage: checkLog(t, path).Damage}
	var want []record.Batch
	for _, b := range x.batches[start/3:] {
		ok := slices.ContainsFunc(intact, func(s storedBatch) bool { return bytes.Equal(s.Batch, b.Batch) })
		if ok {
			want = append(want, b.Batch)
		}
		if ok && found.firstDamage(b.BaseOffset(), b.NextOffset()) != nil {
			t.Fatalf("the intact batch at offset %d is in the damage %+v", b.BaseOffset(), found.damage)
		}
	}
	loss, err := giveUp(path, vfs.Unsynced, noSnapshots)
	noError(t, err)
	if !slices.Equal(loss.Damage, found.damage) {
		t.Fatalf("gave up %+v, but Check has listed %+v", loss.Damage, found.damage)
	}
	if c := checkLog(t, path); len(c.Damage) > 0 {
		t.Fatalf("damage is left: %+v", c.Damage)
	}
	fromLibrary := libraryReads(t, path)
	d := open(t, path, Options{FS: vfs.Unsynced})
	l := logOf(t, d, "t-0")
	if l.Start() != start || l.End() != x.end {
		t.Fatalf("the log is [%d, %d), want [%d, %d)", l.Start(), l.End(), start, x.end)
	}
	all := readBatches(t, l)
	if !bytes.HasSuffix(fromLibrary, slices.Concat(all...)) {
		t.Error("tidwall/wal reads other batches")
	}
	got := slices.DeleteFunc(all, func(b record.Batch) bool { return b.Count() == 0 })
	if !bytes.Equal(slices.Concat(got...), slices.Concat(want...)) {
		t.Fatalf("the log has %d batches, want %d", len(got), len(want))
	}
	if shortened, _ := l.Hint(HintShortened); len(want) < len(x.batches[start/3:]) && shortened != 1 {
		t.Error("the log counts as complete")
	}
	appendBatch(t, l, 1, 100, 1)
	noError(t, d.Close())
}

func TestGiveUpSegments(t *testing.T) {
	if testenv.RaceEnabled {
		t.Skip("the test has a single goroutine, and takes minutes with the race detector")
	}
	t.Parallel()
	for name, stop := range map[string]func(*Dir, *Log) error{
		"clean": stopCleanly, "synced": killAfterSync,
		"start 12": func(d *Dir, l *Log) error { return errors.Join(l.SetStart(12), d.Close()) },
	} {
		if testing.Short() && name != "clean" {
			continue
		}
		t.Run(name, func(t *testing.T) {
			x := newSample(t, stop)
			start := map[string]int64{"start 12": 12}[name]
			x.eachState(t, func(t *testing.T, path string, _ []string) {
				x.checkGiveUp(t, path, start, x.intact(path))
			})
		})
	}
}

func TestGiveUpFlippedBits(t *testing.T) {
	if testenv.RaceEnabled {
		t.Skip("the test has a single goroutine, and takes minutes with the race detector")
	}
	t.Parallel()
	rnd := rand.New(rand.NewPCG(testseed.Get(t), 16))
	x := newSample(t, stopCleanly)
	for _, b := range x.batches {
		for _, at := range []int{-1, 0, 7, 8, 11, 16, 17, 26, 70} {
			if testing.Short() && rnd.IntN(24) > 0 {
				continue
			}
			bit := byte(1) << rnd.IntN(8)
			t.Run(fmt.Sprintf("offset %d, byte %d, bit %d", b.BaseOffset(), at, bit), func(t *testing.T) {
				path := copyTree(t, x.path)
				editFile(t, path+b.file, func(data []byte) []byte { data[b.pos+at] ^= bit; return data })
				original, intact := treeContents(t, path)[filepath.Join(path, b.file)], x.intact(path)
				x.checkGiveUp(t, path, 0, intact)
				cut := checkLog(t, path).CutTails
				if len(cut) != 1 || !slices.Contains(slices.Collect(maps.Values(treeContents(t, cut[0].Path))), original) {
					t.Errorf("the original is not in %v", cut)
				}
			})
		}
	}
}

func TestGiveUpMissingDirectory(t *testing.T) {
	x := newSample(t, stopCleanly)
	noError(t, os.RemoveAll(x.path+"/t-0"))
	x.checkGiveUp(t, x.path, 0, nil)
}

// TestGiveUpIsInterrupted stops GiveUp at each operation, with a crash or with a full disk.
func TestGiveUpIsInterrupted(t *testing.T) {
	t.Parallel()
	rnd := rand.New(rand.NewPCG(testseed.Get(t), 17))
	x := newSample(t, stopCleanly)
	for _, states := range [][]string{
		{"missing", "one page", "torn"}, {"zeroed", "zeroed", "one page"}, {"whole", "empty", "one page"},
	} {
		damaged := copyTree(t, x.path)
		for k, state := range states {
			x.editSegment(t, damaged, k, segmentStates[state])
		}
		intact := x.intact(damaged)
		for n, fired := 1, true; fired; n++ {
			// make test-long runs this test a second time, without the race detector.
			if testing.Short() || testenv.RaceEnabled {
				n += rnd.IntN(40)
			}
			path := copyTree(t, damaged)
			f := vfs.NewFault(vfs.Unsynced, t.TempDir())
			noError(t, f.Settle(path))
			f.Crash(n, func(op vfs.Op) bool { return op.Kind != vfs.Read && op.Kind != vfs.Stat })
			_, _ = giveUp(path, f, noSnapshots) // the crash makes it fail
			fired = f.Fired()
			image := t.TempDir()
			noError(t, f.CrashImage(path, image, rnd))
			x.checkGiveUp(t, image, 0, intact)

			path = copyTree(t, damaged)
			f = vfs.NewFault(vfs.Unsynced, "")
			f.Fail(n, syscall.ENOSPC, vfs.Only(vfs.Write))
			if _, _ = giveUp(path, f, noSnapshots); f.Fired() {
				x.checkGiveUp(t, path, 0, intact)
			}
		}
	}
}

// TestGiveUpTransactions loses one batch or more of a log with transactions. A batch is a producer
// in lower case for data, and in upper case with + or - for a commit or an abort marker.
func TestGiveUpTransactions(t *testing.T) {
	for _, c := range []struct {
		name, log string // lost batches begin with !, and | is a snapshot
		want      string // . is an empty batch
		aborted   int    // on a guess; -1 if GiveUp must fail
	}{
		{"known abort", "a !A- a A+ |", "a A- a A+", 0},
		{"known abort without data", "b !a !A- B+ a A+ |", "b . A- B+ a A+", 0},
		{"known commit", "a !A+ a A- |", "a A+ a A-", 0},
		{"last commit", "a !b !A+ B+ |", "a A+ . B+", 0},
		{"continues and commits", "a !a a A+ |", "a . a A+", 0},
		{"continues and aborts", "a !a a A- |", "a . a A-", 0},
		{"still ongoing", "a !a a |", "a . a", 0},
		{"unknown", "a | !A- a A+", "a A- a A+", 1},
		{"unknown without a snapshot", "a b !A+ !B- a A-", "a b A- B- a A-", 2},
		{"committed before a snapshot in the range", "a !A+ | !b", "a A+ .", 0},
		{"ongoing at a snapshot in the range", "a !A- !a | !A+ a A+", "a A- . A- a A+", 1},
		{"known commit before an unknown outcome", "a !A+ a | !A+ a A+", "a A+ a A- a A+", 1},
		{"no offset for a marker", "a b !A- a A+ B+", "", -1},
	} {
		t.Run(c.name, func(t *testing.T) {
			path := t.TempDir()
			d := open(t, path, Options{FS: vfs.Unsynced})
			l := logOf(t, d, "t-0")
			ongoing := map[int64]int64{}
			var saved TxnState
			var savedAt int64
			var lost []int64
			for word := range strings.FieldsSeq(c.log) {
				if word == "|" {
					saved, savedAt = TxnState{maps.Clone(ongoing), l.AbortedThrough()}, l.End()
					noError(t, l.SaveSnapshot(l.End(), nil))
					continue
				}
				word, isLost := strings.CutPrefix(word, "!")
				appendTxnBatch(t, l, word, ongoing)
				if isLost {
					lost = append(lost, l.Size()-1)
				}
			}
			noError(t, l.SaveSnapshot(l.End(), []byte("built around the damage")))
			if strings.HasSuffix(c.log, "|") {
				noError(t, l.SaveSnapshot(l.End(), nil))
			}
			noError(t, d.Close())
			editFile(t, tailFile(t, l), func(data []byte) []byte {
				for _, at := range lost {
					data[at] ^= 1
				}
				return data
			})
			loss, err := giveUp(path, vfs.Unsynced, func(state []byte) (TxnState, bool) { return saved, len(state) == 0 })
			if (err != nil) != (c.aborted < 0) || err == nil && len(loss.Aborted) != c.aborted {
				t.Fatalf("aborted %v, error %v", loss.Aborted, err)
			}
			if err != nil {
				return
			}
			l = logOf(t, open(t, path, Options{FS: vfs.Unsynced}), "t-0")
			if got := txnWords(readBatches(t, l)); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
			at, _, _, err := l.Snapshot(l.End())
			if from := max(loss.Damage[0].From, savedAt); c.aborted > 0 &&
				(at > from || l.AbortedThrough() >= from || err != nil) {
				t.Errorf("the new markers are not replayed: snapshot at %d, index up to %d, %v", at, l.AbortedThrough(), err)
			}
		})
	}
}

func appendTxnBatch(t *testing.T, l *Log, word string, ongoing map[int64]int64) {
	t.Helper()
	id, at := int64(strings.ToLower(word)[0]), l.End()
	data := record.Builder{Transactional: true, HasProducer: true, ProducerID: id}
	data.Add(1, nil, []byte("value"))
	b := data.Bytes()
	switch first, ok := ongoing[id]; word[1:] {
	case "+":
		b = record.Marker(record.ControlCommit, id, 0, 0, 1)
		delete(ongoing, id)
	case "-":
		b = record.Marker(record.ControlAbort, id, 0, 0, 1)
		l.AddAborted(record.AbortedTxn{ProducerID: id, FirstOffset: first, LastOffset: at})
		delete(ongoing, id)
	default:
		if !ok {
			ongoing[id] = at
		}
	}
	record.Assign(b, at, 0)
	noError(t, l.Append(b, setOf(b)))
}

func txnWords(batches []record.Batch) string {
	var words []string
	for _, b := range batches {
		word := string(rune(b.ProducerID()))
		if control, _, _ := record.ReadMarker(b); b.Control() {
			word = strings.ToUpper(word) + map[int16]string{record.ControlCommit: "+", record.ControlAbort: "-"}[control]
		} else if b.Count() == 0 {
			word = "."
		}
		words = append(words, word)
	}
	return strings.Join(words, " ")
}

func TestCheckListsRepairs(t *testing.T) {
	x := newSample(t, func(d *Dir, l *Log) error {
		l.AddAborted(record.AbortedTxn{ProducerID: 1, FirstOffset: 1, LastOffset: 2})
		return errors.Join(l.SaveSnapshot(3, []byte("state")), killWithoutSync(d, l))
	})
	if c := checkLog(t, x.path); len(c.Repairs)+len(c.Damage) > 0 {
		t.Fatalf("an intact log has %+v", c)
	}
	files := []string{x.path + x.files[2]}
	for _, suffix := range []string{sidecarSuffix, snapshotSuffix, abortedSuffix} {
		files = append(files, glob(t, x.path+"/t-0/*"+suffix)[0])
	}
	for _, name := range files {
		editFile(t, name, func(b []byte) []byte { b[len(b)-1] ^= 1; return b })
	}
	c := checkLog(t, x.path)
	if len(c.Damage) > 0 || !slices.EqualFunc(c.Repairs, files, func(r Repair, name string) bool {
		return filepath.Clean(r.Path) == filepath.Clean(name)
	}) {
		t.Errorf("got %+v, want repairs of %v", c, files)
	}
}
