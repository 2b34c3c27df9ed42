package api

import (
	"context"
	"slices"
	"sync"
	"unsafe"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/request/fetch"
	"weir/protocol"
)

// A Fetch needs most of its memory only to read and to build its response. While it waits for records,
// it is parked: it keeps what it has asked for, and returns the rest. It then reserves that again.

// fetchBuffers is the memory that a parked fetchOp does not hold.
type fetchBuffers struct {
	pool    *sync.Pool
	request fetch.Request
	reads   []*fetchRead
	taken   int // how many of reads are in use
	// told[i] and send[i] belong to fetchOp.parts[i].
	told    []fetch.Response
	send    []bool
	encoder protocol.FetchEncoder
	sent    []int // indexes in parts of the encoded partitions
	aborted []protocol.AbortedTransaction
}

// fetchRead is the read of a fetchPart.
type fetchRead struct {
	req partition.ReadRequest
	res partition.ReadResult
	// isOlder is set if res has remote records, or an error of the remote log. It is not read again.
	isOlder bool
}

// The memory for each partition, in bytes.
const (
	keptPartBytes = int(unsafe.Sizeof(fetchPart{}) + unsafe.Sizeof(fetch.Partition{}))
	watchBytes    = 80 // the partition's entry for a waiting request
	readPartBytes = keptPartBytes + encodedPartBytes +
		int(unsafe.Sizeof(fetchRead{})+unsafe.Sizeof(fetch.Partition{})+unsafe.Sizeof(fetch.Response{}))
	encodedPartBytes = 64
	excerptBytes     = 512 // what a log keeps about records that it has returned
)

// buildCost returns the memory for a response if all of its partitions have records.
func buildCost(partitions int) int { return partitions * (readPartBytes + excerptBytes) }

// bySize keeps pooled objects for many partitions from requests for few, which would hold their memory.
type bySize [2]sync.Pool

func (p *bySize) of(partitions int) *sync.Pool {
	if partitions <= 32 {
		return &p[0]
	}
	return &p[1]
}

var freeFetchBuffers bySize

func takeFetchBuffers(partitions int) *fetchBuffers {
	pool := freeFetchBuffers.of(partitions)
	if b, ok := pool.Get().(*fetchBuffers); ok {
		return b
	}
	return &fetchBuffers{pool: pool}
}

// takeRead returns a read whose result is empty. The result keeps its slices for reuse.
func (b *fetchBuffers) takeRead() *fetchRead {
	if b.taken == len(b.reads) {
		b.reads = append(b.reads, new(fetchRead))
	}
	r := b.reads[b.taken]
	b.taken++
	r.isOlder, r.res = false, partition.ReadResult{Records: r.res.Records, Aborted: r.res.Aborted}
	return r
}

// releaseBuffers releases the records and the buffers, if the operation has them.
func (o *fetchOp) releaseBuffers() {
	o.releaseRecords()
	for i := range o.parts {
		if p := &o.parts[i]; p.fetchRead != nil {
			p.req = partition.ReadRequest{} // it refers to the operation and its session
			p.fetchRead = nil
		}
	}
	if b := o.fetchBuffers; b != nil {
		o.fetchBuffers, b.taken = nil, 0
		b.pool.Put(b)
	}
}

// park releases what a wait does not need, and returns the memory that remains.
func (o *fetchOp) park() (held int) {
	for i := range o.parts {
		p := &o.parts[i]
		p.isThrottled, p.skipTo = p.res.Throttled, p.req.SkipTo
		p.nextOffset = max(p.req.Offset, p.req.SkipTo, p.res.EmptyTo)
	}
	o.releaseBuffers()
	// Capacity from earlier requests saves allocations, but counts as held.
	mostSpare := 256 << 10
	if b := o.s.Budget; b != nil {
		mostSpare = min(mostSpare, max(b.Limits.Shared()/4096, UncountedBytes))
	}
	if o.capacityBytes()-len(o.parts)*keptPartBytes > mostSpare {
		o.parts = slices.Concat(o.parts)
		o.fetch.Parts = slices.Concat(o.fetch.Parts)
	}
	return int(unsafe.Sizeof(*o)) + o.capacityBytes() + len(o.parts)*watchBytes
}

func (o *fetchOp) capacityBytes() int {
	return cap(o.parts)*int(unsafe.Sizeof(fetchPart{})) + cap(o.fetch.Parts)*int(unsafe.Sizeof(fetch.Partition{}))
}

// resume undoes park. The earlier results are gone, so subscribed partitions are read again too.
func (o *fetchOp) resume(ctx context.Context) {
	o.addChanged()
	reserveLate(ctx, buildCost(len(o.parts)))
	o.fetchBuffers = takeFetchBuffers(len(o.parts))
	for i := range o.fetch.Parts {
		o.fetch.Parts[i].Subscribed = false
	}
}

// Held implements Streamed.
func (o *fetchOp) Held() int {
	excerpts := 0
	for i := range o.parts {
		excerpts += min(o.parts[i].res.Records.Size, 1)
	}
	return int(unsafe.Sizeof(*o)) + len(o.parts)*readPartBytes + excerpts*excerptBytes
}
