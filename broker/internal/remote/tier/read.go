package tier

import (
	"context"
	"errors"
	"fmt"
	"time"

	"weir/broker/internal/remote/tier/object"
	"weir/broker/internal/replication/remotelog"
	"weir/broker/metrics"
	"weir/internal/sys/buffer"
	"weir/protocol"
	"weir/protocol/record"
)

// firstIndexRead is the size of the first read, at the end of an object. The index of most objects
// is smaller.
const firstIndexRead = 48 << 10

// chunk is a part of an object in memory: whole blocks, whose checksums are correct.
type chunk struct {
	data []byte
	next int // the block after it
}

// Read reads whole batches. It implements remotelog.Part.
func (p *part) Read(ctx context.Context, q *remotelog.Range, r *remotelog.Batches) error {
	p.meter[metrics.RemoteFetchRequests].Add(1)
	began, seen := time.Now(), p.view.Load()
	err := p.readBatches(ctx, q, r)
	_, isMissing := errors.AsType[*missingError](err)
	if isMissing || errors.Is(err, ErrNotFound) {
		isNew, interrupted := p.relist(ctx)
		switch {
		case interrupted != nil:
			err = interrupted // the list will tell the next request whether the object is missing
		case isNew, p.view.Load() != seen: // another request's list may have ended during the read
			err = p.readBatches(ctx, q, r) // the leader has deleted the object, or it was restored
		}
	}
	p.s.readTimes.Add(time.Since(began))
	// Records that are still on their way are no failure: a Fetch first asks without waiting.
	isLate := ctx.Err() != nil && errors.Is(err, ctx.Err())
	if err != nil && !isLate && !errors.Is(err, remotelog.ErrOffsetOutOfRange) {
		p.meter[metrics.RemoteFetchErrors].Add(1)
	}
	p.meter[metrics.RemoteFetchBytes].Add(int64(r.Records.Size))
	return err
}

func (p *part) readBatches(ctx context.Context, q *remotelog.Range, r *remotelog.Batches) error {
	view, err := p.await(ctx)
	if err != nil {
		return err
	}
	if q.From < view.start || q.From > view.end {
		return remotelog.ErrOffsetOutOfRange
	}
	// An object can end with offsets that have no records. An empty result would make the consumer
	// skip all objects up to the limit, so the read continues in the next one.
	for from := q.From; from < q.Limit; {
		at := object.Find(view.objects, from)
		if first, end, isMissing := view.gapAt(at); isMissing && from < end && from >= first {
			return p.missing(first, end)
		}
		if at == len(view.objects) {
			break
		}
		rest := *q
		rest.From = from
		if isDone, err := p.readObject(ctx, view, at, &rest, r); isDone || err != nil {
			return err
		}
		from = view.objects[at].End
	}
	return nil
}

// readObject reads batches of one object. isDone is false if it has none at or above q.From.
func (p *part) readObject(
	ctx context.Context, view *view, at int, q *remotelog.Range, r *remotelog.Batches,
) (isDone bool, err error) {
	o := view.objects[at]
	index, err := p.s.readIndex(ctx, p, o)
	if err != nil {
		return false, err
	}
	var out collector
	for block := index.BlockOf(q.From); block < len(index.Points) && !isDone; {
		chunk, err := p.s.readChunk(ctx, p, o, index, block, out.size == 0)
		if err != nil {
			return false, err
		}
		if isDone = chunk == nil || !out.addBatches(chunk.data, q); !isDone {
			block = chunk.next
		}
	}
	p.s.readAhead(p, view, at, index, out.last)
	out.moveTo(&r.Records)
	if q.Committed {
		r.Aborted = r.Aborted[:0]
		for _, txn := range index.Aborted {
			if txn.LastOffset >= q.From && txn.FirstOffset < out.last {
				r.Aborted = append(r.Aborted, txn)
			}
		}
	}
	return isDone || out.size > 0, nil
}

// collector collects the batches of a response.
type collector struct {
	parts [][]byte // slices of chunks
	size  int
	last  int64 // the offset after the last batch
}

// addBatches adds the batches of a chunk that belong to the response. It returns false if no more
// batches may follow.
func (c *collector) addBatches(data []byte, q *remotelog.Range) bool {
	begin, end := 0, 0
	more := true
	for at := 0; at < len(data); {
		b := record.Batch(data[at:])
		next := at + b.Size()
		if b.NextOffset() <= q.From {
			begin = next
			end = next
			at = next
			continue
		}
		first := c.size == 0 && end == begin
		if b.BaseOffset() >= q.Limit || c.size+next-begin > q.MaxBytes && !(first && q.AtLeastOne) {
			more = false
			break
		}
		c.last = b.NextOffset()
		end, at = next, next
	}
	if end > begin {
		c.parts = append(c.parts, data[begin:end])
		c.size += end - begin
	}
	return more && (c.size == 0 || c.size < q.MaxBytes)
}

// moveTo copies the batches into a buffer of their own, so that a slow client does not keep chunks
// in memory.
func (c *collector) moveTo(d *record.Data) {
	if c.size == 0 {
		return
	}
	b := buffer.Get(c.size)
	n := 0
	for _, data := range c.parts {
		n += copy(b.B[n:], data)
	}
	d.Pieces = append(d.Pieces[:0], record.Piece{Bytes: b.B[:n], N: n})
	d.Size = n
	d.Owner = b
}

