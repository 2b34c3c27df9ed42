package object

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"weir/broker/internal/replication/partition"
	"weir/internal/testkit/testseed"
	"weir/protocol"
	"weir/protocol/record"
)

// batches returns n batches of three records each, with the timestamps 1000, 1001 and so on.
func batches(n int, first int64, size int) []byte {
	var out []byte
	for i := range n {
		b := record.Builder{BaseOffset: first + int64(3*i), LeaderEpoch: int32(i / 100)}
		for j := range 3 {
			b.Add(1000+int64(3*i+j), nil, make([]byte, size))
		}
		out = b.AppendTo(out)
	}
	return out
}

func build(t testing.TB, recs []byte) (contents []byte, x *Index) {
	t.Helper()
	var b Builder
	if err := b.AddBatches(recs); err != nil {
		t.Fatal(err)
	}
	x = b.Index()
	x.Aborted = []record.AbortedTxn{{ProducerID: 7, FirstOffset: 3, LastOffset: 9}}
	x.Epochs = []partition.EpochStart{{Epoch: 0, Start: 0}, {Epoch: 2, Start: 5}}
	x.State = []byte("state")
	return x.AppendTo(slices.Clone(recs)), x
}

func TestIndexReadsBack(t *testing.T) {
	recs := batches(1000, 0, 200)
	contents, x := build(t, recs)
	n, err := IndexSize(contents)
	if err != nil {
		t.Fatal(err)
	}
	y, err := ParseIndex(contents[int64(len(contents))-n:], int64(len(contents)))
	if err != nil {
		t.Fatal(err)
	}
	if fmt.Sprint(*x) != fmt.Sprint(*y) {
		t.Errorf("wrote %v\nread  %v", x, y)
	}
	if len(x.Points) < 5 || x.NewestMs != 3999 || x.End != 3000 {
		t.Errorf("%d blocks, newest %d, end %d", len(x.Points), x.NewestMs, x.End)
	}
	for _, offset := range []int64{0, 1, 1500, 2999} {
		i := x.BlockOf(offset)
		if p := x.Points[i]; p.Offset > offset || i+1 < len(x.Points) && x.Points[i+1].Offset <= offset {
			t.Errorf("offset %d: block %d begins at %d", offset, i, p.Offset)
		}
		if j := x.BlockAtTime(1000 + offset); j != i {
			t.Errorf("timestamp %d: block %d instead of %d", 1000+offset, j, i)
		}
	}
	for chunk, at := int64(100<<10), 0; at < len(x.Points); {
		first, end := x.Chunk(at, chunk)
		if first != at || end <= first {
			t.Fatalf("block %d: chunk %d to %d", at, first, end)
		}
		if err := x.CheckBlocks(first, end, recs[x.Points[first].Position:x.BlockEnd(end-1)]); err != nil {
			t.Error(err)
		}
		at = end
	}
}

// No damaged byte becomes a damaged record.
func TestDamageIsFound(t *testing.T) {
	recs := batches(300, 0, 200)
	contents, x := build(t, recs)
	random := rand.New(rand.NewPCG(testseed.Get(t), 2))
	for range 2000 {
		at := random.IntN(len(contents))
		bit := byte(1) << random.IntN(8)
		contents[at] ^= bit
		_, err := ParseIndex(contents[x.Size:], int64(len(contents)))
		if at < len(recs) {
			err = x.CheckBlocks(0, len(x.Points), contents[:x.Size])
		}
		if !errors.Is(err, protocol.ErrMalformed) {
			t.Errorf("bit %d of byte %d of %d: error %v", bit, at, len(contents), err)
		}
		contents[at] ^= bit
	}
	recs[100] ^= 1
	if err := new(Builder).AddBatches(recs); !errors.Is(err, protocol.ErrMalformed) {
		t.Errorf("a damaged log was copied: %v", err)
	}
}

func FuzzParseIndex(f *testing.F) {
	contents, x := build(f, batches(50, 0, 2000))
	f.Add(contents[x.Size:], int64(len(contents)))
	f.Fuzz(func(t *testing.T, b []byte, size int64) {
		if n := len(b); n > headSize+FooterSize { // let the fuzzer past the checksum
			repaired := slices.Clone(b)
			fixSums(repaired)
			b = repaired
		}
		x, err := ParseIndex(b, size)
		if err != nil {
			if !errors.Is(err, protocol.ErrMalformed) {
				t.Errorf("error %v", err)
			}
			return
		}
		for i := range x.Points {
			x.Chunk(i, 100)
			x.BlockEnd(i)
		}
		x.BlockOf(x.End)
		x.BlockAtTime(5)
	})
}

func TestNames(t *testing.T) {
	n := Name{Start: 5, End: 1 << 40, Epoch: 3, Leader: 4, NewestMs: 1700000000000}
	if got, ok := ParseName(n.String()); !ok || got != n {
		t.Errorf("%s is %v, %v", n, got, ok)
	}
	for _, wrong := range []string{
		"", "x", "5-6-1-1-1", "00000000000000000005-5-1-1-1", "00000000000000000005-6-1-1",
		"00000000000000000005-6-1-1-01", "00000000000000000005-99999999999999999999-1-1-1",
		"00000000000000000005-6-4294967296-1-1", CutName(5),
	} {
		if got, ok := ParseName(wrong); ok {
			t.Errorf("%q is %v", wrong, got)
		}
	}
	if cut, ok := ParseCut(CutName(77)); !ok || cut != 77 || CutName(1) < n.String() {
		t.Errorf("a cut is %d, %v", cut, ok)
	}
}

func TestTopics(t *testing.T) {
	topic := Topic{Name: "orders", Partitions: 3, Replicas: 1, Settings: map[string]string{"b": "1", "a": "2"}}
	b := topic.Encode()
	name := TopicName(5, b)
	got, err := ParseTopic(name, b)
	if err != nil || fmt.Sprint(got) != fmt.Sprint(topic) {
		t.Errorf("%v, %v", got, err)
	}
	b[3] ^= 1
	if _, err := ParseTopic(name, b); !errors.Is(err, protocol.ErrMalformed) {
		t.Errorf("damaged settings: %v", err)
	}
}
