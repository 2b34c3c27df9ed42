package wal

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"syscall"
	"testing"

	"weir/internal/testkit/testseed"
	"weir/protocol/record"
	"weir/wal/vfs"
)

// These tests combine damage and crashes with the operations that change a log.

// TestCompactionChecksOffsets flips a bit in the base offset of a batch that nobody has read. With
// a higher offset, its record would replace the newer ones of its key.
func TestCompactionChecksOffsets(t *testing.T) {
	t.Parallel()
	for _, victim := range []int{0, 1, 3, 4, 7} {
		for _, bit := range []byte{1, 4, 16} {
			l := logOf(t, open(t, t.TempDir(), Options{FS: vfs.Unsynced}), "t-0")
			var name string
			var pos int64
			for i := range 12 {
				if i == victim {
					name, pos = l.tail().path(), l.tail().size.Load()+1
				}
				if appendKV(t, l, 0, kv{l.End(), 1, "key", fmt.Sprint(i)}); i%4 == 3 {
					noError(t, FinishLastSegment(l, l.End()))
				}
			}
			editFile(t, name, func(b []byte) []byte { b[pos+7] ^= bit; return b })
			size := l.Size()
			_, err := l.Clean(NewCleaner(1<<20, 0.9, 1), Cleaning{CleanBounds: CleanBounds{Upto: 12}})
			all := l.Damage()
			if !errors.Is(err, ErrCorrupt) || l.Size() != size || len(all) != 1 ||
				all[0].From != int64(victim) || all[0].To != int64(victim+1) {
				t.Errorf("offset %d, bit %d: %d of %d bytes are left, damage %+v, error %v", victim, bit,
					l.Size(), size, all, err)
			}
		}
	}
}

// TestTruncationKeepsDurablePosition damages a synced batch below a truncation. After a kill, that
// must not look like a torn write.
func TestTruncationKeepsDurablePosition(t *testing.T) {
	t.Parallel()
	x := newSample(t, stopCleanly)
	for _, to := range []int64{45, 51, 57} { // between entries, within one, and before the last
		path := copyTree(t, x.path)
		d := open(t, path, Options{FS: vfs.Unsynced})
		noError(t, logOf(t, d, "t-0").TruncateTo(to))
		crash(t, d)
		b := x.batches[to/3-1]
		editFile(t, path+b.file, func(data []byte) []byte { data[b.pos+70] ^= 1; return data })
		l := logOf(t, open(t, path, Options{FS: vfs.Unsynced}), "t-0")
		if got := x.consume(t, l, 1<<20); l.End() != to || len(got) != int(to/3)-1 {
			t.Errorf("after a truncation to %d, the log ends at %d with the batches %v", to, l.End(), got)
		}
	}
}

// TestLowerBaseOfFirstBatch clears a bit in the base offset of the first batch of a log that does
// not begin at 0. No earlier batch shows that.
func TestLowerBaseOfFirstBatch(t *testing.T) {
	t.Parallel()
	const start = 1<<8 | 1
	for batches := int64(1); batches <= 2; batches++ {
		for _, at := range []int{6, 7} {
			path := t.TempDir()
			d := open(t, path, Options{FS: vfs.Unsynced})
			l := logOf(t, d, "t-0")
			noError(t, l.BeginAt(start))
			for range batches {
				appendBatch(t, l, 3, 100, 1)
			}
			noError(t, d.Close())
			editFile(t, tailFile(t, l), func(b []byte) []byte { b[1+at] = 0; return b })
			l = logOf(t, open(t, path, Options{FS: vfs.Unsynced}), "t-0")
			var data record.Data
			err := l.Read(&data, start, l.End(), 1<<20, true)
			data.Release()
			damage, _ := errors.AsType[*Damage](err)
			if l.Start() != start || l.End() != start+3*batches || damage == nil || damage.To != start+3 {
				t.Errorf("%d batches, byte %d: the log is [%d, %d), and the read returned %v", batches, at,
					l.Start(), l.End(), err)
			}
		}
	}
}

// TestLowerBaseOfSecondBatch moves the second batch of a log below its start. The first one
// overlaps it then, but is intact.
func TestLowerBaseOfSecondBatch(t *testing.T) {
	t.Parallel()
	for batches := 2; batches <= 3; batches++ {
		path := t.TempDir()
		d := open(t, path, Options{FS: vfs.Unsynced})
		l := logOf(t, d, "t-0")
		noError(t, l.BeginAt(1001))
		for range batches {
			appendBatch(t, l, 1, 100, 1)
		}
		noError(t, d.Close())
		editFile(t, tailFile(t, l), func(b []byte) []byte { b[102+7] ^= 2; return b })
		all := logOf(t, open(t, path, Options{FS: vfs.Unsynced}), "t-0").Damage()
		if len(all) != 1 || all[0].From != 1002 || all[0].To != 1003 {
			t.Errorf("%d batches: got damage %+v, want the offset 1002", batches, all)
		}
	}
}

