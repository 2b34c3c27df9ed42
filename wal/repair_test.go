package wal

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testseed"
	"weir/internal/testkit/testwait"
	"weir/protocol/record"
	"weir/wal/vfs"
)

// scrubAll verifies a log, and returns the files that were rebuilt.
func scrubAll(l *Log) (rebuilt []string, err error) {
	c := Scrubber{
		Step:    func(int) error { return nil },
		Rebuilt: func(path string) { rebuilt = append(rebuilt, path) },
	}
	for from := int64(0); from >= 0 && err == nil; {
		from, err = c.Segment(l, from)
	}
	return rebuilt, err
}

// repair applies each patch once, with the batches of the sample that has accepts.
func (x *sample) repair(l *Log, has func(offset int64) bool) error {
	for done := 0; done < len(l.Patches()); {
		p := l.Patches()[done]
		var fills []Fill
		lacks := false
		for _, d := range p.Damage {
			for at := d.From; at < d.To; at += 3 {
				if lacks = true; has(at) {
					fills = append(fills, Fill{at, at + 3, x.batches[at/3].Batch})
				}
			}
		}
		if lacks && fills == nil {
			done++
			continue
		}
		err := p.Begin()
		if err == nil {
			err = p.Write(fills)
		}
		if err == nil {
			err = p.Commit(math.MaxInt64)
		}
		if p.Close(); err != nil && !errors.Is(err, ErrChanged) {
			return err
		}
	}
	return nil
}

func allOffsets(int64) bool { return true }

// checkRepaired checks that the log at path has no damage, also without its sidecars.
func (x *sample) checkRepaired(t *testing.T, path string) {
	t.Helper()
	for range 2 {
		d := open(t, path, Options{FS: vfs.Unsynced})
		l := logOf(t, d, "t-0")
		_, err := scrubAll(l)
		if got := x.consume(t, l, 1<<20); err != nil || len(got) != len(x.batches) || l.Damage() != nil {
			t.Fatalf("the log has %d of %d batches: %v, damage %+v", len(got), len(x.batches), err, l.Damage())
		}
		noError(t, d.Close())
		removeAll(t, path+"/t-0/*"+sidecarSuffix)
	}
}

// TestRepair repairs every combination of damaged segments in steps. After each step, and after a
// restart, the log has exactly the batches that were intact or filled, and reports the others.
func TestRepair(t *testing.T) {
	if testenv.RaceEnabled {
		t.Skip("the test takes minutes with the race detector")
	}
	t.Parallel()
	x := newSample(t, stopCleanly)
	rnd := rand.New(rand.NewPCG(testseed.Get(t), 15))
	x.eachState(t, func(t *testing.T, path string, _ []string) {
		have := map[int64]bool{}
		for _, b := range x.intact(path) {
			have[b.BaseOffset()] = true
		}
		check := func(l *Log) {
			t.Helper()
			if got, want := x.consume(t, l, 1<<20), slices.Sorted(maps.Keys(have)); !slices.Equal(got, want) {
				t.Fatalf("got batches %v, want %v; damage %+v", got, want, l.Damage())
			}
		}
		for step := range 3 {
			d := open(t, path, Options{FS: vfs.Unsynced})
			l := logOf(t, d, "t-0")
			_, err := scrubAll(l)
			noError(t, err)
			check(l)
			below, scattered := rnd.Int64N(x.end), rnd.IntN(2) == 0
			for at := int64(0); at < x.end; at += 3 {
				if step == 2 || scattered && rnd.IntN(3) == 0 || !scattered && at < below {
					have[at] = true
				}
			}
			noError(t, x.repair(l, func(at int64) bool { return have[at] }))
			check(l)
			if rnd.IntN(2) == 0 {
				crash(t, d)
			} else {
				noError(t, d.Close())
			}
		}
		x.checkRepaired(t, path)
	})
}

// The first remaining segment also has the damage of the missing ones before it.
func TestRepairKeepsMissingStart(t *testing.T) {
	x := newSample(t, stopCleanly)
	for _, state := range []string{"torn", "short"} {
		path := copyTree(t, x.path)
		x.editSegment(t, path, 0, segmentStates["missing"])
		x.editSegment(t, path, 1, segmentStates[state])
		for range 2 {
			d := open(t, path, Options{FS: vfs.Unsynced})
			l := logOf(t, d, "t-0")
			noError(t, x.repair(l, func(at int64) bool { return at >= 30 }))
			if got := l.Damage(); len(got) != 1 || got[0].From != 0 || got[0].To != 30 {
				t.Fatalf("%s: got the damage %+v, want the offsets of the first segment", state, got)
			}
			noError(t, d.Close())
		}
	}
}

