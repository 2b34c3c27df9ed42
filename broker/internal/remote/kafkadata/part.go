package kafkadata

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"weir/broker/internal/remote/kafkadata/segments"
	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/broker/internal/replication/remotelog/deletions"
	"weir/protocol/record"
)

// part is a partition in Kafka's files, up to the offset at which Weir's log continues it. It opens
// the files when a client reads them.
type part struct {
	data  *Data
	topic string
	place place
	noted *notedPartition
	start atomic.Int64
	end   atomic.Int64

	mu    sync.Mutex
	files *segments.Part // nil until the first read
}

// open returns the part in Kafka's files.
func (p *part) open() (*segments.Part, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.files != nil {
		return p.files, nil
	}
	files, err := p.place.open(p.data.cfg.FS)
	if err != nil {
		return nil, err
	}
	p.files = files
	return files, nil
}

// Start implements remotelog.Part.
func (p *part) Start() int64 { return p.start.Load() }

// End implements remotelog.Part.
func (p *part) End() int64 { return p.end.Load() }

// Epochs implements remotelog.Part.
func (p *part) Epochs() []partition.EpochStart { return p.noted.Epochs }

// Read implements remotelog.Part.
func (p *part) Read(ctx context.Context, q *remotelog.Range, r *remotelog.Batches) error {
	if q.From < p.Start() {
		return remotelog.ErrOffsetOutOfRange
	}
	files, err := p.open()
	if err != nil {
		return err
	}
	if q.From < files.Start() || q.From >= files.End() {
		return p.checkOutside(q.From)
	}
	limited := *q
	limited.Limit = min(q.Limit, p.End()) // Kafka may have written more since then
	if err := files.Read(ctx, &limited, r); err != nil {
		return err
	}
	if q.Committed {
		p.data.mu.Lock()
		r.Aborted = append(r.Aborted, p.noted.Aborted...)
		p.data.mu.Unlock()
	}
	return nil
}

// checkOutside returns an error for an offset outside of the files, unless Kafka has removed its
// record. Otherwise the copy would take missing segments for a gap.
func (p *part) checkOutside(offset int64) error {
	p.data.mu.Lock()
	defer p.data.mu.Unlock()
	if offset >= p.noted.filesEnd() {
		return nil
	}
	return fmt.Errorf("%s: the segments with offset %d are missing: restore them and restart the broker, or "+
		"delete their records with weir topics trim", p.place.folder, offset)
}

// FindTime implements remotelog.Part.
func (p *part) FindTime(ctx context.Context, ms, from int64) (partition.OffsetResult, error) {
	return p.find(func(files remotelog.Part) (partition.OffsetResult, error) {
		return files.FindTime(ctx, ms, max(from, p.Start()))
	})
}

// FindMaxTime implements remotelog.Part.
func (p *part) FindMaxTime(ctx context.Context) (partition.OffsetResult, error) {
	return p.find(func(files remotelog.Part) (partition.OffsetResult, error) {
		return files.FindMaxTime(ctx)
	})
}

func (p *part) find(
	search func(remotelog.Part) (partition.OffsetResult, error),
) (partition.OffsetResult, error) {
	if p.isCopied() {
		return partition.NoRecord, nil // the files may be gone
	}
	files, err := p.open()
	if err != nil {
		return partition.NoRecord, err
	}
	r, err := search(files)
	if err != nil || r.Offset >= p.End() || r.Offset < p.Start() {
		return partition.NoRecord, err
	}
	return r, nil
}

// DeleteTo implements remotelog.Part.
func (p *part) DeleteTo(offset int64) error {
	offset = min(offset, p.End())
	if offset <= p.Start() {
		return nil
	}
	err := p.data.deleted.Add(deletions.Deletion{Topic: p.topic, Partition: p.noted.Index, To: offset})
	if err == nil {
		p.start.Store(offset)
	}
	return err
}

// EndState implements remotelog.Continued.
func (p *part) EndState() ([]byte, error) {
	if p.isCopied() {
		return nil, nil // the files may be gone
	}
	files, err := p.open()
	if err != nil {
		return nil, err
	}
	return files.StateAt(context.Background(), files.End())
}

// CutTo implements partition.OwnOlder. The files stay as they are.
func (p *part) CutTo(offset int64) error {
	d := p.data
	d.mu.Lock()
	defer d.mu.Unlock()
	n := p.noted
	was := *n
	n.Removed = max(offset-n.filesEnd(), 0)
	n.End = offset
	n.Start = min(n.Start, offset)
	for len(n.Epochs) > 0 && n.Epochs[len(n.Epochs)-1].Start >= offset {
		n.Epochs = n.Epochs[:len(n.Epochs)-1]
	}
	n.Aborted = slices.DeleteFunc(slices.Clone(n.Aborted), func(t record.AbortedTxn) bool {
		return t.FirstOffset >= offset
	})
	if err := d.note.save(d.cfg.FS, d.cfg.MetadataDir); err != nil {
		*n = was
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.files = nil // a later call opens them with the new end
	p.place = d.placeOf(p.topic, n)
	p.place.options.Replay = true
	p.start.Store(min(p.start.Load(), offset))
	p.end.Store(offset)
	d.cfg.Log.Info("ignoring records in Apache Kafka's segments that the leader does not have",
		"partition", filepath.Base(p.place.folder), "from", offset, "to", was.End)
	return nil
}

// AddAborted implements partition.OwnOlder. The marker of the transaction is in Weir's log.
func (p *part) AddAborted(t record.AbortedTxn) {
	d := p.data
	d.mu.Lock()
	defer d.mu.Unlock()
	if t.FirstOffset >= p.End() || !p.noted.addAborted(t) {
		return
	}
	if err := d.note.save(d.cfg.FS, d.cfg.MetadataDir); err != nil {
		d.cfg.Log.Warn("cannot record an aborted transaction whose records are in Apache Kafka's segments",
			"partition", filepath.Base(p.place.folder), "error", err)
	}
}

var _ partition.OwnOlder = (*part)(nil)
