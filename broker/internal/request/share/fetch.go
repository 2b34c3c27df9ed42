package share

import (
	"context"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/request/share/inflight"
	"weir/protocol"
	"weir/protocol/record"
)

// Fetch is a ShareFetch request of a member. It holds the records until the response is sent.
type Fetch struct {
	Manager       *Manager
	Group, Member string
	Strict        bool // never more than MaxRecords
	// MayWait is set if the request waits while there are fewer than MinBytes of records. As in
	// Kafka, the requests that already wait then get records first.
	MayWait    bool
	MaxRecords int64
	BatchSize  int64
	MinBytes   int64
	// MaxBytes limits the whole response. Only the first batch may be larger, because the member
	// would otherwise never get that batch.
	MaxBytes int32
	// OlderWait returns how long the request may wait for records that lie elsewhere. It is called
	// only if there are such records.
	OlderWait func() time.Duration
	Parts     []Part // in the order in which they are read
	// Refetch is closed when the request must acquire no more records, and stop waiting. It may be nil.
	Refetch <-chan struct{}
	// Stop is closed when Wait must end as if its time had passed. It may be nil.
	Stop chan struct{}
	// Extend returns how much longer to wait, whenever the time of Wait has passed. It may be nil.
	Extend func() time.Duration
	// Memory limits the records that are kept in memory. It may be nil.
	Memory record.Allowance

	wake        chan struct{}
	size        int   // of the records of the partitions that were read
	recordsLeft int64 // records that may still be acquired
	passesOlder bool  // Read no longer stops at a partition with remote records

	session *Session // nil without Begin
	arrival uint64   // orders the requests
	skipped int      // partitions of the session that are not in Parts
	// Manager.mu guards these two: see addUnparked.
	unparked  []*sharePartition
	isWaiting bool
}

// Part is a partition of a Fetch.
type Part struct {
	ID       partition.ID
	Code     protocol.Code // a partition with an error is not read
	Acquired []inflight.AcquiredRange
	Records  record.Data // the caller releases it
	// Omit is set if the share partition is still loading, or if its members have acquired as many
	// records as allowed. As in Kafka, the response then contains the partition only if there is an
	// error.
	Omit bool

	partition  *sharePartition
	older      *olderRead // of records that lie elsewhere; nil if there was none
	wasAwaited bool       // the request has waited for its remote records, so it has had its turn
}

// Read acquires records. It reports whether the response can be sent, because it has records or an
// error. If it is the turn of a partition with remote records, Read stops there, and Wait continues.
// Partitions with local records would otherwise fill every response.
func (f *Fetch) Read() bool {
	f.size = 0
	f.recordsLeft = f.MaxRecords
	if f.recordsLeft <= 0 || f.MaxBytes <= 0 {
		for i := range f.Parts {
			f.Parts[i].Omit = true
		}
		return true
	}
	defer func() {
		if f.size == 0 {
			f.resetMemory() // the request may wait
		}
	}()
	answer := false
	each := max(int(f.MaxBytes)/max(f.Size(), 1), 1)
	for i := range f.Parts {
		p := &f.Parts[i]
		if left := int(f.MaxBytes) - f.size; p.Code == protocol.None && f.recordsLeft > 0 && left > 0 {
			f.readPartition(p, min(each, left))
			if f.size == 0 && !f.passesOlder && p.older.isPending() {
				f.passesOlder, p.wasAwaited = true, true
				return false
			}
		}
		answer = answer || p.Code != protocol.None || len(p.Acquired) > 0
	}
	return answer
}

// readPartition acquires records of one partition.
func (f *Fetch) readPartition(p *Part, maxBytes int) {
	p.Omit = true
	for tries := 0; tries < 3; tries++ {
		if p.partition == nil {
			if p.partition, p.Code = f.Manager.openPartition(partitionKey{f.Group,
				p.ID}); p.partition == nil {
				return
			}
		}
		s := p.partition
		s.mu.Lock()
		if s.fenceCode != protocol.None {
			p.Code = s.fenceCode
			loaded := s.state != nil
			s.mu.Unlock()
			// Another attempt to load it can succeed, unless the load itself has failed.
			if tries == 0 && loaded && f.Manager.findPartition(s.key) != s {
				p.partition = nil
				p.Code = protocol.None
				continue
			}
			return
		}
		if s.state == nil { // still loading
			s.mu.Unlock()
			return
		}
		if f.MayWait && f.wake == nil && (len(s.waiters) > 0 || s.woken != nil) {
			p.Omit = false
			s.mu.Unlock()
			return
		}
		s.clearWoken(f)
		again := f.acquire(s, p, maxBytes)
		s.mu.Unlock()
		if p.Code == protocol.NotLeaderOrFollower {
			f.Manager.removePartition(s, p.Code)
		}
		if !again {
			return
		}
	}
}

const (
	// extraBytes is read in addition to the estimated size of new records, in bytes.
	extraBytes = 64 << 10
	// maxGapBytes is the size of a gap between wanted records, in bytes, up to which one read
	// covers both sides of the gap.
	maxGapBytes = 32 << 10
	// maxReads limits how often the log is read for one partition of a request.
	maxReads = 32
)

