package wal

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testseed"
	"weir/protocol/record"
	"weir/wal/vfs"
)

// storedBatch is a batch with its place in the files of a log.
type storedBatch struct {
	record.Batch
	file string // relative to the log directory
	pos  int
}

// sample is a stopped log with three segments, which have small and large entries with one batch
// and with several.
type sample struct {
	path    string
	files   []string
	batches []storedBatch
	end     int64
}

func newSample(t *testing.T, stop func(d *Dir, l *Log) error) *sample {
	t.Helper()
	x := &sample{path: t.TempDir()}
	d := open(t, x.path, Options{FS: vfs.Unsynced})
	l := logOf(t, d, "t-0")
	for i := range 3 {
		if i > 0 {
			noError(t, FinishLastSegment(l, l.End()))
		}
		file := strings.TrimPrefix(l.tail().path(), x.path)
		x.files = append(x.files, file)
		for _, sizes := range [][]int{{100}, {200, 100, 300}, {9000}, {3000, 5000, 100, 2000}, {150}} {
			var recs []byte
			total := 0
			for _, size := range sizes {
				total += size
			}
			for _, size := range sizes {
				b := testBatch(x.end, 3, size, x.end)
				pos := int(l.tail().size.Load()) + prefixLen(total) + len(recs)
				x.batches = append(x.batches, storedBatch{b, file, pos})
				recs, x.end = append(recs, b...), x.end+3
			}
			noError(t, l.Append(recs, setOf(recs)))
		}
	}
	d.background.wait()
	noError(t, stop(d, l))
	crash(t, d)
	return x
}

func stopCleanly(d *Dir, _ *Log) error     { return d.Close() }
func killAfterSync(d *Dir, l *Log) error   { return errors.Join(l.Sync(l.End()), d.Checkpoint()) }
func killWithoutSync(d *Dir, l *Log) error { l.SetHint("hw", l.End()); return d.Checkpoint() }

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// editFile replaces the contents of a file.
func editFile(t testing.TB, name string, edit func(b []byte) []byte) {
	t.Helper()
	data, err := os.ReadFile(name)
	noError(t, err)
	noError(t, os.WriteFile(name, edit(data), 0o644))
}

// intact returns the batches that the files below path still have.
func (x *sample) intact(path string) (all []storedBatch) {
	data := map[string][]byte{}
	for _, file := range x.files {
		data[file], _ = os.ReadFile(path + file) // it may be missing
	}
	for _, b := range x.batches {
		if file := data[b.file]; b.pos <= len(file) && bytes.HasPrefix(file[b.pos:], b.Batch) {
			all = append(all, b)
		}
	}
	return all
}

// consume reads a log like a consumer that verifies CRCs and resumes after each error. It fails the
// test if the log passes an offset without an error, or returns a wrong batch.
func (x *sample) consume(t *testing.T, l *Log, maxBytes int) (offsets []int64) {
	t.Helper()
	for from := l.Start(); from < l.End(); {
		var d record.Data
		_, err := l.ReadRecords(&d, from, l.End(), maxBytes, true)
		if damage, ok := errors.AsType[*Damage](err); ok && damage.From <= from && from < damage.To {
			from = damage.To
			continue
		}
		if err != nil || d.Size == 0 {
			t.Fatalf("read at offset %d: %d bytes, %v", from, d.Size, err)
		}
		rest := collect(t, &d)
		d.Release()
		for len(rest) > 0 {
			b, after, err := record.Next(rest)
			want := x.batches[from/3].Batch
			from += 3
			if err != nil || !b.CheckCRC() {
				break
			}
			if !bytes.Equal(b, want) {
				t.Fatalf("got a batch at offset %d, want the one at %d", b.BaseOffset(), from-3)
			}
			offsets, rest = append(offsets, b.BaseOffset()), after
		}
	}
	return offsets
}

