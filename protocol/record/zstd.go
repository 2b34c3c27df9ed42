package record

import (
	"errors"
	"sync"

	"github.com/klauspost/compress/zstd"
)

const (
	// maxZstdWindow is the largest window of the zstd command line tool and of zstd-jni. It is
	// not allocated, because a whole batch is decoded into one buffer, which also serves as the
	// window.
	maxZstdWindow = 128 << 20
	// maxZstdBlock is the largest decompressed size of a block.
	maxZstdBlock = 128 << 10
	// zstdSlack is the additional room that the decoder needs to copy in larger steps.
	zstdSlack = 64
)

var errZstd = errors.New("corrupt frame")

// zstdReader is the decoder for the whole process. It decodes as many batches concurrently as there
// are processors; further ones wait. It never exceeds the capacity of its output buffer, so frames
// cannot make it allocate what their headers claim.
var zstdReader = sync.OnceValue(func() *zstd.Decoder {
	d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(0), zstd.WithDecodeAllCapLimit(true),
		zstd.WithDecoderMaxWindow(maxZstdWindow), zstd.WithDecoderLowmem(true))
	if err != nil {
		panic(err) // the options are constant, so this cannot fail
	}
	return d
})

// unzstd decodes into the capacity of dst. If that may have been too small, it retries with four
// times as much, because the decoder does not report this case separately. For a large batch it
// then takes the largest size, because further attempts would leave much garbage.
func unzstd(dst, src []byte, limit int) ([]byte, error) {
	start := len(dst)
	most, ok := zstdBound(src)
	if !ok {
		return dst, corruptError(Zstd, errZstd)
	}
	most = min(most, limit)
	room := min(most, max(cap(dst)-start-zstdSlack, 4*len(src), 4<<10))
	for {
		dst = growCapacity(dst, room+zstdSlack)
		out, err := zstdReader().DecodeAll(src, dst[:start:start+room+zstdSlack])
		switch {
		case err == nil && len(out)-start > limit:
			return dst[:start], ErrTooLarge
		case err == nil:
			return out, nil
		case room < most:
			if room = min(most, 4*room); room > 2*smallBody {
				room = most
			}
		case most == limit &&
			(errors.Is(err, zstd.ErrDecoderSizeExceeded) || len(out)-start > limit-maxZstdBlock):
			return dst[:start], ErrTooLarge
		default:
			return dst[:start], corruptError(Zstd, err)
		}
	}
}

// zstdBound returns the largest size to which the blocks of all frames can decode. ok is false if a
// block is truncated, or if a frame claims more content than its blocks can have.
func zstdBound(src []byte) (bound int, ok bool) {
	for len(src) > 0 {
		var h zstd.Header
		if err := h.Decode(src); err != nil {
			return 0, false
		}
		if h.Skippable {
			if n := h.HeaderSize + int(h.SkippableSize); n <= len(src) {
				src = src[n:]
				continue
			}
			return 0, false
		}
		most, rest := zstdBlocks(src[h.HeaderSize:])
		if rest == nil || h.HasFCS && h.FrameContentSize > uint64(most) ||
			h.HasCheckSum && len(rest) < 4 {
			return 0, false
		}
		if h.HasFCS {
			most = int(h.FrameContentSize)
		}
		bound += most
		if h.HasCheckSum {
			rest = rest[4:]
		}
		src = rest
	}
	return bound, true
}

// zstdBlocks returns the largest size to which the blocks of a frame can decode, and the data after
// the last block. rest is nil if a block is truncated.
func zstdBlocks(src []byte) (most int, rest []byte) {
	for len(src) >= 3 {
		h := int(src[0]) | int(src[1])<<8 | int(src[2])<<16
		size, stored := h>>3, h>>3
		switch h >> 1 & 3 {
		case 1: // a single byte that is repeated
			stored = 1
		case 2: // compressed
			size = maxZstdBlock
		}
		most += size
		if stored > len(src)-3 {
			return 0, nil
		}
		src = src[3+stored:]
		if h&1 != 0 {
			return most, src
		}
	}
	return 0, nil
}

// zstdWriters contains encoders by level. They are created when a level is first used.
var zstdWriters [zstd.SpeedBestCompression + 1]sync.Pool

func zstdTo(dst, src []byte, level int) []byte {
	speed := zstd.SpeedDefault
	if level != DefaultLevel {
		// An importer may select a version of the library that has higher levels.
		speed = min(zstd.EncoderLevelFromZstd(level), zstd.SpeedBestCompression)
	}
	pool := &zstdWriters[speed]
	e, _ := pool.Get().(*zstd.Encoder)
	if e == nil {
		var err error
		if e, err = zstd.NewWriter(nil, zstd.WithEncoderLevel(speed),
			zstd.WithEncoderConcurrency(1), zstd.WithZeroFrames(true)); err != nil {
			panic(err) // the options are constant
		}
	}
	dst = e.EncodeAll(src, dst)
	pool.Put(e)
	return dst
}
