package segments

import (
	"bytes"
	"fmt"
	"math/rand"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"weir/broker/internal/replication/remotelog"
	"weir/internal/testkit/testseed"
	"weir/protocol/record"
	"weir/wal"
	"weir/wal/vfs"
)

// kafkaLog writes the folder of a partition as Kafka does, with random contents.
type kafkaLog struct {
	t      *testing.T
	random *rand.Rand
	dir    string

	file, index []byte // of the current segment
	base        int64
	indexed     int // the size of the segment at its last entry in the index
	next        int64
	all         []kept
	ends        []int64 // the ends of all batches
	epoch       int32
	epochs      string
}

func newKafkaLog(t *testing.T, random *rand.Rand) *kafkaLog {
	x := &kafkaLog{t: t, random: random, dir: t.TempDir(), next: int64(random.Intn(2) * 1000)}
	x.base = x.next
	x.addEpoch()
	return x
}

func (x *kafkaLog) write(name string, data []byte) {
	x.t.Helper()
	if err := os.WriteFile(filepath.Join(x.dir, name), data, 0o644); err != nil {
		x.t.Fatal(err)
	}
}

func (x *kafkaLog) addEpoch() {
	x.epoch += 1 + int32(x.random.Intn(3))
	x.epochs += fmt.Sprintf("%d %d\n", x.epoch, x.next)
}

// addBatch appends a batch with random records, and perhaps a gap before it.
func (x *kafkaLog) addBatch() {
	if x.random.Intn(4) == 0 {
		x.next += int64(x.random.Intn(20))
	}
	b := record.Builder{BaseOffset: x.next, LeaderEpoch: x.epoch, Codec: record.Codec(x.random.Intn(5))}
	value := make([]byte, x.random.Intn(2)*x.random.Intn(3000)+1)
	for range 1 + x.random.Intn(20) {
		x.random.Read(value)
		ms := int64(x.random.Intn(1000))
		x.all = append(x.all, kept{x.next, ms, x.epoch, "null", text(value), false})
		b.Add(ms, nil, value)
		x.next++
	}
	if len(x.file)-x.indexed > 4096 {
		at := x.next - 1 - x.base
		x.index = append(x.index, byte(at>>24), byte(at>>16), byte(at>>8), byte(at))
		n := len(x.file)
		x.index = append(x.index, byte(n>>24), byte(n>>16), byte(n>>8), byte(n))
		x.indexed = n
	}
	x.file = b.AppendTo(x.file)
	x.ends = append(x.ends, x.next)
}

// finishSegment writes the files of the current segment. Some have no index, or a damaged one.
func (x *kafkaLog) finishSegment() {
	x.write(fileName(x.base, logSuffix), x.file)
	switch x.random.Intn(5) {
	case 0:
	case 1:
		x.random.Read(x.index)
		x.write(fileName(x.base, indexSuffix), x.index)
	case 2:
		x.write(fileName(x.base, indexSuffix), append(x.index, make([]byte, 4000)...))
	default:
		x.write(fileName(x.base, indexSuffix), x.index)
	}
	x.base = x.next
	x.file = nil
	x.index = nil
	x.indexed = 0
}

func (x *kafkaLog) open(clean bool) *Part {
	x.t.Helper()
	x.write(epochsFile, fmt.Appendf(nil, "0\n%d\n%s", countLines(x.epochs), x.epochs))
	p, err := Open(vfs.OS, x.dir, Options{Flushed: x.next, Clean: clean})
	if err != nil {
		x.t.Fatal(err)
	}
	return p
}

func countLines(s string) (n int) {
	for _, c := range s {
		if c == '\n' {
			n++
		}
	}
	return n
}

// A Part returns the same as a plain list of all records, for random ranges.
func TestRandomRanges(t *testing.T) {
	for seed := range testseed.Range(t, 30) {
		random := rand.New(rand.NewSource(int64(seed)))
		x := newKafkaLog(t, random)
		for range 1 + random.Intn(4) {
			for range random.Intn(60) {
				x.addBatch()
			}
			if random.Intn(2) == 0 {
				x.addEpoch()
			}
			x.finishSegment()
		}
		p := x.open(seed%2 == 0)
		if p.End() != x.next {
			t.Fatalf("seed %d: the end is %d, want %d", seed, p.End(), x.next)
		}
		for range 60 {
			x.checkRange(p, seed)
			x.checkTime(p, seed)
		}
	}
}

