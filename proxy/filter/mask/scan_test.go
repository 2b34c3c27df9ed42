package mask

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"

	"weir/internal/testkit/testseed"
)

// findSpecial finds the same bytes as the table.
func TestFindSpecial(t *testing.T) {
	random := rand.New(rand.NewPCG(testseed.Get(t), 2))
	likely := []byte("\x00\x01\x1f !\"#[\\\\]\x7f\x80\x9f\xa0\xa2\xdc\xff")
	for range 200_000 {
		var b [8]byte
		want := 8
		for i := 7; i >= 0; i-- {
			b[i] = byte(random.Uint32())
			if random.IntN(2) == 0 {
				b[i] = likely[random.IntN(len(likely))]
			}
			if random.IntN(3) > 0 {
				b[i] = 'a'
			}
			if isSpecial[b[i]] {
				want = i
			}
		}
		if got := findSpecial(binary.LittleEndian.Uint64(b[:])); got != want {
			t.Fatalf("%q: %d, want %d", b, got, want)
		}
	}
}
