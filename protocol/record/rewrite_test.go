package record

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"testing"

	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testheap"
)

// Only what the caller changes is different in a rewritten batch, with every codec.
func TestAppendRewritten(t *testing.T) {
	for codec := Uncompressed; codec <= Zstd; codec++ {
		build := Builder{
			BaseOffset: 40, LeaderEpoch: 3, Codec: codec, Transactional: true,
			HasProducer: true, ProducerID: 7, ProducerEpoch: 1, BaseSequence: 9,
		}
		build.Add(1000, []byte("k"), []byte("secret"), Header{Key: "h", Value: []byte("v")})
		build.Add(900, nil, nil)
		b := build.Bytes()
		change := func(r *Record) (bool, error) {
			if r.Value == nil {
				return false, nil
			}
			r.Value = []byte("a longer text")
			r.AddHeader("why", nil)
			return true, nil
		}
		out, err := AppendRewritten([]byte("before"), b, 1<<20, change)
		if err != nil {
			t.Fatal(err)
		}
		got, rest, err := Next(out[len("before"):])
		if err != nil || len(rest) > 0 || !got.CheckCRC() || got.Codec() != codec {
			t.Fatalf("%s: %v, %d bytes left", codec, err, len(rest))
		}
		if !bytes.Equal(got[posAttributes:HeaderSize], b[posAttributes:HeaderSize]) ||
			!bytes.Equal(got[:posLength], b[:posLength]) {
			t.Errorf("%s: the header has changed", codec)
		}
		var want Builder
		want.Add(1000, []byte("k"), []byte("a longer text"), Header{Key: "h", Value: []byte("v")}, Header{Key: "why"})
		want.Add(900, nil, nil)
		body, err := codec.Decompress(nil, got.Body(), 1<<20)
		if err != nil || !bytes.Equal(body, want.body) {
			t.Errorf("%s: %q, %v", codec, body, err)
		}

		same, err := AppendRewritten(nil, b, 1<<20, func(*Record) (bool, error) { return false, nil })
		if err != nil || !bytes.Equal(same, b) {
			t.Errorf("%s: an unchanged batch has other bytes: %v", codec, err)
		}
		failure := errors.New("no")
		out, err = AppendRewritten([]byte("x"), b, 1<<20, func(*Record) (bool, error) { return false, failure })
		if err != failure || string(out) != "x" {
			t.Errorf("%s: %q, %v", codec, out, err)
		}
	}
}

// Encrypted values repeat their wrapped key. The level of a rewrite must remove it as the default does.
func TestRewrittenCiphertextIsNotEnlarged(t *testing.T) {
	random := rand.NewChaCha8([32]byte{}) // ciphertext is as incompressible with any seed
	wrappedKey := make([]byte, 30)
	_, _ = random.Read(wrappedKey)
	for _, codec := range []Codec{Gzip, Zstd} {
		for _, size := range []int{30, 300, 1000} {
			build := Builder{Codec: codec}
			for range 200_000 / size {
				value := append(slices.Clone(wrappedKey), make([]byte, size)...)
				_, _ = random.Read(value[len(wrappedKey):])
				build.Add(1, nil, value)
			}
			b := build.Bytes()
			out, err := AppendRewritten(nil, b, 1<<20, func(*Record) (bool, error) { return true, nil })
			if err != nil || len(out) > len(b)*101/100 {
				t.Errorf("%s, values of %d bytes: %d bytes become %d, %v", codec, size, len(b), len(out), err)
			}
		}
	}
}

// Large batches are unpacked and changed in the same memory, one after the other. Otherwise a few
// consumers of records that compress well would end a proxy.
func TestLargeBatchesShareMemory(t *testing.T) {
	if testenv.RaceEnabled {
		t.Skip("with the race detector, pools drop some of what they get")
	}
	testheap.Pin(t)
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // it could free the memory in between
	b := Builder{Codec: Zstd}
	for range 16 {
		b.Add(1, nil, bytes.Repeat([]byte("x"), 1<<20))
	}
	batch := Batch(b.Bytes())
	rewrite := func() {
		if _, err := AppendRewritten(nil, batch, 1<<30, func(r *Record) (bool, error) {
			r.Key = []byte("key")
			return true, nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	rewrite()
	grown := testheap.Allocated(func() {
		for range 8 {
			rewrite()
		}
	}).Bytes
	if grown > 48<<20 {
		t.Errorf("8 batches of 16 MB allocate %d MB", grown>>20)
	}
}