// checkDurable checks that a log whose records were all durable keeps its offsets. It must return
// every intact batch, also after it has grown and was started again.
func (x *sample) checkDurable(t *testing.T, path string, maxBytes int) {
	t.Helper()
	var want []int64
	for _, b := range x.intact(path) {
		want = append(want, b.BaseOffset())
	}
	grown := *x
	grown.batches = slices.Clone(x.batches)
	for round := range 3 {
		d := open(t, path, Options{FS: vfs.Unsynced})
		l := logOf(t, d, "t-0")
		if l.Start() != 0 || l.End() != grown.end {
			t.Fatalf("start %d: the log is [%d, %d), want [0, %d)", round, l.Start(), l.End(), grown.end)
		}
		if got := grown.consume(t, l, maxBytes); !slices.Equal(got, want) {
			t.Fatalf("start %d: got batches %v, want %v; damage %+v", round, got, want, l.Damage())
		}
		want = append(want, grown.end)
		grown.batches = append(grown.batches, storedBatch{Batch: appendBatch(t, l, 3, 100, 1)})
		grown.end += 3
		if round == 0 {
			crash(t, d)
		} else {
			noError(t, d.Close())
		}
	}
}

// segmentStates are the ways in which a file can fail as a whole. A short one ends between entries.
var segmentStates = map[string]func(x *sample, b []byte) []byte{
	"whole":    func(_ *sample, b []byte) []byte { return b },
	"short":    func(x *sample, b []byte) []byte { return b[:x.batches[4].pos-2] },
	"torn":     func(x *sample, b []byte) []byte { return b[:x.batches[6].pos+100] },
	"empty":    func(*sample, []byte) []byte { return nil },
	"zeroed":   func(_ *sample, b []byte) []byte { clear(b); return b },
	"one page": func(_ *sample, b []byte) []byte { clear(b[:4096]); return b },
	"missing":  nil,
}

// editSegment puts the segment k of the copy at path into one of segmentStates.
func (x *sample) editSegment(t *testing.T, path string, k int, edit func(*sample, []byte) []byte) {
	t.Helper()
	if edit == nil {
		noError(t, os.Remove(path+x.files[k]))
		return
	}
	editFile(t, path+x.files[k], func(b []byte) []byte { return edit(x, b) })
}

// eachState calls check with a copy of the sample for each combination of states of its segments.
// Short tests use a random part of them.
func (x *sample) eachState(t *testing.T, check func(t *testing.T, path string, states []string)) {
	rnd := rand.New(rand.NewPCG(testseed.Get(t), 13))
	names := slices.Sorted(maps.Keys(segmentStates))
	n := len(names)
	for i := range n * n * n {
		if testing.Short() && rnd.IntN(16) > 0 {
			continue
		}
		states := []string{names[i%n], names[i/n%n], names[i/n/n]}
		t.Run(strings.Join(states, ","), func(t *testing.T) {
			path := copyTree(t, x.path)
			for k, state := range states {
				x.editSegment(t, path, k, segmentStates[state])
			}
			check(t, path, states)
		})
	}
}

func TestDurableSegmentsAreNeverCut(t *testing.T) {
	if testenv.RaceEnabled {
		t.Skip("the test has a single goroutine, and takes minutes with the race detector")
	}
	t.Parallel()
	for name, stop := range map[string]func(*Dir, *Log) error{"clean": stopCleanly, "synced": killAfterSync} {
		t.Run(name, func(t *testing.T) {
			x := newSample(t, stop)
			x.eachState(t, func(t *testing.T, path string, _ []string) { x.checkDurable(t, path, 1<<20) })
		})
	}
}

