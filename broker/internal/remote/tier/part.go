package tier

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/broker/internal/remote/tier/object"
	"weir/broker/internal/replication/partition"
	"weir/broker/metrics"
	"weir/internal/sys/slowlock"
)

// part is the remote log of one partition. It implements remotelog.Part.
type part struct {
	s  *Store
	id partition.ID

	view atomic.Pointer[view]
	// origins are the partitions of lost clusters that this one continues, the last cluster first.
	origins []origin
	meter   metrics.Remote
	// measuredFor is the leader epoch in which the lags in meter, and the percentages, were
	// measured.
	measuredFor      atomic.Int32
	retentionPercent atomic.Int64 // of retention.bytes
	localPercent     atomic.Int64 // of local.retention.bytes
	cutIn            atomic.Int32 // the last leader epoch in which this broker may have written cuts

	mu       sync.Mutex
	listing  *listing // the list in progress, or the last one if it has failed
	listedAt time.Time
	changes  int   // uploads and truncations, which outdate a list in progress
	cut      int64 // records below this offset are deleted
	known    known
	dropped  []garbage // the objects with these records

	// working is held by the periodic work, which alone uses the fields below.
	working slowlock.Mutex
	chores
	failed garbage // an upload that failed, but may have arrived
	// uploaded is the last object that this broker has uploaded.
	uploaded struct {
		name  object.Name
		state []byte
	}
	followedAt time.Time
	followTook time.Duration // the latency of the follower's last successful list
	finishedAt time.Time     // when the last segment was ended early
	listedFor  int32         // the leader epoch in which this broker has listed the objects
	relistAt   time.Time     // when it lists them again
	reported   [2]int64      // the first offsets whose loss is logged, and where they end
}

// view is what readers need to know of a part. A view never changes, except that objects are
// appended behind the end of its slices.
type view struct {
	listed     bool
	mayBeEmpty bool  // the topic does not use tiered storage
	start, end int64 // equal if there are no records
	highest    int64 // the highest offset that is known to be uploaded, or -1
	objects    []object.Object
	epochs     []partition.EpochStart
}

// unused is the view of a topic that does not use tiered storage.
var unused = view{highest: -1, mayBeEmpty: true}

func newPart(s *Store, id partition.ID, tiered bool, origins []origin) *part {
	p := &part{s: s, id: id, listedFor: -1, origins: origins, known: nothing}
	p.measuredFor.Store(-1)
	// An empty log begins after the records of lost clusters, also while the store is down.
	end := int64(0)
	if n := countOriginals(origins); n < len(origins) {
		end = origins[n].end
	}
	switch {
	case tiered:
		p.view.Store(&view{start: -1, end: end, highest: -1})
		if end > 0 {
			p.known.end = end
		}
	case end > 0:
		p.view.Store(&view{start: end, end: end, highest: -1, mayBeEmpty: true})
	default:
		p.view.Store(&unused)
	}
	return p
}

// key returns the key of an object with records.
func (p *part) key(o object.Object) string {
	if o.Generation > 0 {
		return p.origins[o.Generation-1].prefix + o.Path()
	}
	return p.s.partitionPrefix(p.id) + o.Path()
}

// Start returns the offset of the first record, or -1 before the objects are listed.
func (p *part) Start() int64 { return p.view.Load().start }

// End returns the offset after the last record.
func (p *part) End() int64 { return p.view.Load().end }

// Highest returns the highest offset that is known to be uploaded, or -1. Retention must not delete
// more of the log.
func (p *part) Highest() int64 { return p.view.Load().highest }

// NewestMs returns the largest timestamp of the records, or -1 if there are none.
func (p *part) NewestMs() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.newestMs()
}

// Epochs returns the leader epochs of the records and the first offset of each.
func (p *part) Epochs() []partition.EpochStart { return p.view.Load().epochs }

// Load waits until the objects are listed.
func (p *part) Load(ctx context.Context) error {
	_, err := p.await(ctx)
	return err
}

// StateAt returns the state of the partition at an offset. Segments of the leader end where objects
// end, so there is an object with the state of each of them. The follower has no log yet with which
// the objects could be compared, so the object of the newest leader counts.
func (p *part) StateAt(ctx context.Context, offset int64) ([]byte, error) {
	p.meter[metrics.RemoteStateRequests].Add(1)
	state, err := p.readState(ctx, offset)
	if err != nil {
		p.meter[metrics.RemoteStateErrors].Add(1)
	}
	return state, err
}

func (p *part) readState(ctx context.Context, offset int64) ([]byte, error) {
	found, err := p.listAll(ctx, nil)
	if err != nil {
		return nil, err
	}
	newest, ok := object.Last(slices.DeleteFunc(found.objects, func(o object.Object) bool {
		return o.End != offset || !p.isOfThisLog(o)
	}))
	if !ok {
		return nil, nil
	}
	x, err := p.s.readIndex(ctx, p, newest)
	if err != nil {
		return nil, err
	}
	return x.State, nil
}

// DeleteTo moves Start forward. The next periodic work deletes the objects and stores the offset in
// the bucket. Like Kafka, a broker that crashes before that can show the records again.
func (p *part) DeleteTo(offset int64) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if offset <= p.cut {
		return nil
	}
	p.cut = offset
	v := p.view.Load()
	next := p.bound(*v)
	p.view.Store(next)
	p.dropped = p.appendGarbage(p.dropped, v.objects[:len(v.objects)-len(next.objects)])
	return nil
}

// Truncated implements remotelog.Truncator. The objects were chosen by comparing them with the log, so
// those that reach beyond its new end may have the records that it has just given up. So may all, if it is empty.
func (p *part) Truncated(start, end int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.changes++
	if v := p.view.Load(); v.listed && (v.highest >= end || start == end) {
		p.known.start, p.known.end, p.listedAt = min(p.known.start, end), min(p.known.end, end), time.Time{}
		p.view.Store(p.bound(view{highest: -1}))
	}
}

// folderAt returns the folder of a new object whose first record has the offset.
func (p *part) folderAt(offset int64) int64 {
	objects := p.view.Load().objects
	last := len(objects) - 1
	if last < 0 || objects[last].Generation > 0 {
		return offset
	}
	folder := objects[last].Folder
	n := 0
	for i := last; i >= 0 && objects[i].Folder == folder; i-- {
		n++
	}
	if n >= object.FolderSize {
		return offset
	}
	return folder
}

// addObject adds an object that this broker has uploaded at the end.
func (p *part) addObject(o object.Object, epochs []partition.EpochStart) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.changes++
	p.view.Store(p.bound(view{
		listed:  true,
		highest: o.End - 1,
		objects: append(p.view.Load().objects, o),
		epochs:  epochs,
	}))
	p.remember()
}
