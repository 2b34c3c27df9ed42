package wal

import (
	"bytes"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"weir/internal/sys/syserr"
	"weir/internal/testkit/testenv"
	"weir/wal/vfs"
)

// cutOffsets returns the base offsets of the batches in the cut tails of t-0, in order.
func cutOffsets(t *testing.T, path string) (offsets []int64) {
	for _, name := range glob(t, path+"/t-0/"+cutTailPrefix+"*/*") {
		data, err := os.ReadFile(name)
		noError(t, err)
		for batches := NewBatches(bytes.NewReader(data), !strings.HasSuffix(name, ".log")); ; {
			_, b, err := batches.Next()
			if errors.Is(err, io.EOF) {
				break
			}
			noError(t, err)
			offsets = append(offsets, b.BaseOffset())
		}
	}
	slices.Sort(offsets)
	return offsets
}

// The process is killed before each operation in turn. The cuts are at the start, within an entry,
// between segments and in the last segment.
func TestSetAsideFrom(t *testing.T) {
	x := newSample(t, stopCleanly)
	stride := testenv.IfShort(11, 1)
	for i, offset := range []int64{0, 7, 30, 87} {
		for n, killed := 1+i%stride, true; killed; n += stride {
			path, f := copyTree(t, x.path), vfs.NewFault(vfs.Unsynced, "")
			d := open(t, path, Options{FS: f})
			l := logOf(t, d, "t-0")
			f.Crash(n, func(vfs.Op) bool { return true })
			err := l.SetAsideFrom(offset)
			killed = f.Fired()
			crash(t, d)
			l = logOf(t, open(t, path, Options{FS: vfs.Unsynced}), "t-0")
			have := append(x.consume(t, l, 1<<20), cutOffsets(t, path)...)
			if slices.Sort(have); killed {
				have = slices.Compact(have)
			} else if err != nil || l.End() != offset/3*3 {
				t.Fatalf("cut at %d: the log ends at %d: %v", offset, l.End(), err)
			}
			if len(have) != len(x.batches) || len(l.Damage()) > 0 {
				t.Fatalf("cut at %d, operation %d: batches %v, damage %v", offset, n, have, l.Damage())
			}
		}
	}
}

func TestSetAsideFromDamagedLog(t *testing.T) {
	x := newSample(t, stopCleanly)
	b := x.batches[22]
	editFile(t, x.path+b.file, func(data []byte) []byte { data[b.pos+70] ^= 1; return data })
	noError(t, os.Remove(x.path+x.files[1]))
	for _, offset := range []int64{40, 63, 69, 72} {
		path := copyTree(t, x.path)
		l := logOf(t, open(t, path, Options{FS: vfs.Unsynced}), "t-0")
		x.consume(t, l, 1<<20)
		noError(t, l.SetAsideFrom(offset))
		var kept []byte
		for _, name := range glob(t, path+"/t-0/"+cutTailPrefix+"*/*") {
			data, err := os.ReadFile(name)
			noError(t, err)
			kept = append(kept, data...)
		}
		for _, b := range x.intact(x.path) {
			if b.BaseOffset() >= l.End() && !bytes.Contains(kept, b.Batch) {
				t.Errorf("cut at %d: the batch at %d was deleted", offset, b.BaseOffset())
			}
		}
	}
}

func TestSetAsideFromOnFullDisk(t *testing.T) {
	x := newSample(t, stopCleanly)
	f := vfs.NewFault(vfs.Unsynced, "")
	f.SetSpace(&vfs.Space{Total: 1 << 30, Usable: 1000})
	discarding := logOf(t, open(t, copyTree(t, x.path), Options{FS: f, CutTailRetention: 1}), "t-0")
	noError(t, discarding.SetAsideFrom(3))

	d := open(t, x.path, Options{FS: f})
	l := logOf(t, d, "t-0")
	if err := l.SetAsideFrom(3); !syserr.IsNoSpace(err) || l.End() != x.end || d.Offline() != nil {
		t.Fatalf("got %v, log end %d, offline %v", err, l.End(), d.Offline())
	}
	f.SetSpace(&vfs.Space{Total: 1 << 30, Usable: 1 << 20}) // less than the reserve
	noError(t, l.SetAsideFrom(3))
	if got := cutOffsets(t, x.path); len(got) != len(x.batches)-1 {
		t.Errorf("kept %v", got)
	}
}

func TestDetachedCutTailExpires(t *testing.T) {
	x, now := newSample(t, stopCleanly), time.Now()
	o := Options{FS: vfs.Unsynced, Now: func() time.Time { return now }}
	d := open(t, x.path, o)
	noError(t, errors.Join(logOf(t, d, "t-0").SetAsideFrom(3), d.DetachCutTails("t-0"), d.Remove("t-0"), d.Close()))
	d = open(t, x.path, o)
	if names, err := d.Names(); len(names) > 0 || err != nil {
		t.Errorf("logs %v, %v", names, err)
	}
	for _, want := range []int{3, 0} {
		noError(t, d.Checkpoint())
		if files := glob(t, x.path+"/t-0.*-cut/*"); len(files) != want {
			t.Errorf("got %v, want %d files", files, want)
		}
		now = now.Add(defaultCutTailRetention)
	}
}