// checkRange reads a random range.
func (x *kafkaLog) checkRange(p *Part, seed uint64) {
	x.t.Helper()
	from := p.Start() + x.random.Int63n(p.End()-p.Start()+1)
	limit := p.End()
	if len(x.ends) > 0 && x.random.Intn(2) == 0 {
		limit = x.ends[x.random.Intn(len(x.ends))]
	}
	q := remotelog.Range{From: from, Limit: limit, MaxBytes: 1 << x.random.Intn(20), AtLeastOne: x.random.Intn(3) > 0}
	var r remotelog.Batches
	if err := p.Read(x.t.Context(), &q, &r); err != nil {
		x.t.Fatalf("seed %d, %+v: %v", seed, q, err)
	}
	defer r.Records.Release()
	var memory []byte
	run, err := wal.ReadData(&r.Records, &memory)
	if err != nil {
		x.t.Fatal(err)
	}
	var got []kept
	first := 0
	for size := len(run); len(run) > 0; {
		var b record.Batch
		if b, run, err = record.Next(run); err != nil {
			x.t.Fatalf("seed %d, %+v: %v", seed, q, err)
		}
		if first == 0 {
			first = len(b)
		}
		if size > q.MaxBytes && (size > first || !q.AtLeastOne) {
			x.t.Fatalf("seed %d, %+v: got %d bytes", seed, q, size)
		}
		err = record.Records(b, func(r *record.Record) bool {
			if r.Offset >= from {
				got = append(got, kept{r.Offset, r.Timestamp, b.LeaderEpoch(), text(r.Key), text(r.Value), false})
			}
			return true
		})
		if err != nil {
			x.t.Fatal(err)
		}
	}
	want := slices.DeleteFunc(slices.Clone(x.all), func(r kept) bool { return r.offset < from || r.offset >= limit })
	if len(got) == 0 && len(want) > 0 && q.AtLeastOne || len(got) > len(want) || !slices.Equal(got, want[:len(got)]) {
		x.t.Fatalf("seed %d, %+v: got %d records, want the first of %d", seed, q, len(got), len(want))
	}
}

// checkTime searches a random timestamp, and the largest.
func (x *kafkaLog) checkTime(p *Part, seed uint64) {
	x.t.Helper()
	ms := int64(x.random.Intn(1100))
	from := p.Start() + x.random.Int63n(p.End()-p.Start()+1)
	want := slices.IndexFunc(x.all, func(r kept) bool { return r.offset >= from && r.timestamp >= ms })
	found, err := p.FindTime(x.t.Context(), ms, from)
	if err != nil || want < 0 != (found.Offset < 0) ||
		want >= 0 && (found.Offset != x.all[want].offset || found.TimestampMs != x.all[want].timestamp) {
		x.t.Fatalf("seed %d: time %d from %d on: %+v (%v), want record %d", seed, ms, from, found, err, want)
	}
	if x.random.Intn(20) == 0 {
		if err := p.DeleteTo(min(p.Start()+int64(x.random.Intn(20)), p.End())); err != nil {
			x.t.Fatal(err)
		}
	}
	newest := kept{offset: -1, timestamp: -1}
	for _, r := range x.all {
		if r.offset >= p.Start() && r.timestamp > newest.timestamp {
			newest = r
		}
	}
	if found, err = p.FindMaxTime(x.t.Context()); err != nil || found.Offset != newest.offset {
		x.t.Fatalf("seed %d: the largest timestamp is at %+v (%v), want %+v", seed, found, err, newest)
	}
}

