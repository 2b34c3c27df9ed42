package wal

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"testing"

	"weir/internal/testkit/testseed"
	"weir/protocol/record"
)

// allowance is a record.Allowance of so many bytes.
type allowance int

func (a *allowance) Take(n int) bool { *a -= allowance(n); return *a >= 0 }
func (a *allowance) Reset()          {}

// planAll plans a read of the whole log without memory.
func planAll(t *testing.T, l *Log) *record.Data {
	t.Helper()
	d := new(record.Data)
	if _, err := l.Plan(d, l.Start(), l.End(), 1<<30, true, false, new(allowance)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(d.Release)
	return d
}

// comparePlans checks that random plans have the bytes of the same reads, however they are consumed.
func comparePlans(t *testing.T, l *Log) {
	rng := rand.New(rand.NewPCG(testseed.Get(t), 1))
	for range 150 {
		from, size, records := rng.Int64N(l.End()), 1<<rng.IntN(21), rng.IntN(2) == 0
		limit := from + rng.Int64N(l.End())
		var plain, planned record.Data
		memory := rng.IntN(2) * rng.IntN(50_000)
		left := allowance(memory)
		_, err := l.Plan(&planned, from, limit, size, true, records, &left)
		_, plainErr := l.Plan(&plain, from, limit, 1<<30, true, records, nil)
		if err := errors.Join(err, plainErr); err != nil {
			t.Fatal(err)
		}
		want := collect(t, &plain)
		if rest := want[planned.Size:]; memory == 0 && len(rest) > 0 && planned.Size+record.Batch(rest).Size() <= size {
			t.Fatalf("planned %d of %d bytes, although the next batch fits", planned.Size, size)
		}
		if planned.InMemory() > memory || memory == 0 && len(planned.Pieces) > len(l.view.Load().segs) {
			t.Fatalf("%d pieces have %d bytes in memory, of %d allowed", len(planned.Pieces), planned.InMemory(), memory)
		}
		if got, err := ReadData(&planned, new([]byte)); err != nil || !bytes.Equal(got, want[:planned.Size]) {
			t.Fatalf("%d bytes from offset %d differ: %v", size, from, err)
		}
		for _, p := range planned.Pieces {
			for at := rng.IntN(p.N); p.Source != nil && at < p.N; {
				b := make([]byte, 1+rng.IntN(1<<rng.IntN(17)))
				n, err := p.Source.Fill(b, int64(at))
				if err != nil || n == 0 || !bytes.Equal(b[:n], want[at:at+n]) {
					t.Fatalf("%d bytes at %d of a piece differ: %v", n, at, err)
				}
				at += n
			}
			want = want[p.N:]
		}
		plain.Release()
		planned.Release()
	}
}

func TestPlanHasTheBytesOfRead(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.Get(t), 2))
	l := logOf(t, open(t, t.TempDir(), Options{}), "t-0")
	l.SetPolicy(Policy{SegmentBytes: 400 << 10})
	for n := range 1200 {
		var entry []byte
		for i := range 1 + rng.Int64N(3) {
			entry = append(entry, testBatch(l.End()+2*i, 2, rng.IntN(1<<rng.IntN(16-4*min(n/300, 1))), 1)...)
		}
		if err := l.Append(entry, setOf(entry)); err != nil {
			t.Fatal(err)
		}
	}
	comparePlans(t, l)
	emptiedLogs(t, comparePlans)
}

func TestPlanAcrossChanges(t *testing.T) {
	for name, c := range map[string]struct {
		change func(t *testing.T, l *Log) error
		want   error
	}{
		"retention": {change: func(_ *testing.T, l *Log) error {
			_, err := l.Retain(Retention{Ms: -1, Upto: l.End()})
			return err
		}},
		"compaction": {change: func(t *testing.T, l *Log) error {
			clean(t, l, Cleaning{CleanBounds: CleanBounds{Upto: l.End()}})
			return nil
		}},
		"removal": {change: func(_ *testing.T, l *Log) error { return l.dir.Remove(l.name) }},
		"truncation": {want: errGone, change: func(t *testing.T, l *Log) error {
			l.retire() // as after a removal that has failed
			size := len(read(t, l, l.End()-1, l.End(), 1, true))
			err := l.TruncateTo(l.End() - 1)
			appendBatch(t, l, 1, size, 1)
			return err
		}},
		"damage": {want: ErrCorrupt, change: func(_ *testing.T, l *Log) error {
			f, err := os.OpenFile(l.view.Load().segs[0].path(), os.O_WRONLY, 0)
			if err != nil {
				return err
			}
			_, err = f.WriteAt(make([]byte, 2000), 2000)
			return errors.Join(err, f.Close())
		}},
	} {
		t.Run(name, func(t *testing.T) {
			l := logOf(t, open(t, t.TempDir(), Options{}), "t-0")
			l.SetPolicy(Policy{SegmentBytes: 10_000})
			for range 35 {
				b := record.Builder{BaseOffset: l.End()}
				b.Add(1, []byte("key"), make([]byte, 900))
				recs := b.Bytes()
				if err := l.Append(recs, setOf(recs)); err != nil {
					t.Fatal(err)
				}
			}
			want, d := readAllOf(t, l, 1<<20), planAll(t, l)
			for _, s := range l.view.Load().segs {
				f, err := s.acquire()
				if err != nil {
					t.Fatal(err)
				}
				s.closeFD(false)
				if f.release(); f.refs.Load() > 0 && s == l.tail() { // others may be being sealed
					t.Error("the plan keeps a file open")
				}
			}
			if err := c.change(t, l); err != nil {
				t.Fatal(err)
			}
			got, err := ReadData(d, new([]byte))
			if !errors.Is(err, c.want) || err == nil && !bytes.Equal(got, want) {
				t.Errorf("read %d of %d bytes with error %v, want %v", len(got), len(want), err, c.want)
			}
			if d.Release(); l.dir.retired.len() > 0 || l.dir.offlineForGood() != nil {
				t.Errorf("%d removed files are open; offline: %v", l.dir.retired.len(), l.dir.offlineForGood())
			}
			if errors.Is(err, ErrCorrupt) && planAll(t, l).Size > 3000 {
				t.Error("the next plan does not end before the damage")
			}
		})
	}
}

// No CRC covers the base offset, so it must be checked even if the plan has not read it.
func TestPlanFromIndexDetectsWrongOffset(t *testing.T) {
	l := logOf(t, open(t, t.TempDir(), Options{}), "t-0")
	for range 200 {
		appendBatch(t, l, 1, 998, 1)
	}
	f, err := os.OpenFile(tailFile(t, l), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteAt([]byte{1}, 110*1000+2+6)
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadData(planAll(t, l), new([]byte)); !errors.Is(err, ErrCorrupt) {
		t.Errorf("got error %v", err)
	}
	if got, err := ReadData(planAll(t, l), new([]byte)); err != nil || len(got) != 110*998 {
		t.Errorf("the next read has %d bytes and error %v", len(got), err)
	}
}