// acquire reads the log and acquires records. It returns true if the start of the log has moved or
// aborted transactions were skipped, so that the caller must try again. The caller holds the lock
// of s, so members acquire records one after the other.
//
// Released records are often far apart. So acquire reads the log in several parts, and the response
// contains only the batches with acquired records.
func (f *Fetch) acquire(s *sharePartition, p *Part, maxBytes int) (again bool) {
	s.applyConfig() // applies the newest limits
	at, ok := s.state.FetchOffset()
	if !ok {
		return false
	}
	p.Omit = false
	now := f.Manager.nowMs()
	p.Acquired = p.Acquired[:0]
	for reads := 0; reads < maxReads && f.recordsLeft > 0 && p.Records.Size < maxBytes; reads++ {
		gap := int64(0)
		if s.bytesPerRecord > 0 {
			gap = int64(maxGapBytes / s.bytesPerRecord)
		}
		x, fresh := s.state.NextRange(at, f.recordsLeft, gap, f.Strict)
		if x.First > x.Last {
			break
		}
		next, moved, stop := f.acquireRange(s, p, x, fresh, maxBytes-p.Records.Size, now)
		again = again || moved
		if stop || fresh {
			break
		}
		at = next
	}
	if len(p.Acquired) == 0 {
		return again
	}
	s.setTimer(now, now+s.state.Config.LockMs)
	f.size += p.Records.Size
	return false
}

// acquireRange reads a range of the log and acquires records in it. next is the offset after the
// records that it has read. moved is true if the caller must try again in case no record is
// acquired. stop is true if the response must not contain more records.
func (f *Fetch) acquireRange(
	part *sharePartition, p *Part, x inflight.Range, fresh bool, maxBytes int, now int64,
) (next int64, moved, stop bool) {
	want := int(float64(x.Last-x.First+1) * part.bytesPerRecord * 1.25)
	if fresh || part.bytesPerRecord == 0 {
		want += extraBytes
	}
	var res partition.ReadResult
	f.readLog(part, p, x.First, min(want, maxBytes), &res)
	select {
	case <-f.Refetch: // after the read, because only records from before the close may be acquired
		res.Records.Release()
		return 0, false, true
	default:
	}
	switch {
	case len(p.Acquired) > 0 && (res.Code != protocol.None || res.Records.Size == 0):
		return 0, false, true // the next request gets the error
	case res.Code == protocol.OffsetOutOfRange:
		first := f.Manager.cfg.Replicas.ListOffset(p.ID, earliest, partition.ReadUncommitted, -1, true)
		if first.Code != protocol.None || first.Offset <= x.First {
			p.Code = first.Code
			part.beyondEnd = x.First
			return 0, false, true
		}
		part.state.SetLogStart(first.Offset)
		return 0, true, true
	case res.Code != protocol.None:
		p.Code = res.Code
		return 0, false, true
	case res.Records.Size == 0:
		return 0, false, true
	}
	// The last batch of a partition may exceed maxBytes, but the response must not exceed MaxBytes.
	if had := f.size + p.Records.Size; had > 0 && had+res.Records.Size > int(f.MaxBytes) {
		res.Records.Release()
		return 0, false, true
	}
	b := batches{memory: f.Memory}
	if err := b.readHeaders(&res.Records, x.Last, res.Aborted); err != nil {
		res.Records.Release()
		// Retriable: a truncation or a lack of descriptors passes, and the next read reports damage.
		p.Code = protocol.KafkaStorageError
		return 0, false, true
	}
	n := len(b.ranges)
	part.noteRecordSize(float64(b.ends[n-1]) / float64(b.ranges[n-1].Last-b.ranges[0].First+1))
	request := inflight.Request{
		Member:    f.Member,
		Strict:    f.Strict,
		BatchSize: f.BatchSize,
		Max:       f.recordsLeft,
		Offset:    x.First,
		Fetched:   b.ranges,
		Aborted:   b.aborted,
	}
	had := len(p.Acquired)
	p.Acquired = part.state.Acquire(now, &request, p.Acquired)
	got := p.Acquired[had:]
	if len(got) == 0 {
		res.Records.Release()
		return b.ranges[n-1].Last + 1, len(b.aborted) > 0, request.NoMore
	}
	for _, acquiredRange := range got {
		f.recordsLeft -= acquiredRange.Last - acquiredRange.First + 1
	}
	b.keepAcquired(&res.Records, got)
	if res.Sent != nil {
		res.Sent.Add(int64(res.Records.Size))
	}
	appendRecords(&p.Records, &res.Records)
	return b.ranges[n-1].Last + 1, false, request.NoMore
}

