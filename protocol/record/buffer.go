package record

import (
	"errors"
	"runtime"
	"sync"
	"weak"

	"weir/internal/sys/budget"
	"weir/internal/sys/buffer"
)

// While decompressed records are examined, they are held in memory as a whole. This memory is
// bounded for the process: bodies of up to smallBody bytes are limited to one for each processor
// (more would not be faster, as the work is only CPU), and larger ones to a single one. A
// process with a memory limit reserves them from its budget instead.
const smallBody = 4 << 20

// body is a buffer with decompressed records. It is nil for uncompressed batches.
type body struct {
	b         []byte
	rewritten []byte // the changed records, before they are compressed: see AppendRewritten
	gated     bool
	large     bool

	// Set by decompressWithin.
	pooled *buffer.Buffer
	lease  budget.Lease
}

var (
	smallBodies    = sync.Pool{New: func() any { return new(body) }}
	reservedBodies = sync.Pool{New: func() any { return new(body) }}

	gate      = make(chan struct{}, max(2, runtime.GOMAXPROCS(0)))
	largeGate = make(chan struct{}, 1)
	// largeBody is the last large buffer, until the next garbage collection. A sync.Pool would keep
	// several. Only the goroutine that has passed largeGate may use it.
	largeBody weak.Pointer[body]
)

// openBody returns the decompressed records of a batch, and the buffer to close. The error is
// ErrTooLarge or wraps ErrMalformed.
func openBody(b Batch, limit int) ([]byte, *body, error) {
	c := b.Codec()
	if c == Uncompressed {
		return b.Body(), nil, nil
	}
	buf := smallBodies.Get().(*body)
	return buf.decompress(c, b.Body(), limit)
}

// openBodyGated does the same as open for data from clients. It waits if too many batches are being
// decompressed.
func openBodyGated(b Batch, limit int) ([]byte, *body, error) {
	if b.Codec() == Uncompressed {
		return b.Body(), nil, nil
	}
	return decompressGated(b.Codec(), b.Body(), limit)
}

// Decompress decompresses data of a client, and waits if too much is being decompressed. The result
// is valid until release is called. The error is ErrTooLarge or wraps ErrMalformed.
func Decompress(c Codec, src []byte, limit int) (data []byte, release func(), err error) {
	data, buf, err := decompressGated(c, src, limit)
	return data, buf.close, err
}

func decompressGated(c Codec, src []byte, limit int) ([]byte, *body, error) {
	if b := budget.Process(); b.Limits.Memory > 0 {
		return decompressWithin(b.Work, c, src, limit)
	}
	gate <- struct{}{}
	buf := smallBodies.Get().(*body)
	buf.gated = true
	out, buf, err := buf.decompress(c, src, min(limit, smallBody))
	if err != ErrTooLarge || limit <= smallBody {
		return out, buf, err
	}
	largeGate <- struct{}{}
	if buf = largeBody.Value(); buf == nil {
		buf = &body{large: true}
		largeBody = weak.Make(buf)
	}
	buf.gated = true
	return buf.decompress(c, src, limit)
}

// decompressWithin reserves a buffer before it decompresses into it. The size is unknown, so it
// starts again with twice as much until the records fit.
func decompressWithin(pool *budget.Pool, c Codec, src []byte, limit int) ([]byte, *body, error) {
	const slack = 64 << 10 // decoders write a block before they check the limit
	for size := max(min(32*len(src), smallBody, pool.Size()/4), len(src)+len(src)/8, slack); ; size = nextSize(size) {
		size = min(size, limit)
		d := reservedBodies.Get().(*body)
		d.lease = pool.Hold(size + slack)
		d.pooled = buffer.Get(size + slack)
		d.b = d.pooled.B
		out, d, err := d.decompress(c, src, size)
		if !errors.Is(err, ErrTooLarge) || size == limit {
			return out, d, err
		}
	}
}

// mostDecompressed is what the memory limit lets a new batch decompress to: about the largest request.
func mostDecompressed() int { return budget.Process().Limits.Shared() / 100 * 27 }

// nextSize doubles a size, but first tries the one that fits all batches that this process accepts.
func nextSize(size int) int {
	if most := mostDecompressed(); size < most {
		return min(2*size, most)
	}
	return 2 * size
}

func (d *body) decompress(c Codec, src []byte, limit int) ([]byte, *body, error) {
	out, err := c.Decompress(d.b[:0], src, limit)
	d.b = out
	if err != nil {
		d.close()
		return nil, nil, err
	}
	return out, d, nil
}

// close releases the buffer. It drops a buffer that a large batch has made too big.
func (d *body) close() {
	if d == nil {
		return
	}
	gated := d.gated
	d.gated = false
	switch {
	case d.pooled != nil:
		d.pooled.Release()
		d.lease.Release()
		d.b, d.pooled = nil, nil
		if cap(d.rewritten) > smallBody/4 {
			d.rewritten = nil
		}
		reservedBodies.Put(d)
	case d.large:
		<-largeGate
	default:
		if cap(d.b) > 2*smallBody {
			d.b = nil
		}
		if cap(d.rewritten) > 2*smallBody {
			d.rewritten = nil
		}
		smallBodies.Put(d)
		if gated {
			<-gate
		}
	}
}