// TestUnsyncedSegmentsAreSetAside has the states that a power failure can leave if only the first
// entries of a log were synced. Those stay, and no intact batch is deleted.
func TestUnsyncedSegmentsAreSetAside(t *testing.T) {
	if testenv.RaceEnabled {
		t.Skip("the test has a single goroutine, and takes minutes with the race detector")
	}
	t.Parallel()
	x := newSample(t, func(d *Dir, l *Log) error {
		pos := position{segment: 1, index: 1}
		return d.journal.writeStates(map[string]state{l.name: {pos: pos}})
	})
	removeAll(t, x.path+"/t-0/*"+sidecarSuffix)
	x.eachState(t, func(t *testing.T, path string, states []string) {
		intact := x.intact(path)
		l := logOf(t, open(t, path, Options{FS: vfs.Unsynced}), "t-0")
		have := x.consume(t, l, 1<<20)
		for _, name := range glob(t, path+"/t-0/"+cutTailPrefix+"*/*") {
			data, err := os.ReadFile(name)
			noError(t, err)
			for _, b := range intact {
				if bytes.Contains(data, b.Batch) {
					have = append(have, b.BaseOffset())
				}
			}
		}
		for _, b := range intact {
			if !slices.Contains(have, b.BaseOffset()) {
				t.Errorf("the batch at offset %d was deleted", b.BaseOffset())
			}
		}
		shortened, _ := l.Hint(HintShortened)
		if len(have) > int(l.End()/3) && shortened != 1 && len(l.Damage()) == 0 {
			t.Errorf("the log ends at %d, and counts as complete", l.End())
		}
	})
}

// TestFlippedBits flips bits in the lengths of entries and in the headers of batches, except in the
// leader epoch, which nothing covers.
func TestFlippedBits(t *testing.T) {
	if testenv.RaceEnabled {
		t.Skip("the test has a single goroutine, and takes minutes with the race detector")
	}
	t.Parallel()
	rnd := rand.New(rand.NewPCG(testseed.Get(t), 14))
	x := newSample(t, stopCleanly)
	for _, b := range x.batches {
		for _, at := range []int{-1, 0, 4, 6, 7, 8, 10, 11, 16, 17, 22, 23, 25, 26, 60, 70} {
			if testing.Short() && rnd.IntN(16) > 0 {
				continue
			}
			bit := byte(1) << rnd.IntN(8)
			if at == 60 {
				bit = 3 // the count becomes 0
			}
			t.Run(fmt.Sprintf("offset %d, byte %d, bits %d", b.BaseOffset(), at, bit), func(t *testing.T) {
				path := copyTree(t, x.path)
				editFile(t, path+b.file, func(data []byte) []byte { data[b.pos+at] ^= bit; return data })
				x.checkDurable(t, path, []int{1, 5000, 1 << 20}[rnd.IntN(3)])
			})
		}
	}
}

// TestDamageIsLoggedOnce damages a header while the log is open.
func TestDamageIsLoggedOnce(t *testing.T) {
	x := newSample(t, stopCleanly)
	var out lockedBuffer
	d := open(t, x.path, Options{Logger: slog.New(slog.NewTextHandler(&out, nil))})
	l := logOf(t, d, "t-0")
	b := x.batches[12]
	editFile(t, x.path+b.file, func(data []byte) []byte { data[b.pos+4] ^= 1; return data })
	for range 3 {
		x.consume(t, l, 1<<20)
	}
	want := Damage{From: 36, To: 39, File: x.path + b.file, Position: int64(b.pos)}
	scanned := int64(0)
	err := l.Scan(0, func(h record.Batch) bool { scanned = h.NextOffset(); return true })
	got, _ := errors.AsType[*Damage](err)
	if got == nil || scanned != want.From {
		t.Fatalf("the scan reached offset %d and returned %v", scanned, err)
	}
	if want.Reason = got.Reason; *got != want {
		t.Errorf("got damage %+v, want %+v", got, want)
	}
	if _, _, err := l.SeekTimestamp(35, l.End()); !errors.Is(err, ErrCorrupt) {
		t.Errorf("a time in the damage was found: %v", err)
	}
	if offset, _, err := l.SeekTimestamp(42, l.End()); offset != 42 || err != nil {
		t.Errorf("a time after the damage is at offset %d, %v", offset, err)
	}
	if dirty, err := l.Dirty(CleanBounds{Upto: l.End()}); dirty.Upto != 30 || err != nil {
		t.Errorf("compaction would reach offset %d, %v", dirty.Upto, err)
	}
	noError(t, d.Close())
	if n := strings.Count(out.String(), "segment is damaged"); n != 1 {
		t.Errorf("the damage was logged %d times:\n%s", n, &out)
	}
	if all := logOf(t, open(t, x.path, Options{}), "t-0").Damage(); len(all) != 1 || all[0] != want {
		t.Errorf("the next start knows the damage %+v, want %+v", all, want)
	}
}