// readLog reads the log from an offset on, with the isolation level of the group.
func (f *Fetch) readLog(
	s *sharePartition, p *Part, offset int64, maxBytes int, res *partition.ReadResult,
) {
	if p.older.takeRecords(offset, res) {
		return
	}
	q := partition.ReadRequest{
		Offset:           offset,
		MaxBytes:         int32(maxBytes),
		AtLeastOne:       true,
		Isolation:        s.applyConfig().Isolation,
		OnlyLeader:       true,
		LeaderEpoch:      -1,
		LastFetchedEpoch: -1,
		ReplicaID:        -1,
		ReplicaEpoch:     -1,
		Memory:           f.Memory,
	}
	if p.older != nil && offset >= p.older.request.Offset {
		q.SkipTo = p.older.request.SkipTo
	}
	f.Manager.cfg.Replicas.Read(s.key.id, &q, res)
	if res.OlderTo > 0 {
		p.older = &olderRead{request: q, result: *res}
	}
}

// noteRecordSize updates the average size of a record in the log.
func (s *sharePartition) noteRecordSize(size float64) {
	if s.bytesPerRecord == 0 {
		s.bytesPerRecord = size
	} else {
		s.bytesPerRecord += (size - s.bytesPerRecord) / 4
	}
}

// Wake implements partition.Waiter.
func (f *Fetch) Wake() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// Wait returns when the response can be sent, after d, or when ctx is done.
func (f *Fetch) Wait(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	if f.readOlder(ctx) {
		return
	}
	f.wake = make(chan struct{}, 1)
	defer f.dequeue()
	f.addUnparked(true)
	f.enqueue()
	for {
		select {
		case <-f.wake:
			f.addUnparked(true)
			if !f.HasEnough() {
				// Records that are appended before watchLogs returns do not wake the request.
				f.watchLogs()
				if !f.HasEnough() {
					f.wakeNext()
					continue
				}
			}
			if f.Read() || f.readOlder(ctx) {
				return
			}
			f.enqueue()
		case <-timer.C:
			if f.Extend != nil {
				if d := f.Extend(); d > 0 {
					timer.Reset(d)
					continue
				}
			}
			f.readLast()
			return
		case <-f.Stop:
			f.readLast()
			return
		case <-f.Refetch:
			return
		case <-ctx.Done():
			return
		}
	}
}

// readLast acquires what is available at the end of the wait.
func (f *Fetch) readLast() {
	f.addUnparked(true)
	f.passesOlder = true
	f.Read()
}

// enqueue adds the request to the queues of all its share partitions.
func (f *Fetch) enqueue() {
	for i := range f.Parts {
		if s := f.Parts[i].partition; s != nil {
			s.addWaiter(f)
		}
	}
}

// wakeNext wakes the requests behind f, which may need fewer bytes.
func (f *Fetch) wakeNext() {
	for i := range f.Parts {
		if s := f.Parts[i].partition; s != nil {
			s.mu.Lock()
			s.clearWoken(f)
			s.mu.Unlock()
			s.wakeWaiter()
		}
	}
}

func (f *Fetch) dequeue() {
	f.addUnparked(false)
	for i := range f.Parts {
		if s := f.Parts[i].partition; s != nil {
			s.removeWaiter(f)
		}
		if f.MinBytes > 1 {
			f.Manager.cfg.Replicas.Unwatch(f.Parts[i].ID, f)
		}
	}
}

// HasEnough reports whether Read should be called now: the partitions have about MinBytes of
// records, a partition has an error, or the request does not wait.
func (f *Fetch) HasEnough() bool {
	if f.MinBytes <= 1 || f.MaxRecords <= 0 || !f.MayWait {
		return true
	}
	total := int64(0)
	for i := range f.Parts {
		p := &f.Parts[i]
		if p.partition == nil && p.Code == protocol.None {
			p.partition, p.Code = f.Manager.openPartition(partitionKey{f.Group, p.ID})
		}
		s := p.partition
		if s == nil {
			return true
		}
		s.mu.Lock()
		if s.fenceCode != protocol.None {
			s.mu.Unlock()
			return true
		}
		if s.state == nil { // the end of the load wakes the request
			s.mu.Unlock()
			continue
		}
		at, ok := s.state.FetchOffset()
		isolation := s.applyConfig().Isolation
		s.mu.Unlock()
		if !ok {
			continue
		}
		n := f.Manager.cfg.Replicas.Available(s.key.id, at, isolation, -1, true)
		if n < 0 {
			return true
		}
		total += n
	}
	return total >= f.MinBytes
}

// watchLogs makes the next append to any of the partitions wake the request.
func (f *Fetch) watchLogs() {
	r := f.Manager.cfg.Replicas
	for i := range f.Parts {
		id := f.Parts[i].ID
		r.Unwatch(id, f)
		r.Watch(id, r.ListOffset(id, latest, partition.ReadUncommitted, -1, true).Offset,
			partition.ReadUncommitted, f)
	}
}

// Release releases the records.
func (f *Fetch) Release() {
	for i := range f.Parts {
		f.Parts[i].Records.Release()
		f.Parts[i].older.release()
	}
	f.resetMemory()
}

func (f *Fetch) resetMemory() {
	if f.Memory != nil {
		f.Memory.Reset()
	}
}
