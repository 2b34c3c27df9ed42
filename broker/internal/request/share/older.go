package share

import (
	"context"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
)

// olderPatience limits how long work that no client waits for waits for records that lie elsewhere.
const olderPatience = 30 * time.Second

// olderRead is a read of records that lie elsewhere. It takes long, so the share partition is not
// locked meanwhile. Then the records are acquired like those of the log, unless another member was
// faster.
type olderRead struct {
	request partition.ReadRequest
	result  partition.ReadResult
}

// takeRecords moves the records, or the error, to res. It returns false if there are none for the
// offset. x may be nil.
func (x *olderRead) takeRecords(offset int64, res *partition.ReadResult) bool {
	if x == nil {
		return false
	}
	if x.request.Offset != offset || x.result.Records.Size == 0 && x.result.Code == protocol.None {
		x.release()
		return false
	}
	*res = x.result
	x.result = partition.ReadResult{}
	return true
}

func (x *olderRead) isPending() bool { return x != nil && x.result.OlderTo > 0 }

func (x *olderRead) release() {
	if x != nil {
		x.result.Records.Release()
		x.result = partition.ReadResult{}
	}
}

// olderReads returns the reads that Read has found to be necessary.
func (f *Fetch) olderReads() (reads []partition.OlderRead) {
	for i := range f.Parts {
		if x := f.Parts[i].older; x.isPending() {
			reads = append(reads, partition.OlderRead{
				ID:      f.Parts[i].ID,
				Request: &x.request,
				Result:  &x.result,
			})
		}
	}
	return reads
}

// NeedsOlder reports whether Read has found that the next records lie elsewhere. Then Wait must be
// called.
func (f *Fetch) NeedsOlder() bool { return len(f.olderReads()) > 0 }

// maxOlderReads limits how often a request reads elsewhere, because other members can acquire the
// records before it does.
const maxOlderReads = 10

// readOlder reads records that lie elsewhere and acquires them. It reports whether the response can
// be sent.
func (f *Fetch) readOlder(ctx context.Context) bool {
	if !f.NeedsOlder() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, f.OlderWait())
	defer cancel()
	for try := range maxOlderReads {
		reads := f.olderReads()
		if len(reads) == 0 || try > 0 && ctx.Err() != nil { // the first try completes a Read that has stopped
			return false
		}
		f.Manager.cfg.Replicas.ReadOlder(ctx, reads, func() int32 { return f.MaxBytes })
		if f.Read() {
			return true
		}
	}
	return false
}

// readOlder does a read of records that lie elsewhere, and reports whether it has ended in time.
func (m *Manager) readOlder(
	id partition.ID, q *partition.ReadRequest, res *partition.ReadResult,
) bool {
	ctx, cancel := context.WithTimeout(context.Background(), olderPatience)
	defer cancel()
	reads := []partition.OlderRead{{ID: id, Request: q, Result: res}}
	m.cfg.Replicas.ReadOlder(ctx, reads, func() int32 { return q.MaxBytes })
	return res.OlderTo == 0
}