// TestFreshEntriesAreNotRead checks that a Fetch of large batches reads nothing at first, and
// checks their headers when they may no longer be in the page cache.
func TestFreshEntriesAreNotRead(t *testing.T) {
	now := time.Now()
	fs := vfs.NewFault(vfs.OS, "")
	l := logOf(t, open(t, t.TempDir(), Options{FS: fs, Now: func() time.Time { return now }}), "t-0")
	for range 4 {
		appendBatch(t, l, 1, 16<<10, 1)
	}
	if n := calls(fs, func() { read(t, l, 0, 4, 1<<20, true) })[vfs.Read]; n > 0 {
		t.Errorf("reading fresh batches made %d calls", n)
	}
	editFile(t, tailFile(t, l), func(b []byte) []byte { b[prefixLen(16<<10)+4] ^= 1; return b })
	now = now.Add(freshMs*time.Millisecond + time.Second)
	if err := l.Read(new(record.Data), 0, 4, 1<<20, true); !errors.Is(err, ErrCorrupt) {
		t.Errorf("a wrong base offset was read: %v", err)
	}
}

// TestBatchesInValues checks that batches in the value of a damaged record are not read as records.
func TestBatchesInValues(t *testing.T) {
	path := t.TempDir()
	d := open(t, path, Options{})
	l := logOf(t, d, "t-0")
	outer := testBatch(0, 10, 1000, 1)
	copy(outer[200:], slices.Concat(testBatch(2, 1, 100, 1), testBatch(3, 1, 100, 1)))
	record.Batch(outer).SetCRC()
	noError(t, l.Append(outer, setOf(outer)))
	appendBatch(t, l, 1, 100, 1)
	noError(t, d.Close())
	editFile(t, tailFile(t, l), func(b []byte) []byte { clear(b[:100]); return b })
	if all := logOf(t, open(t, path, Options{}), "t-0").Damage(); len(all) != 1 || all[0].To != 10 {
		t.Errorf("got damage %+v, want the offsets 0 to 9", all)
	}
}

// TestTruncateDamagedLog truncates a log with damage at each batch. The intact batches below
// remain, and the log continues with new ones.
func TestTruncateDamagedLog(t *testing.T) {
	t.Parallel()
	x := newSample(t, stopCleanly)
	b := x.batches[6]
	editFile(t, x.path+b.file, func(data []byte) []byte { data[b.pos+16] = 0; return data })
	noError(t, os.Remove(x.path+x.files[1]))
	for to := int64(15); to <= 66; to += 3 {
		if testing.Short() && to > 36 && to < 60 {
			continue
		}
		path := copyTree(t, x.path)
		d := open(t, path, Options{FS: vfs.Unsynced})
		l := logOf(t, d, "t-0")
		noError(t, l.TruncateTo(to))
		end := to
		if to == 21 {
			end = 18
		} else if to > 30 && to <= 60 {
			end = 30
		}
		if l.End() != end {
			t.Fatalf("after a truncation to %d, the log ends at %d, want %d", to, l.End(), end)
		}
		for _, b := range x.batches[end/3:] {
			noError(t, l.Append(b.Batch, setOf(b.Batch)))
		}
		var want []int64
		for at := int64(0); at < x.end; at += 3 {
			if at >= end || at != 18 && (at < 30 || at >= 60) {
				want = append(want, at)
			}
		}
		for range 2 {
			if got := x.consume(t, l, 1<<20); !slices.Equal(got, want) {
				t.Fatalf("after a truncation to %d: got batches %v, want %v", to, got, want)
			}
			noError(t, d.Close())
			d = open(t, path, Options{FS: vfs.Unsynced})
			l = logOf(t, d, "t-0")
		}
	}
}

func TestMissingDirectory(t *testing.T) {
	x := newSample(t, stopCleanly)
	noError(t, os.RemoveAll(x.path+"/t-0"))
	x.checkDurable(t, x.path, 1<<20)
}

