package record

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"weir/protocol"
)

const (
	// maxReaderWindow is the largest window of a zstd frame that a Reader accepts, because it
	// allocates the window. Level 19 needs 8 MiB.
	maxReaderWindow = 32 << 20
	// maxReaderBlock is the largest snappy block that a Reader accepts.
	maxReaderBlock = 1 << 20
)

// Reader returns a reader for the decompressed form of src, for data that is too large for
// Decompress. It needs up to 32 MiB of memory, whatever the size of the data. Snappy works only in
// the format of the Java client, because other clients compress all records as a single block.
func (c Codec) Reader(src io.Reader) (io.ReadCloser, error) {
	switch c {
	case Uncompressed:
		return io.NopCloser(src), nil
	case Gzip:
		r, err := gzip.NewReader(src)
		if err != nil {
			return nil, corruptError(c, err)
		}
		return r, nil
	case Snappy:
		return newBlocks(src)
	case LZ4:
		return io.NopCloser(lz4.NewReader(src)), nil
	case Zstd:
		d, err := zstd.NewReader(src, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
			zstd.WithDecoderMaxWindow(maxReaderWindow))
		if err != nil {
			return nil, corruptError(c, err)
		}
		return d.IOReadCloser(), nil
	}
	return nil, fmt.Errorf("%w: compression codec %d", protocol.ErrMalformed, c)
}

// blocks reads the stream format of snappy-java.
type blocks struct {
	src         *bufio.Reader
	packed, out []byte
	rest        []byte // of out
}

func newBlocks(src io.Reader) (io.ReadCloser, error) {
	b := &blocks{src: bufio.NewReader(src)}
	if !b.skipHeader() {
		return nil, ErrTooLarge
	}
	return io.NopCloser(b), nil
}

// skipHeader skips the header of a stream, and reports whether there is one.
func (b *blocks) skipHeader() bool {
	head, _ := b.src.Peek(xerialHeader) // the next read finds the error
	if !beginsXerial(head) {
		return false
	}
	_, err := b.src.Discard(xerialHeader)
	return err == nil
}

// Read implements io.Reader.
func (b *blocks) Read(p []byte) (int, error) {
	for len(b.rest) == 0 {
		if b.skipHeader() {
			continue
		}
		var head [4]byte
		if _, err := io.ReadFull(b.src, head[:]); err != nil {
			return 0, err
		}
		n := int64(binary.BigEndian.Uint32(head[:]))
		if n > maxReaderBlock {
			return 0, ErrTooLarge
		}
		b.packed = slices.Grow(b.packed[:0], int(n))[:n]
		_, err := io.ReadFull(b.src, b.packed)
		if err == nil {
			b.out, err = unsnappyBlock(b.out[:0], b.packed, maxSnappyRatio*maxReaderBlock)
		}
		if err != nil {
			return 0, err
		}
		b.rest = b.out
	}
	n := copy(p, b.rest)
	b.rest = b.rest[n:]
	return n, nil
}