// TestRepairOpenLog damages the segments, including the tail, while the log is open.
func TestRepairOpenLog(t *testing.T) {
	t.Parallel()
	x := newSample(t, stopCleanly)
	for state, edit := range segmentStates {
		for k := range x.files {
			t.Run(fmt.Sprint(state, k), func(t *testing.T) {
				path := copyTree(t, x.path)
				reports := 0
				d := open(t, path, Options{FS: vfs.Unsynced, OnDamage: func(string, bool) { reports++ }})
				l := logOf(t, d, "t-0")
				x.editSegment(t, path, k, edit)
				if _, err := scrubAll(l); err != nil || (reports > 0) != (state != "whole") {
					t.Fatalf("the scrub has reported damage %d times: %v", reports, err)
				}
				// A repair of a compacted log scans the intact batches.
				intact, scanned := len(x.consume(t, l, 1<<20)), 0
				for from := int64(0); from < l.End(); {
					err := l.Scan(from, func(h record.Batch) bool { from = h.NextOffset(); scanned++; return true })
					if damage, ok := errors.AsType[*Damage](err); ok {
						from, err = damage.To, nil
					}
					noError(t, err)
				}
				if scanned != intact || intact < len(x.intact(path)) {
					t.Errorf("of %d intact batches, %d were read and %d scanned", len(x.intact(path)), intact, scanned)
				}
				noError(t, x.repair(l, allOffsets))
				grown := *x
				grown.batches = append(slices.Clone(x.batches), storedBatch{Batch: appendBatch(t, l, 3, 100, 1)})
				noError(t, d.Close())
				grown.checkRepaired(t, path)
			})
		}
	}
}

// TestRepairCrashes crashes at every operation of a repair. No intact batch may be lost, no lost one
// may become a gap, and the repair can be repeated.
func TestRepairCrashes(t *testing.T) {
	if testenv.RaceEnabled {
		t.Skip("the test takes minutes with the race detector")
	}
	t.Parallel()
	x := newSample(t, stopCleanly)
	rnd := rand.New(rand.NewPCG(testseed.Get(t), 16))
	points := vfs.Only(vfs.Sync, vfs.SyncDir, vfs.Rename, vfs.Remove, vfs.Create, vfs.Truncate, vfs.Write)
	for _, states := range [][]string{{"one page", "torn", "one page"}, {"missing", "whole", "missing"}} {
		for n := 1 + rnd.IntN(testenv.IfShort(8, 1)); ; n += testenv.IfShort(8, 1) {
			path := copyTree(t, x.path)
			for k, state := range states {
				x.editSegment(t, path, k, segmentStates[state])
			}
			intact := x.intact(path)
			f := vfs.NewFault(vfs.Unsynced, t.TempDir())
			noError(t, f.Settle(path))
			d := open(t, path, Options{FS: f})
			l := logOf(t, d, "t-0")
			_, err := scrubAll(l)
			noError(t, err)
			f.Crash(n, points)
			if err = x.repair(l, func(at int64) bool { return at%6 == 0 }); err == nil {
				err = x.repair(l, allOffsets)
			}
			crash(t, d)
			image := t.TempDir()
			noError(t, f.CrashImage(path, image, rnd))
			d = open(t, image, Options{FS: vfs.Unsynced})
			l = logOf(t, d, "t-0")
			got := x.consume(t, l, 1<<20)
			if l.Start() != 0 || l.End() != x.end || err == nil && len(got) < len(x.batches) ||
				slices.ContainsFunc(intact, func(b storedBatch) bool { return !slices.Contains(got, b.BaseOffset()) }) {
				t.Fatalf("%v, crash at operation %d (%v): the log has %v", states, n, err, got)
			}
			_, failed := scrubAll(l)
			noError(t, errors.Join(failed, x.repair(l, allOffsets), d.Close()))
			x.checkRepaired(t, image)
			if !f.Fired() {
				noError(t, err)
				break
			}
		}
	}
}

// A repair that finds the disk full at any point keeps the intact batches, and succeeds later.
func TestRepairOnFullDisk(t *testing.T) {
	t.Parallel()
	x := newSample(t, stopCleanly)
	for n := 1; ; n++ {
		path := copyTree(t, x.path)
		x.editSegment(t, path, len(x.files)-1, segmentStates["one page"])
		f := vfs.NewFault(vfs.Unsynced, t.TempDir())
		d := open(t, path, Options{FS: f, probeInterval: time.Millisecond})
		l := logOf(t, d, "t-0")
		_, err := scrubAll(l)
		noError(t, err)
		f.Fail(n, syscall.ENOSPC, vfs.Only(vfs.Create, vfs.Write, vfs.Rename))
		err = x.repair(l, allOffsets)
		f.Heal()
		if err == nil && !f.Fired() {
			return
		}
		testwait.Condition(t, "the directory is online", func() bool { return d.Offline() == nil })
		l = logOf(t, d, "t-0")
		if got := x.consume(t, l, 1<<20); len(got) < len(x.intact(path)) {
			t.Fatalf("operation %d (%v): the log has %v", n, err, got)
		}
		noError(t, errors.Join(x.repair(l, allOffsets), d.Close()))
		x.checkRepaired(t, path)
	}
}