// TestRemovedLogIsNotMissing crashes while a log is removed or renamed. A name without a directory
// is then an empty log, not a damaged one.
func TestRemovedLogIsNotMissing(t *testing.T) {
	t.Parallel()
	rnd := rand.New(rand.NewPCG(testseed.Get(t), 15))
	for name, change := range map[string]func(d *Dir) error{
		"remove": func(d *Dir) error { return d.Remove("t-0") },
		"rename": func(d *Dir) error { return d.Rename("t-0", "t-1") },
	} {
		for n, fired := 1, true; fired; n++ {
			path := build(t, 3, 100, Policy{})
			f := vfs.NewFault(vfs.OS, t.TempDir())
			noError(t, f.Settle(path))
			d := open(t, path, Options{FS: f})
			f.Crash(n, vfs.Only(vfs.Sync, vfs.SyncDir, vfs.Rename, vfs.Remove, vfs.Write))
			_ = change(d) // the crash makes it fail
			crash(t, d)
			fired = f.Fired()
			for range 3 {
				image := t.TempDir()
				noError(t, f.CrashImage(path, image, rnd))
				d := open(t, image, Options{FS: vfs.Unsynced})
				for _, log := range []string{"t-0", "t-1"} {
					if all := logOf(t, d, log).Damage(); len(all) > 0 {
						t.Fatalf("%s, crash at operation %d: %v", name, n, &all[0])
					}
				}
				noError(t, d.Close())
			}
		}
	}
}

// TestLostCheckpoint checks that sidecars keep a damaged segment from being cut, and that the start
// file keeps deleted records deleted.
func TestLostCheckpoint(t *testing.T) {
	x := newSample(t, func(d *Dir, l *Log) error { return errors.Join(l.SetStart(6), d.Close()) })
	noError(t, os.Remove(x.path+"/"+journalName))
	b := x.batches[4]
	editFile(t, x.path+b.file, func(data []byte) []byte { data[b.pos+100] ^= 1; return data })
	l := logOf(t, open(t, x.path, Options{}), "t-0")
	if got := x.consume(t, l, 1<<20); l.Start() != 6 || len(got) != len(x.batches)-3 {
		t.Errorf("the log is [%d, %d) with the batches %v", l.Start(), l.End(), got)
	}
}

// TestWrongBaseOfLastBatch flips a bit where neither the CRC nor a neighbour shows it.
func TestWrongBaseOfLastBatch(t *testing.T) {
	x := newSample(t, killWithoutSync)
	b := x.batches[len(x.batches)-1]
	editFile(t, x.path+b.file, func(data []byte) []byte {
		binary.BigEndian.PutUint64(data[b.pos:], uint64(b.BaseOffset()|1<<20))
		return data
	})
	if l := logOf(t, open(t, x.path, Options{}), "t-0"); l.End() != b.BaseOffset() {
		t.Errorf("the log ends at %d, want %d", l.End(), b.BaseOffset())
	}
}

func TestCutTail(t *testing.T) {
	x := newSample(t, killWithoutSync)
	b := x.batches[22]
	editFile(t, x.path+b.file, func(data []byte) []byte { data[b.pos+70] ^= 1; return data })
	want := slices.Clone(x.batches[21].Batch)
	for _, later := range x.batches[23:] {
		want = append(want, later.Batch...)
	}

	full := vfs.NewFault(vfs.OS, "")
	full.Fail(1, syscall.ENOSPC, func(op vfs.Op) bool {
		return op.Kind == vfs.Write && strings.Contains(op.Path, "/"+cutTailPrefix)
	})
	if l := logOf(t, open(t, copyTree(t, x.path), Options{FS: full}), "t-0"); l.End() != 63 || !full.Fired() {
		t.Errorf("on a full disk, the log ends at %d", l.End())
	}

	now := time.Now()
	o := Options{Now: func() time.Time { return now }}
	d := open(t, x.path, o)
	logOf(t, d, "t-0")
	crash(t, d)
	d = open(t, x.path, o)
	if shortened, _ := logOf(t, d, "t-0").Hint(HintShortened); shortened != 1 {
		t.Error("a kill has hidden that the log was shortened")
	}
	d.background.wait()
	name := fmt.Sprintf("%s/t-0/cut-%d/%020d.log", x.path, now.UnixMilli(), 63)
	now = now.Add(defaultCutTailRetention - time.Second)
	noError(t, d.Checkpoint())
	if got, err := os.ReadFile(name); !bytes.Equal(got, want) {
		t.Errorf("%d bytes were kept, want %d: %v", len(got), len(want), err)
	}
	now = now.Add(time.Second)
	noError(t, d.Checkpoint())
	if left := glob(t, x.path+"/t-0/cut-*"); len(left) > 0 {
		t.Errorf("%v is left after a week", left)
	}
}

