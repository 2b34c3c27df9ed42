package remotelogtest

import (
	"context"
	"sync"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/protocol/record"
)

// Part is an older part in memory. The zero value is empty, and ends at offset 0.
type Part struct {
	// If Before is not nil, each method that may wait calls it first. Its error becomes the error
	// of the method. Set it before the part is used. FetchedAfter returns such a function.
	Before func(ctx context.Context) error

	mu      sync.Mutex
	start   int64
	end     int64
	batches []record.Batch
	epochs  []partition.EpochStart
	aborted []record.AbortedTxn
}

// FetchedAfter returns a function for Part.Before. It plays records on another machine, which
// arrive some time after the first call.
func FetchedAfter(d time.Duration) func(ctx context.Context) error {
	var first sync.Once
	arrived := make(chan struct{})
	return func(ctx context.Context) error {
		first.Do(func() { time.AfterFunc(d, func() { close(arrived) }) })
		select {
		case <-arrived:
			return nil
		default:
		}
		select {
		case <-arrived:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Add adds batches. Their offsets must not be below End. There may be a gap before them.
func (p *Part) Add(batches ...record.Batch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, b := range batches {
		if n := len(p.epochs); n == 0 || p.epochs[n-1].Epoch != b.LeaderEpoch() {
			p.epochs = append(p.epochs, partition.EpochStart{Epoch: b.LeaderEpoch(), Start: b.BaseOffset()})
		}
		p.batches = append(p.batches, b)
		p.end = b.NextOffset()
	}
}

// AddAborted adds an aborted transaction.
func (p *Part) AddAborted(t record.AbortedTxn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.aborted = append(p.aborted, t)
}

// SetEnd moves the end forward, as if records there had been compacted away.
func (p *Part) SetEnd(offset int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.end = max(p.end, offset)
}

// Start implements remotelog.Part.
func (p *Part) Start() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.start
}

// End implements remotelog.Part.
func (p *Part) End() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.end
}

// Epochs implements remotelog.Part.
func (p *Part) Epochs() []partition.EpochStart {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.epochs
}

// DeleteTo implements remotelog.Part.
func (p *Part) DeleteTo(offset int64) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.start = max(p.start, min(offset, p.end))
	return nil
}

func (p *Part) begin(ctx context.Context) error {
	if p.Before == nil {
		return nil
	}
	return p.Before(ctx)
}

// Read implements remotelog.Part.
func (p *Part) Read(ctx context.Context, q *remotelog.Range, r *remotelog.Batches) error {
	if err := p.begin(ctx); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if q.From < p.start || q.From > p.end {
		return remotelog.ErrOffsetOutOfRange
	}
	data := &r.Records
	next := q.From
	for _, b := range p.batches {
		if b.NextOffset() <= q.From {
			continue
		}
		tooLarge := data.Size+len(b) > q.MaxBytes && (data.Size > 0 || !q.AtLeastOne)
		if b.NextOffset() > q.Limit || tooLarge {
			break
		}
		data.Pieces = append(data.Pieces, record.Piece{Bytes: b, N: len(b)})
		data.Size += len(b)
		next = b.NextOffset()
	}
	if q.Committed {
		r.Aborted = []record.AbortedTxn{}
		for _, txn := range p.aborted {
			if txn.FirstOffset < next && txn.LastOffset >= q.From {
				r.Aborted = append(r.Aborted, txn)
			}
		}
	}
	return nil
}

// FindTime implements remotelog.Part.
func (p *Part) FindTime(ctx context.Context, ms, from int64) (partition.OffsetResult, error) {
	if err := p.begin(ctx); err != nil {
		return partition.NoRecord, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, b := range p.batches {
		offset, found, ok, err := record.FindTimestamp(b, ms, max(from, p.start))
		if err != nil {
			return partition.NoRecord, err
		}
		if ok {
			return partition.OffsetResult{Offset: offset, TimestampMs: found, LeaderEpoch: b.LeaderEpoch()}, nil
		}
	}
	return partition.NoRecord, nil
}

// FindMaxTime implements remotelog.Part.
func (p *Part) FindMaxTime(ctx context.Context) (partition.OffsetResult, error) {
	most := int64(-1)
	p.mu.Lock()
	for _, b := range p.batches {
		if b.LastOffset() >= p.start {
			most = max(most, b.MaxTimestamp())
		}
	}
	p.mu.Unlock()
	return p.FindTime(ctx, most, 0)
}