// A patch must not swap in a file that was made before further damage or a truncation.
func TestPatchOfChangedLog(t *testing.T) {
	x := newSample(t, stopCleanly)
	for name, change := range map[string]func(*Log, string){
		"damage": func(_ *Log, file string) {
			editFile(t, file, func(b []byte) []byte { b[x.batches[7].pos+70] ^= 1; return b })
		},
		"truncation": func(l *Log, _ string) { noError(t, l.TruncateTo(21)) },
	} {
		path := copyTree(t, x.path)
		editFile(t, path+x.files[0], func(b []byte) []byte { b[x.batches[0].pos+70] ^= 1; return b })
		l := logOf(t, open(t, path, Options{FS: vfs.Unsynced}), "t-0")
		noError(t, l.Verify(0))
		p := l.Patches()[0]
		noError(t, p.Begin())
		change(l, path+x.files[0])
		err := p.Write([]Fill{{0, 3, x.batches[0].Batch}})
		if err == nil {
			err = p.Commit(0)
		}
		if p.Close(); !errors.Is(err, ErrChanged) {
			t.Errorf("%s: got %v, want ErrChanged", name, err)
		}
	}
}

// badDisk fails all reads of one sector of a file, until the file is replaced.
type badDisk struct {
	vfs.FS
	file   fs.FileInfo
	sector int64
}

func (d *badDisk) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := d.FS.OpenFile(name, flag, perm)
	if info, _ := os.Stat(name); err == nil && flag&os.O_WRONLY == 0 && os.SameFile(info, d.file) {
		return badFile{f, d.sector}, nil
	}
	return f, err
}

type badFile struct {
	vfs.File
	sector int64
}

func (f badFile) ReadAt(b []byte, pos int64) (int, error) {
	if pos < f.sector+sectorBytes && pos+int64(len(b)) > f.sector {
		return 0, syscall.EIO
	}
	return f.File.ReadAt(b, pos)
}

// A bad sector is damage, whether the start, a reader or the scrub finds it.
func TestBadSector(t *testing.T) {
	x := newSample(t, stopCleanly)
	for _, finder := range []string{"start", "reader", "scrub"} {
		for k := range x.files {
			path := copyTree(t, x.path)
			noError(t, os.Link(path+x.files[k], path+"/old")) // so that no new file gets its inode
			info, err := os.Stat(path + x.files[k])
			noError(t, err)
			if finder == "start" {
				removeAll(t, path+"/t-0/*"+sidecarSuffix)
			}
			d := open(t, path, Options{FS: &badDisk{FS: vfs.Unsynced, file: info}})
			l := logOf(t, d, "t-0")
			if finder == "scrub" {
				_, err = scrubAll(l)
			} else {
				x.consume(t, l, 1<<20)
			}
			if damage := l.Damage(); err != nil || d.Offline() != nil || len(damage) != 1 || damage[0].To-damage[0].From != 15 {
				t.Fatalf("%s, segment %d: damage %+v, %v", finder, k, damage, errors.Join(err, d.Offline()))
			}
			noError(t, errors.Join(x.repair(l, allOffsets), d.Close()))
			x.checkRepaired(t, path)
		}
	}
}

func TestScrubRebuildsIndexes(t *testing.T) {
	path := copyTree(t, newSample(t, stopCleanly).path)
	l := logOf(t, open(t, path, Options{FS: vfs.Unsynced}), "t-0")
	l.AddAborted(record.AbortedTxn{ProducerID: 1, FirstOffset: 3, LastOffset: 5})
	noError(t, l.SaveSnapshot(l.End(), []byte("state")))
	want := map[string][]byte{}
	for _, name := range []string{l.sidecarPath(1), l.abortedPath(5), l.snapshotPath(l.End())} {
		editFile(t, name, func(b []byte) []byte { want[name] = slices.Clone(b); b[len(b)-1] ^= 1; return b })
	}
	rebuilt, err := scrubAll(l)
	c := Scrubber{Step: func(int) error { return nil }, Rebuilt: func(path string) { rebuilt = append(rebuilt, path) }}
	from, needsSnapshot, failed := c.State(l)
	if err != nil || failed != nil || from != math.MaxInt64 || !needsSnapshot || len(rebuilt) != 3 {
		t.Fatalf("rebuilt %v, invalid from %d, needs a snapshot: %v, %v", rebuilt, from, needsSnapshot, errors.Join(err, failed))
	}
	for name, data := range want {
		if got, _ := os.ReadFile(name); bytes.Equal(got, data) == strings.HasSuffix(name, snapshotSuffix) {
			t.Errorf("%s has %x", name, got)
		}
	}
}

// No reader may get an index that lacks transactions while it is rebuilt.
func TestAbortedFailsDuringRebuild(t *testing.T) {
	l := logOf(t, open(t, t.TempDir(), Options{FS: vfs.Unsynced}), "t-0")
	appendBatch(t, l, 9, 100, 1)
	txn := record.AbortedTxn{ProducerID: 1, FirstOffset: 3, LastOffset: 5}
	l.AddAborted(txn)
	noError(t, l.ForgetState(4))
	if got, err := l.Aborted(nil, 0, 9, 1000); !errors.Is(err, ErrChanged) {
		t.Errorf("got %v, %v during the rebuild", got, err)
	}
	l.AddAborted(txn)
	l.StateRebuilt()
	if got, err := l.Aborted(nil, 0, 9, 1000); err != nil || len(got) != 1 {
		t.Errorf("got %v, %v after the rebuild", got, err)
	}
}
