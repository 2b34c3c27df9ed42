package segments

import (
	"math"
	"path/filepath"
	"sort"
	"sync"
	"sync/atomic"

	"weir/broker/internal/replication/partition"
	"weir/wal/vfs"
)

// Options is what other files of Kafka's data directory say about a partition.
type Options struct {
	// Start is the offset in log-start-offset-checkpoint, or 0 if the partition is not there.
	// Clients do not see records below it.
	Start int64
	// Flushed is an offset up to which the files are known to be complete, or -1.
	Flushed int64
	// Clean says that Kafka was stopped, and not killed, or that the end was found before. The
	// partition then ends at Flushed, whatever the files have after it, or with its last segment if
	// Flushed is -1. Otherwise, Open checks all batches from the segment on that contains Flushed.
	Clean bool
	// Checkpoint is the offset in recovery-point-offset-checkpoint after a clean stop. It can be
	// stale, so it is the end only if damage hides the end of the last segment.
	Checkpoint int64
	// Replay says that there can be producers which no snapshot of Kafka has, because Kafka was
	// killed, or because the partition ends earlier than for Kafka.
	Replay bool
	// Indexed is what IndexedTo has returned when the end was found. It counts only with Replay.
	Indexed int64
	// Delete remembers that the records below an offset were deleted, for the next start. Part
	// calls it before it moves its start. If Delete is nil, the records come back.
	Delete func(offset int64) error
}

// Part is the log of one partition as Kafka has left it. It implements remotelog.Part and
// remotelog.Stateful. A transaction can be open at the end. Its marker is then in the log that
// continues the Part, so Read does not know whether it was aborted.
type Part struct {
	fs     vfs.FS
	dir    string
	delete func(offset int64) error
	// replays and indexed are Options.Replay and Options.Indexed.
	replays bool
	indexed int64

	segments []*segment // in order
	start    atomic.Int64
	end      int64
	// limit is the offset at which walks end. Behind it, the files can have records that Kafka wrote
	// later, or the damage at which the partition was cut.
	limit   int64
	dropped int64 // see Dropped
	epochs  []partition.EpochStart
	// state is the state of producers and transactions at the end, if Open had to read the log.
	state []byte
	// snapshots are the offsets for which Kafka has written the state of producers, in order.
	snapshots []int64

	mu      sync.Mutex // for the fields below
	resumes [4]resume
	next    int           // the element of resumes that is replaced next
	aborted *abortedIndex // nil until a consumer needs it
}

// resume is where a consumer goes on that has read up to an offset.
type resume struct {
	offset, position int64
	segment          *segment
}

// Open opens the folder of a partition. If the end is known, it opens no segment. It may be called
// for many partitions at the same time. The error names the file that Kafka would not read either.
func Open(fs vfs.FS, dir string, o Options) (*Part, error) {
	p := &Part{fs: fs, dir: dir, delete: o.Delete, replays: o.Replay, indexed: o.Indexed, limit: math.MaxInt64}
	hasEpochs, err := p.listFolder()
	if err != nil {
		return nil, err
	}
	if hasEpochs { // Kafka before 0.11 has none
		if p.epochs, err = p.readEpochs(); err != nil {
			return nil, err
		}
	}
	switch {
	case len(p.segments) == 0:
		p.end = max(o.Start, 0)
	case o.Clean && o.Flushed >= 0:
		p.end, p.limit = o.Flushed, o.Flushed
		for len(p.segments) > 1 && p.last().base > p.end {
			p.segments = p.segments[:len(p.segments)-1]
		}
	case o.Clean:
		err = p.findEnd(o.Checkpoint)
	default:
		err = p.recover(o.Flushed)
	}
	if err != nil {
		return nil, err
	}
	start := o.Start
	if len(p.segments) > 0 {
		start = max(start, p.segments[0].base)
	}
	p.end = max(p.end, start)
	p.start.Store(start)
	return p, nil
}

// Start implements remotelog.Part.
func (p *Part) Start() int64 { return p.start.Load() }

// End implements remotelog.Part.
func (p *Part) End() int64 { return p.end }

// Dropped returns the number of bytes that are not served because they begin with a damaged batch.
// It is 0 if the end was known to Open.
func (p *Part) Dropped() int64 { return p.dropped }

// Epochs implements remotelog.Part. Messages of format 0 and 1 have no epoch.
func (p *Part) Epochs() []partition.EpochStart { return p.epochs }

// DeleteTo implements remotelog.Part.
func (p *Part) DeleteTo(offset int64) error {
	offset = min(offset, p.end)
	p.mu.Lock()
	defer p.mu.Unlock()
	if offset <= p.start.Load() {
		return nil
	}
	if p.delete != nil {
		if err := p.delete(offset); err != nil {
			return err
		}
	}
	p.start.Store(offset)
	return nil
}

// Bytes returns the size of all segments, whose files it does not open.
func (p *Part) Bytes() (total int64, err error) {
	for _, s := range p.segments {
		size := s.size.Load()
		if size < 0 {
			info, err := p.fs.Stat(p.path(s.name(logSuffix)))
			if err != nil {
				return total, err
			}
			size = info.Size()
			s.size.Store(size)
		}
		total += size
	}
	return total, nil
}

func (p *Part) last() *segment { return p.segments[len(p.segments)-1] }

// findSegment returns the index of the segment that contains an offset, or of the one before it if
// the offset is in a gap.
func (p *Part) findSegment(offset int64) int {
	after := sort.Search(len(p.segments), func(i int) bool { return p.segments[i].base > offset })
	return max(0, after-1)
}

// path returns the path of a file in the folder.
func (p *Part) path(name string) string { return filepath.Join(p.dir, name) }
