package share

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"weir/broker/internal/request/share/inflight"
	"weir/internal/testkit/testseed"
	"weir/protocol/record"
)

// Whatever records a member acquires, and wherever the pieces of the log begin, the response has
// each of them once and in order.
func TestPick(t *testing.T) {
	seed := testseed.Get(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	for range 300 {
		var run []byte
		end := int64(rng.IntN(100))
		for range 1 + rng.IntN(8) {
			b := record.Builder{BaseOffset: end + int64(rng.IntN(2)), Codec: record.Codec(4 * rng.IntN(2) * rng.IntN(2))}
			value := make([]byte, rng.IntN(3000))
			for range 1 + rng.IntN(12) {
				b.Add(0, nil, value)
			}
			x := b.Bytes()
			run, end = append(run, x...), x.NextOffset()
		}
		d := record.Data{Size: len(run)}
		for at := 0; at < len(run); {
			n := 1 + rng.IntN(len(run)-at)
			d.Pieces = append(d.Pieces, record.Piece{Bytes: run[at : at+n], N: n})
			at += n
		}
		known := offsetsIn(t, &d)
		var b batches
		if err := b.readHeaders(&d, end, nil); err != nil {
			t.Fatal(err)
		}
		var got []inflight.AcquiredRange
		for at := known[0] + int64(rng.IntN(len(known))); at < end; at += int64(1 + rng.IntN(20)) {
			x := inflight.Range{First: at, Last: min(at+int64(rng.IntN(4)*rng.IntN(8)), end-1)}
			got, at = append(got, inflight.AcquiredRange{Range: x, Count: 1}), x.Last+1
		}
		if len(got) == 0 {
			continue
		}
		size := d.Size
		b.keepAcquired(&d, got)
		sent := map[int64]int{}
		last := int64(-1)
		for _, o := range offsetsIn(t, &d) {
			if sent[o]++; o <= last {
				t.Fatalf("record %d follows %d", o, last)
			}
			last = o
		}
		for _, o := range known {
			wanted := false
			for _, x := range got {
				wanted = wanted || x.First <= o && o <= x.Last
			}
			if wanted && sent[o] != 1 {
				t.Fatalf("record %d is there %d times; acquired %v of the batches %v", o, sent[o], got, b.ranges)
			}
		}
		if d.Size > size {
			t.Fatalf("%d bytes became %d", size, d.Size)
		}
	}
}

// byteSource is a record.Source that can only be read.
type byteSource struct {
	record.Source
	b []byte
}

func (s byteSource) Fill(b []byte, at int64) (int, error) {
	return copy(b[:(len(b)+1)/2], s.b[at:]), nil
}

func TestBatchesOfASource(t *testing.T) {
	var all [][]byte
	for i := range int64(3000) {
		b := record.Builder{BaseOffset: i}
		b.Add(1, nil, make([]byte, i%50+i%700/699*40_000))
		all = append(all, b.Bytes())
	}
	s := byteSource{b: bytes.Join(all, nil)}
	d := record.Data{Pieces: []record.Piece{{Source: s, N: len(s.b)}}, Size: len(s.b)}
	var b batches
	if err := b.readHeaders(&d, 3000, nil); err != nil || len(b.ranges) != len(all) {
		t.Fatalf("found %d batches: %v", len(b.ranges), err)
	}
	b.keepAcquired(&d, []inflight.AcquiredRange{{Range: inflight.Range{First: 100, Last: 1999}}})
	got := make([]byte, d.Size)
	if err := readAt(&d, got, 0); err != nil || !bytes.Equal(got, bytes.Join(all[100:2000], nil)) {
		t.Errorf("the acquired batches differ: %v", err)
	}
}