// TestTruncateDamageAtStart truncates a log whose start is within damage. The batches that replace
// the damage must be readable, and survive a kill.
func TestTruncateDamageAtStart(t *testing.T) {
	t.Parallel()
	x := newSample(t, stopCleanly)
	noError(t, os.Remove(x.path+x.files[1]))
	d := open(t, x.path, Options{FS: vfs.Unsynced})
	l := logOf(t, d, "t-0")
	noError(t, errors.Join(l.SetStart(36), l.TruncateTo(45)))
	noError(t, l.Append(x.batches[12].Batch, setOf(x.batches[12].Batch)))
	for range 2 {
		if got := x.consume(t, l, 1<<20); !slices.Equal(got, []int64{36}) || len(l.Damage()) > 0 {
			t.Fatalf("got the batches %v and damage %+v, want the batch at 36", got, l.Damage())
		}
		crash(t, d)
		d = open(t, x.path, Options{FS: vfs.Unsynced})
		l = logOf(t, d, "t-0")
	}
}

// TestPowerFailureAfterKill kills the process before the checkpoint is synced. The next process
// finds the change in the page cache, and must not take it for durable.
func TestPowerFailureAfterKill(t *testing.T) {
	t.Parallel()
	rnd := rand.New(rand.NewPCG(testseed.Get(t), 16))
	truncate := func(d *Dir) error { return logOf(t, d, "t-0").TruncateTo(1) }
	remove := func(d *Dir) error { return d.Remove("t-0") }
	for name, change := range map[string]func(*Dir) error{"truncate": truncate, "remove": remove} {
		path := build(t, 3, 100, Policy{})
		f := vfs.NewFault(vfs.OS, t.TempDir())
		noError(t, f.Settle(path))
		d := open(t, path, Options{FS: f})
		f.Fail(1, syscall.EIO, func(op vfs.Op) bool {
			return op.Kind == vfs.Sync && op.Path == path+"/"+journalName
		})
		_ = change(d) // the truncation fails
		crash(t, d)
		d = open(t, path, Options{FS: f})
		noError(t, change(d))
		d.background.wait()
		appendBatch(t, logOf(t, d, "t-0"), 1, 70, 1)
		crash(t, d)
		for range 16 {
			image := t.TempDir()
			noError(t, f.CrashImage(path, image, rnd))
			if all := logOf(t, open(t, image, Options{FS: vfs.Unsynced}), "t-0").Damage(); len(all) > 0 {
				t.Errorf("%s: %v", name, &all[0])
				break
			}
		}
	}
}

// failingCreateFS calls remove in the next Create, which then fails.
type failingCreateFS struct {
	vfs.FS
	remove func()
}

func (f *failingCreateFS) Create(name string) (vfs.File, error) {
	if remove := f.remove; remove != nil {
		f.remove = nil
		remove()
		return nil, &os.PathError{Op: "open", Path: name, Err: syscall.EMFILE}
	}
	return f.FS.Create(name)
}

// TestCheckpointFailsDuringRemoval checks that a failed checkpoint does not ask the next one to
// save a log that was removed in the meantime.
func TestCheckpointFailsDuringRemoval(t *testing.T) {
	f := &failingCreateFS{FS: vfs.Unsynced}
	d := open(t, t.TempDir(), Options{FS: f})
	logOf(t, d, "t-0").SetHint("hw", 1)
	f.remove = func() { delete(d.logs, "t-0") }
	if err := d.Checkpoint(); !errors.Is(err, syscall.EMFILE) {
		t.Fatal(err)
	}
	noError(t, d.Checkpoint())
}

// TestCutTailOfTornEntry loses a page and the end of the same entry, as one power failure can. The
// batches between them are set aside.
func TestCutTailOfTornEntry(t *testing.T) {
	path := t.TempDir()
	d := open(t, path, Options{FS: vfs.Unsynced})
	l := logOf(t, d, "t-0")
	want := slices.Concat(testBatch(1, 1, 1000, 1), testBatch(2, 1, 1000, 1))
	recs := slices.Concat(testBatch(0, 1, 5000, 1), want, testBatch(3, 1, 1000, 1))
	noError(t, l.Append(recs, setOf(recs)))
	crash(t, d)
	editFile(t, tailFile(t, l), func(b []byte) []byte { clear(b[:4096]); return b[:len(b)-500] })
	logOf(t, open(t, path, Options{FS: vfs.Unsynced}), "t-0")
	var got []byte
	for _, name := range glob(t, path+"/t-0/"+cutTailPrefix+"*/*") {
		got, _ = os.ReadFile(name) // an error shows in the comparison
	}
	if !slices.Equal(got, want) {
		t.Errorf("%d bytes were kept, want %d", len(got), len(want))
	}
}
