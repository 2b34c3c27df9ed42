package share

import (
	"math/rand/v2"
	"testing"

	"weir/broker/share/inflight"
	"weir/protocol/record"
	"weir/testing/testseed"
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