// After a kill, the log ends before the first batch that is cut or damaged.
func TestDamagedEnd(t *testing.T) {
	for seed := range testseed.Range(t, 40, 2299351515) {
		random := rand.New(rand.NewSource(int64(seed)))
		x := newKafkaLog(t, random)
		for range random.Intn(3) {
			x.addBatch()
		}
		x.finishSegment()
		var starts []int // the position of each batch in the last file but one
		var ends []int64
		for range 1 + random.Intn(20) {
			ends = append(ends, x.next)
			starts = append(starts, len(x.file))
			x.addBatch()
		}
		damaged := random.Intn(len(starts))
		from, to := starts[damaged], len(x.file)
		if damaged+1 < len(starts) {
			to = starts[damaged+1]
		}
		switch random.Intn(3) {
		case 0: // cut
			x.file = x.file[:from+random.Intn(to-from)]
		case 1: // blocks that were not written
			// Clearing only the zeros at the end of a batch would not damage it.
			clear(x.file[from+random.Intn(len(bytes.TrimRight(x.file[from:to], "\x00"))):])
		case 2:
			x.file[from+record.HeaderSize+random.Intn(to-from-record.HeaderSize)] ^= 1
		}
		flushed := x.base
		x.finishSegment()
		x.addBatch() // it comes after the damage
		x.finishSegment()
		p, err := Open(vfs.OS, x.dir, Options{Flushed: flushed})
		if err != nil {
			t.Fatal(err)
		}
		want := max(ends[damaged], p.Start())
		records := slices.DeleteFunc(slices.Clone(x.all), func(r kept) bool { return r.offset >= want })
		if p.End() != want {
			t.Fatalf("seed %d: the end is %d, want %d", seed, p.End(), want)
		}
		compare(t, consume(t, p, 5000), records)
	}
}

// The end that was found after a kill can be given to Open. What comes after it does not count.
func TestKnownEnd(t *testing.T) {
	x := newKafkaLog(t, rand.New(rand.NewSource(int64(testseed.Get(t)))))
	for range 20 {
		x.addBatch()
	}
	end := x.next
	x.file = append(x.file, "cut"...)
	x.finishSegment()
	x.addBatch()
	x.finishSegment()
	x.write(epochsFile, []byte("0\n0\n"))
	p, err := Open(vfs.OS, x.dir, Options{Flushed: end, Clean: true})
	if err != nil || p.End() != end {
		t.Fatalf("the end is %d, want %d (%v)", p.End(), end, err)
	}
	compare(t, consume(t, p, 1<<20), slices.DeleteFunc(x.all, func(r kept) bool { return r.offset >= end }))
	var r remotelog.Batches
	if err := p.Read(t.Context(), &remotelog.Range{From: end, Limit: end + 9, MaxBytes: 1000, AtLeastOne: true}, &r); err != nil || r.Records.Size > 0 {
		t.Errorf("got %d bytes at the end (%v)", r.Records.Size, err)
	}
}

// A search by time sees nothing behind a known end: neither damage nor newer records.
func TestTimesStopAtKnownEnd(t *testing.T) {
	for _, cut := range []int{0, 5} {
		x := newKafkaLog(t, rand.New(rand.NewSource(int64(testseed.Get(t)))))
		x.addBatch()
		b := record.Builder{BaseOffset: x.next}
		b.Add(5000, nil, nil)
		x.file = b.AppendTo(x.file)
		x.file = x.file[:len(x.file)-cut]
		x.finishSegment()
		p, err := Open(vfs.OS, x.dir, Options{Flushed: x.next, Clean: true})
		if err != nil {
			t.Fatal(err)
		}
		if r, err := p.FindMaxTime(t.Context()); err != nil || r.Offset < 0 || r.Offset >= x.next {
			t.Errorf("cut %d: the largest timestamp is at offset %d, and the end at %d (%v)", cut, r.Offset, x.next, err)
		}
	}
}

// After a clean stop, the checkpoint is the end only if damage hides the end of the last segment.
func TestEndAfterCleanStop(t *testing.T) {
	for _, test := range []struct {
		tail            string
		checkpoint, end int64 // relative to the end of the valid batches
		dropped         int64
	}{
		{"", -1, 0, 0}, {"", 7, 0, 0}, {"cut", 7, 7, 0}, {"cut", -1, 0, 3}, {"\x00\x00\x00", 0, 0, 0},
	} {
		x := newKafkaLog(t, rand.New(rand.NewSource(int64(testseed.Get(t)))))
		x.addBatch()
		x.file = append(x.file, test.tail...)
		x.finishSegment()
		p, err := Open(vfs.OS, x.dir, Options{Flushed: -1, Clean: true, Checkpoint: x.next + test.checkpoint})
		if err != nil {
			t.Fatal(err)
		}
		if p.End()-x.next != test.end || p.Dropped() != test.dropped {
			t.Errorf("%+v: end %d, dropped %d", test, p.End()-x.next, p.Dropped())
		}
	}
}