// reads reads records and their indexes from the bucket, and keeps them in memory for a while.
type reads struct {
	cfg       *Config
	ctx       context.Context        // until Close
	spawn     func(load func()) bool // returns false after Close
	chunks    cache                  // of records
	indexes   cache
	readers   slots // for reads that run at the same time
	readTimes metrics.Histogram
	fetchRate rate
}

// readIndex returns the index of an object.
func (r *reads) readIndex(ctx context.Context, p *part, o object.Object) (*object.Index, error) {
	key := p.key(o)
	x, err := r.indexes.get(ctx, cacheKey{object: key}, firstIndexRead, r.spawn, func() (any, error) {
		return r.loadIndex(key, o)
	})
	if err != nil {
		return nil, err
	}
	return x.(*object.Index), nil
}

func (r *reads) loadIndex(key string, o object.Object) (*object.Index, error) {
	b, err := r.get(key, max(o.Size-firstIndexRead, 0), o.Size)
	if err != nil {
		return nil, err
	}
	n, err := object.IndexSize(b)
	if err == nil && n > o.Size {
		err = fmt.Errorf("%w: an index of %d bytes", protocol.ErrMalformed, n)
	}
	if err != nil {
		return nil, fmt.Errorf("object %s is corrupt: %w", key, err)
	}
	if n > int64(len(b)) {
		if b, err = r.get(key, o.Size-n, o.Size); err != nil {
			return nil, err
		}
	}
	x, err := object.ParseIndex(b[int64(len(b))-n:], o.Size)
	if err == nil && (x.Start != o.Start || x.End != o.End) {
		err = fmt.Errorf("%w: it has offsets %d to %d", protocol.ErrMalformed, x.Start, x.End-1)
	}
	if err != nil {
		return nil, fmt.Errorf("object %s is corrupt: %w", key, err)
	}
	return x, nil
}

// readChunk returns the chunk that begins at a block or contains it, from that block on. It returns
// nil if the chunk is not in memory and wait is false.
func (r *reads) readChunk(
	ctx context.Context, p *part, o object.Object, x *object.Index, block int, wait bool,
) (*chunk, error) {
	first, end := x.Chunk(block, r.cfg.Options.ChunkBytes)
	key := cacheKey{p.key(o), first}
	var value any
	if wait {
		var err error
		size := x.BlockEnd(end-1) - x.Points[first].Position
		if value, err = r.chunks.get(ctx, key, size, r.spawn, r.chunkLoader(key, x, first, end)); err != nil {
			return nil, err
		}
	} else {
		var ok bool
		if value, ok = r.chunks.peek(key); !ok {
			return nil, nil
		}
	}
	data := value.([]byte)
	return &chunk{data[x.Points[block].Position-x.Points[first].Position:], end}, nil
}

// chunkLoader returns a function that reads the blocks from first to end.
func (r *reads) chunkLoader(key cacheKey, x *object.Index, first, end int) func() (any, error) {
	return func() (any, error) {
		data, err := r.get(key.object, x.Points[first].Position, x.BlockEnd(end-1))
		if err != nil {
			return nil, err
		}
		if err := x.CheckBlocks(first, end, data); err != nil {
			return nil, fmt.Errorf("object %s is corrupt: %w", key.object, err)
		}
		return data, nil
	}
}

// get reads a part of an object. At most remote.log.reader.threads reads run at the same time,
// which also limits the memory for them.
func (r *reads) get(key string, from, to int64) ([]byte, error) {
	leave, err := r.readers.enter(r.ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	if err := r.fetchRate.wait(r.ctx, to-from); err != nil {
		return nil, err
	}
	data := make([]byte, to-from)
	err = r.cfg.Bucket.Get(r.ctx, key, data, from)
	if errors.Is(err, ErrNotFound) {
		return nil, fmt.Errorf("object %s is missing: %w", key, err)
	}
	return data, err
}

// readAhead starts to load what a consumer probably reads next: the chunk after the offset next, if
// that is not in memory.
func (r *reads) readAhead(p *part, v *view, at int, x *object.Index, next int64) {
	if next <= 0 || r.readers.isFull() {
		return // others wait for what they need now
	}
	o := v.objects[at]
	_, end := x.Chunk(x.BlockOf(next), r.cfg.Options.ChunkBytes)
	if next >= x.End || end >= len(x.Points) {
		if at+1 == len(v.objects) {
			return
		}
		o = v.objects[at+1]
		key := cacheKey{object: p.key(o)}
		value, ok := r.indexes.peek(key)
		if !ok {
			r.indexes.entry(key, firstIndexRead, r.spawn, func() (any, error) { return r.loadIndex(key.object, o) })
			return
		}
		x, end = value.(*object.Index), 0
	}
	first, end := x.Chunk(end, r.cfg.Options.ChunkBytes)
	key := cacheKey{p.key(o), first}
	size := x.BlockEnd(end-1) - x.Points[first].Position
	if size <= r.chunks.limit/2 { // otherwise it would evict the chunk that is being read
		r.chunks.entry(key, size, r.spawn, r.chunkLoader(key, x, first, end))
	}
}
