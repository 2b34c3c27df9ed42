package record

import (
	"bytes"
	"compress/flate"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"weir/internal/testkit/testseed"
)

// deflateTexts returns data for which encoders write all kinds of blocks, codes and matches.
func deflateTexts() [][]byte {
	g := rand.New(rand.NewPCG(36, 1))
	all := texts()
	// Letters with very different frequencies have codes of up to 15 bits.
	skewed := make([]byte, 300_000)
	for i := range skewed {
		skewed[i] = byte(min(g.ExpFloat64()*12, 255))
	}
	all = append(all, skewed)
	// Matches at all short distances, and at long ones.
	var matches []byte
	for range 3000 {
		if len(matches) > 0 && g.IntN(3) > 0 {
			distance := 1 + g.IntN(min(len(matches), 1<<g.IntN(16)))
			for range 3 + g.IntN(300) {
				matches = append(matches, matches[len(matches)-distance])
			}
			continue
		}
		for range 1 + g.IntN(20) {
			matches = append(matches, byte(g.Uint32()))
		}
	}
	return append(all, matches)
}

func deflate(t testing.TB, text []byte, level int) []byte {
	t.Helper()
	var b bytes.Buffer
	w, err := flate.NewWriter(&b, level)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Write(text); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// inflateSize decompresses data, and returns the number of bytes that it has read.
func inflateSize(src []byte, limit int) (text []byte, size int, err error) {
	text, rest, err := inflate(nil, src, limit)
	return text, len(src) - len(rest), err
}

func TestInflate(t *testing.T) {
	t.Parallel()
	for i, text := range deflateTexts() {
		for _, level := range []int{flate.HuffmanOnly, flate.NoCompression, 1, 2, 6, 9} {
			t.Run(fmt.Sprint(i, " level ", level), func(t *testing.T) {
				packed := deflate(t, text, level)
				for _, behind := range []string{"", "\xff", "more than eight bytes that follow the last block"} {
					got, size, err := inflateSize(append(packed[:len(packed):len(packed)], behind...), len(text))
					if err != nil || !bytes.Equal(got, text) || size != len(packed) {
						t.Fatalf("%d bytes behind: got %d bytes of %d, read %d of %d, %v", len(behind),
							len(got), len(text), size, len(packed), err)
					}
				}
				if _, _, err := inflateSize(packed[:len(packed)-1], len(text)); err == nil {
					t.Error("a truncated block is accepted")
				}
				_, _, err := inflateSize(packed, len(text)-1)
				if len(text) > 0 && !errors.Is(err, ErrTooLarge) {
					t.Errorf("one byte above the limit: %v", err)
				}
			})
		}
	}
}

// Java accepts reserved flags and names of any length, which gzip.Reader rejects.
func TestGzipHeadersOfJava(t *testing.T) {
	packed := Gzip.Compress(nil, []byte("text"), DefaultLevel)
	packed[3] = 0xe0 | gzipHasName
	name := append(bytes.Repeat([]byte("n"), 600), 0)
	got, err := Gzip.Decompress(nil, slices.Insert(packed, gzipFixedHeader, name...), 4)
	if err != nil || string(got) != "text" {
		t.Errorf("got %q, %v", got, err)
	}
}

// A block without distance codes must not use those of the block before it, which
// klauspost/compress does before v1.20.5. Go's standard decoder rejects such a stream.
func TestInflateWithoutDistanceCodes(t *testing.T) {
	src, err := hex.DecodeString("0ce001040000008020000000000000000000000000080000000000000000" +
		"0000000000000000000000f8ac06f00002000000401000000000000000000000000004" +
		"000000000000000000000000000000000000003c0b")
	if err != nil {
		t.Fatal(err)
	}
	if text, _, err := inflate(nil, src, 100); !errors.Is(err, errDeflate) {
		t.Errorf("got %q, %v", text, err)
	}
}

func FuzzInflate(f *testing.F) {
	for _, text := range deflateTexts() {
		text = text[:min(len(text), 3000)]
		for _, level := range []int{flate.HuffmanOnly, 0, 1, 9} {
			f.Add(deflate(f, text, level))
		}
	}
	f.Fuzz(checkInflate)
}

// TestDamagedBlocks changes bytes at random.
func TestDamagedBlocks(t *testing.T) {
	t.Parallel()
	g := rand.New(rand.NewPCG(testseed.Get(t), 2))
	for _, text := range deflateTexts() {
		for _, level := range []int{flate.HuffmanOnly, 0, 1, 9} {
			packed := deflate(t, text[:min(len(text), 3000)], level)
			for range 200 {
				damaged := bytes.Clone(packed)
				for range 1 + g.IntN(3) {
					damaged[g.IntN(min(len(damaged), 100))] = byte(g.Uint32())
				}
				checkInflate(t, damaged)
			}
		}
	}
}

// checkInflate compares the result with that of Go's library.
func checkInflate(t *testing.T, src []byte) {
	const limit = 1 << 20
	// From an io.ByteReader, the library reads no more than it needs.
	in := bytes.NewReader(src)
	want, wantErr := io.ReadAll(io.LimitReader(flate.NewReader(in), limit+1))
	got, size, err := inflateSize(src, limit)
	if len(want) > limit {
		if err != ErrTooLarge {
			t.Errorf("more than the limit: %v", err)
		}
		return
	}
	if (err == nil) != (wantErr == nil) {
		t.Fatalf("%x: got %v, want %v", src, err, wantErr)
	}
	if err == nil && (!bytes.Equal(got, want) || size != len(src)-in.Len()) {
		t.Errorf("%x: got %d bytes from %d, want %d from %d", src, len(got), size, len(want), len(src)-in.Len())
	}
}

func BenchmarkInflate(b *testing.B) {
	for i, text := range deflateTexts() {
		if len(text) < 100_000 {
			continue
		}
		packed := Gzip.Compress(nil, text, DefaultLevel)
		b.Run(fmt.Sprint(i), func(b *testing.B) {
			b.SetBytes(int64(len(text)))
			out := make([]byte, 0, len(text)+1000)
			for b.Loop() {
				if _, err := Gzip.Decompress(out, packed, len(text)); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
