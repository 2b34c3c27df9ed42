package record

import (
	"bytes"
	"errors"
	"testing"

	"weir/internal/sys/budget"
)

func TestDecompressWithinAPool(t *testing.T) {
	pool, plain := budget.NewPool("test", 400_000, "the test"), bytes.Repeat([]byte("records"), 100_000)
	for _, c := range []Codec{Gzip, Snappy, LZ4, Zstd} {
		src := c.Compress(nil, plain, DefaultLevel)
		got, buf, err := decompressWithin(pool, c, src, len(plain))
		if err != nil || !bytes.Equal(got, plain) || pool.Used() < len(plain) {
			t.Fatalf("%v: %d bytes, %d reserved: %v", c, len(got), pool.Used(), err)
		}
		buf.close()
		if _, _, err := decompressWithin(pool, c, src, len(plain)-1); !errors.Is(err, ErrTooLarge) || pool.Used() != 0 {
			t.Errorf("%v: beyond the limit: %v, and %d bytes stay reserved", c, err, pool.Used())
		}
	}
}
