package mask

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"testing"
)

// A reused hasher returns the hashes of a new HMAC, for all lengths of texts and secrets.
func TestHasherSum(t *testing.T) {
	data := make([]byte, 200)
	for i := range data {
		data[i] = byte(i * 7)
	}
	for _, size := range []int{0, 16, 63, 64, 65, 200} {
		m := newHasher(data[:size])
		for n := range data {
			want := hmac.New(sha256.New, data[:size])
			want.Write(data[n:])
			if got := m.sum(data[n:]); !bytes.Equal(got, want.Sum(nil)) {
				t.Fatalf("%d bytes with a secret of %d bytes: %x, want %x", len(data)-n, size, got, want.Sum(nil))
			}
		}
	}
}

func TestHasherDoesNotAllocate(t *testing.T) {
	h := newHasher([]byte(testSecret))
	text := []byte("ann@example.com")
	if n := testing.AllocsPerRun(100, func() { h.sum(text) }); n > 0 {
		t.Errorf("%v allocations for a hash", n)
	}
}