// TestOlderStateIsIgnored writes two states of a log in the wrong order.
func TestOlderStateIsIgnored(t *testing.T) {
	d := open(t, t.TempDir(), Options{})
	l := logOf(t, d, "t-0")
	appendBatch(t, l, 5, 100, 1)
	old := map[string]state{l.name: l.flush.checkpointState()}
	noError(t, errors.Join(l.SetStart(3), d.journal.writeStates(old)))
	if st, _ := d.journal.stateOf(l.name); st.start != 3 {
		t.Errorf("the checkpoint has the log start %d, want 3", st.start)
	}
}

// TestKillAfterBaseMarker kills retention of a whole log after its marker was written. The
// checkpoint already has the new segment, but not the new start.
func TestKillAfterBaseMarker(t *testing.T) {
	x := newSample(t, func(d *Dir, l *Log) error {
		err := FinishLastSegment(l, l.End())
		d.background.wait()
		return errors.Join(err, l.putMarker(baseMarker{l.tail().index, l.End()}))
	})
	if l := logOf(t, open(t, x.path, Options{}), "t-0"); len(l.Damage()) > 0 || l.Start() != x.end {
		t.Errorf("the log starts at %d, and has the damage %+v", l.Start(), l.Damage())
	}
}

// A power failure must not bring the name of a log back without some of its files.
func TestRemoveSyncsTheNameBeforeUnlinking(t *testing.T) {
	path := build(t, 3, 100, Policy{})
	f := vfs.NewFault(vfs.OS, "")
	d := open(t, path, Options{FS: f})
	var steps []vfs.Kind
	f.Fail(1, nil, func(op vfs.Op) bool {
		if op.Kind == vfs.SyncDir && op.Path == d.path || strings.Contains(op.Path, "/t-0") && vfs.Only(vfs.Rename, vfs.Remove)(op) {
			steps = append(steps, op.Kind)
		}
		return false
	})
	noError(t, d.Remove("t-0"))
	d.background.wait()
	if want := []vfs.Kind{vfs.Rename, vfs.SyncDir, vfs.Remove}; !slices.Equal(slices.Compact(steps), want) {
		t.Errorf("the steps are %v, want %v", steps, want)
	}
}

// Newer snapshots are not synced, so they must not displace the one with the deleted batches' state.
func TestOldestSnapshotOfTrimmedLogSurvives(t *testing.T) {
	rnd := rand.New(rand.NewPCG(testseed.Get(t), 16))
	path := build(t, 8, 100, Policy{})
	f := vfs.NewFault(vfs.OS, t.TempDir())
	noError(t, f.Settle(path))
	l := logOf(t, open(t, path, Options{FS: f}), "t-0")
	noError(t, l.SetStart(1))
	noError(t, os.WriteFile(l.snapshotPath(1), nil, 0o644)) // torn by an earlier power failure
	for _, at := range []int64{0, 2, 3, 4, 5, 6} {
		noError(t, l.SaveSnapshot(at, []byte("state")))
	}
	if all, err := l.snapshotOffsets(); err != nil || !slices.Equal(all, []int64{2, 5, 6}) {
		t.Errorf("the snapshots are %v: %v", all, err)
	}
	for range 10 {
		image := t.TempDir()
		noError(t, f.CrashImage(path, image, rnd))
		if at, _, ok, err := logOf(t, open(t, image, Options{FS: vfs.Unsynced}), "t-0").Snapshot(2); !ok || at != 2 {
			t.Fatalf("the snapshot at offset 2 is lost: %v", err)
		}
	}
}
