package api

import (
	"cmp"
	"context"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/request/fetch"
	"weir/controller"
	"weir/internal/sys/steady"
	"weir/protocol"
	"weir/protocol/record"
)

// fetchOp is a Fetch, from its request until the last byte of the response is sent. Operations are
// pooled, so that a polling consumer causes almost no allocations. The operation is also the waiter
// of its long poll. If Wake is called after the operation went back to the pool, another poll only
// checks once more for records.
type fetchOp struct {
	s            *Server
	session      *Session
	image        *controller.Image // when the request began
	isolation    partition.Isolation
	near         []int32
	version      int16
	listener     string
	code         protocol.Code // error code of the whole response
	follower     bool
	replicaID    int32
	replicaEpoch int64
	maxBytes     int32
	minBytes     int
	memory       recordMemory
	received     time.Time
	options      protocol.FollowerOptions
	hooks        hooks

	*fetchBuffers            // nil while the operation is parked
	origin        *sync.Pool // to which Release returns it

	byID       bool // the request names topics by id
	fetch      fetch.Fetch
	parts      []fetchPart // parts[i] belongs to fetch.Parts[i]
	size       int         // size of the records that were read
	copied     int         // the part of size that is in memory: only small batches are
	urgent     bool        // do not wait: there is an error, a diverging epoch or a preferred replica
	isUnsorted bool        // addChanged has appended to parts
	// elsewhere is the number of partitions whose next records lie elsewhere, and were not read.
	elsewhere     int
	olderBytes    int // size of the records that lay elsewhere, and were read
	wake          chan struct{}
	interrupt     <-chan struct{} // see Session.Interrupt
	timer         *time.Timer
	check         fetchCheck
	maxWait       time.Duration
	isQuick       bool        // see quick_timing.go
	isKnownToPoll bool        // see Session.isKnownToPoll
	mustEnd       atomic.Bool // set by EndWait
	// idleDeadline replaces the deadline until a partition changes, unless it is zero.
	idleDeadline time.Time
	// awaitsWatermark is set while a new high watermark would shorten the wait: see watermarkLinger.
	awaitsWatermark bool

	quota      Quota // nil if there is no quota, as for followers
	throttleMs int32

	sessionID int32
}

// fetchPart is a partition of a fetchOp.
type fetchPart struct {
	*fetchRead // nil while the operation is parked

	name       string
	id         partition.ID
	code       protocol.Code // an error found before the read, which is then skipped
	isWatched  bool
	isInjected bool  // the hooks have replaced code
	backlog    int64 // in bytes; 0 without sortByBacklog

	// What a parked operation keeps of the last read.
	isThrottled bool
	skipTo      int64
	nextOffset  int64 // the first offset at which the partition may have records for the client
}

// takeFetchOp returns an operation for a request that names so many partitions.
func (s *Server) takeFetchOp(partitions int) *fetchOp {
	pool := s.fetchOps.of(partitions)
	o, ok := pool.Get().(*fetchOp)
	if !ok {
		o = &fetchOp{wake: make(chan struct{}, 1), origin: pool}
	}
	o.s = s
	o.fetchBuffers = takeFetchBuffers(partitions)
	return o
}

func newFetchOp(s *Server, c *Call, q *kmsg.FetchRequest) *fetchOp {
	o := s.takeFetchOp(countPartitions(q))
	o.byID = c.Header.Version >= 13
	o.maxWait = time.Duration(q.MaxWaitMillis) * time.Millisecond
	o.mustEnd.Store(false)
	o.session = c.Session
	o.image = s.Image()
	o.isUnsorted = false
	o.idleDeadline = time.Time{}
	o.version = c.Header.Version
	o.listener = c.Session.ListenerName
	o.code = protocol.None
	o.replicaID = q.ReplicaID
	o.replicaEpoch = -1
	if c.Header.Version >= 15 {
		o.replicaID, o.replicaEpoch = q.ReplicaState.ID, q.ReplicaState.Epoch
	}
	o.follower = o.replicaID >= 0
	o.received = c.Received
	o.readOptions(q)
	// Only the first batch may exceed the limit.
	o.maxBytes = min(q.MaxBytes, s.FetchMaxBytes)
	o.memory = s.newRecordMemory(maxKeptByFetch)
	o.quota = nil
	o.throttleMs = 0
	if c.Quota != nil && !o.follower {
		o.quota = c.Quota
		o.maxBytes = min(o.maxBytes, o.quota.MaxFetch())
	}
	o.minBytes = int(min(q.MinBytes, o.maxBytes))
	o.size = 0
	o.copied = 0
	o.urgent = false
	o.olderBytes = 0
	o.sessionID = 0
	o.parts = o.parts[:0]
	select {
	case <-o.wake:
	default:
	}
	return o
}

func countPartitions(q *kmsg.FetchRequest) (n int) {
	for i := range q.Topics {
		n += len(q.Topics[i].Partitions)
	}
	return n
}

// needsLeader reports whether only the leader may serve the request.
func (o *fetchOp) needsLeader() bool { return o.follower || o.version < 11 }

// resizeSlice returns s with length n. Existing elements keep their memory.
func resizeSlice[T any](s []T, n int) []T {
	if cap(s) < n {
		s = append(s[:cap(s)], make([]T, n-cap(s))...)
	}
	return s[:n]
}

// read reads the partitions in order, within the limits, like Kafka's ReplicaManager.readFromLog.
// After a wait, it also reads those that have changed meanwhile, and skips those that are known not to.
func (o *fetchOp) read(fromWait bool) {
	if fromWait {
		if o.addChanged(); o.isUnsorted {
			sort.Sort((*readOrder)(o))
		}
	}
	o.prepareReads()
	left := o.maxBytes // may be negative, which is an error for each partition with records
	if o.olderBytes > 0 {
		left = max(left-int32(o.olderBytes), 0)
	}
	first := true
	o.size = 0
	o.copied = 0
	o.urgent = false
	o.elsewhere = 0
	refused := 0
	for i := range o.parts {
		p := &o.parts[i]
		if p.code != protocol.None {
			refused++
			// Kafka notices these errors as it reads, and answers at once.
			o.urgent = o.urgent || p.code == protocol.InconsistentTopicID ||
				p.code == protocol.OffsetOutOfRange || p.code == protocol.NotLeaderOrFollower
			continue
		}
		if p.isOlder {
			o.size += p.res.Records.Size
			o.copied += p.res.Records.InMemory()
			o.urgent = o.urgent || p.res.Code != protocol.None
			continue
		}
		w := &o.fetch.Parts[i]
		if w.Subscribed {
			continue
		}
		p.req.MaxBytes = min(w.MaxBytes, left)
		p.req.AtLeastOne = first
		p.req.FromWait = fromWait
		p.res.Records.Release() // of an earlier read
		o.s.Replicas.Read(p.id, &p.req, &p.res)
		w.Subscribed = p.res.Subscribed
		o.copied += p.res.Records.InMemory()
		if p.res.OlderTo > 0 {
			o.elsewhere++
		}
		// A batch without records does not end the wait, and does not count towards the limits of
		// the partitions after it.
		if n := p.res.Records.Size; n > 0 && p.res.EmptyTo == 0 {
			first = false
			o.size += n
		}
		if p.req.Isolation == partition.ReadCommitted && p.res.Aborted == nil &&
			p.res.Code == protocol.None && p.res.Diverging.Epoch < 0 {
			p.res.Aborted = noneAborted
		}
		left = int32(max(int(left)-p.res.Records.Size, 0))
		if p.res.Code != protocol.None || p.res.Diverging.Epoch >= 0 || p.res.PreferredReplica >= 0 {
			o.urgent = true
		}
	}
	// As in Kafka, a client waits for the other partitions. A follower must learn at once that this
	// broker does not know a partition yet.
	o.urgent = o.urgent || refused == o.fetch.Size || refused > 0 && o.follower
}

// releaseRecords releases the records that were read, because they are read again later.
func (o *fetchOp) releaseRecords() {
	for i := range o.parts {
		if r := o.parts[i].fetchRead; r != nil {
			r.res.Records.Release()
		}
	}
	o.memory.Reset()
}

// withdraw removes the records of a partition from the response, and from what read has counted.
func (o *fetchOp) withdraw(p *fetchPart) {
	if p.isOlder || p.res.EmptyTo == 0 {
		o.size -= p.res.Records.Size
	}
	o.copied -= p.res.Records.InMemory()
	p.res.Records.Release()
}

// withdrawAll withdraws the records of all partitions, and releases their memory.
func (o *fetchOp) withdrawAll() {
	for i := range o.parts {
		o.withdraw(&o.parts[i])
	}
	o.memory.Reset()
}

// watch parks the operation, and registers it with its session and its partitions. It returns the
// memory that the operation holds.
func (o *fetchOp) watch() (held int) {
	var checks *fetchChecks
	o.awaitsWatermark = o.follower && o.fetch.Incremental && o.s.selectsReplicas()
	if o.minBytes > 1 && !o.awaitsWatermark {
		checks = &o.s.fetchChecks
	}
	o.check.mu.Lock()
	defer o.check.mu.Unlock()
	o.check.by.Store(checks)
	held = o.park()
	o.fetch.Await(o, !o.idleDeadline.IsZero() || o.awaitsWatermark)
	o.watchParts()
	return held
}

// watchParts watches the partitions that do not notify the session.
func (o *fetchOp) watchParts() {
	for i := range o.parts {
		if p := &o.parts[i]; !p.isWatched && o.mayHaveRecords(i) {
			p.isWatched = true
			o.s.Replicas.Watch(p.id, p.nextOffset, o.isolation, o)
		}
	}
}

// mayHaveRecords reports whether partition i can end the wait before it notifies the session. A
// throttled partition waits for its quota, not for records.
func (o *fetchOp) mayHaveRecords(i int) bool {
	return !o.fetch.Parts[i].Subscribed && !o.parts[i].isThrottled && o.parts[i].code == protocol.None
}

// isReady reports whether a request that was woken can stop waiting.
func (o *fetchOp) isReady() bool {
	if !o.addChanged() || o.hasEnough() || o.hooks.onFetchWoken() {
		return true
	}
	o.watchParts()
	return false
}

// Wake implements partition.Waiter. A partition may still call it when the operation is back in the
// pool, or serves another request. Therefore it reads no plain fields, and an operation that is
// woken without a reason must do no harm.
func (o *fetchOp) Wake() {
	if checks := o.check.by.Load(); checks != nil {
		checks.add(o)
		return
	}
	o.signal()
}

func (o *fetchOp) signal() {
	select {
	case o.wake <- struct{}{}:
	default:
	}
}

// wait waits until there are enough records to send, an error occurs, the deadline passes or the
// client disconnects. Then it reads the partitions again.
func (o *fetchOp) wait(ctx context.Context, deadline time.Time) {
	d := cmp.Or(o.idleDeadline, deadline).Sub(o.s.Now())
	if o.isQuick {
		o.s.quickPolls.Add(1)
		defer o.s.quickPolls.Add(-1)
		d = min(d, o.s.quickInterval())
	}
	if o.timer == nil {
		o.timer = time.NewTimer(d)
	} else {
		o.timer.Reset(d)
	}
	for waiting := true; waiting; {
		if o.awaitsWatermark && o.hasNewWatermark() {
			o.awaitsWatermark = false
			o.timer.Reset(min(watermarkLinger, deadline.Sub(o.s.Now())))
		}
		select {
		case <-o.wake:
			waiting = o.check.by.Load() == nil && !o.mustEnd.Load() && !o.isReady()
			if waiting && !o.idleDeadline.IsZero() && len(o.parts) > 0 {
				o.idleDeadline = time.Time{}
				o.timer.Reset(deadline.Sub(o.s.Now()))
			}
		case <-o.timer.C:
			waiting = o.extendWait(deadline)
		case <-o.hooks.refetch:
			waiting = false
		case <-o.interrupt:
			waiting = o.extendWait(deadline)
		case <-ctx.Done():
			waiting = false
		}
	}
	o.timer.Stop()
	o.check.end()
	for i := range o.parts {
		if p := &o.parts[i]; p.isWatched {
			o.s.Replicas.Unwatch(p.id, o)
		}
	}
	o.resume(ctx)
	o.readWithMemory(ctx)
	o.finish()
	// The first write to a closed connection succeeds, so the server would not revoke the response.
	if o.hasNewSession() && o.session.Peer != nil && o.session.Peer.HasClosed() {
		o.Revoke()
	}
}

func (o *fetchOp) hasNewSession() bool { return o.sessionID != 0 && !o.fetch.Incremental }

// Revoke implements Revocable. It removes a session whose id the client will not learn.
func (o *fetchOp) Revoke() {
	if o.hasNewSession() {
		o.s.Sessions.Remove(o.sessionID)
		o.sessionID = 0
	}
}

// watermarkLinger is how long a follower's request waits after the high watermark has moved, if
// consumers may read from followers. They see a record only when the follower knows that it is
// committed. On a busy partition, the next records arrive sooner, so this costs no additional request.
const watermarkLinger = 2 * time.Millisecond

// hasNewWatermark reports whether a high watermark is above the last one that the session has sent.
func (o *fetchOp) hasNewWatermark() bool {
	for i := range o.parts {
		p, w := &o.parts[i], &o.fetch.Parts[i]
		if w.SentWatermark < w.Offset && // otherwise, the follower has no record that waits for it
			o.s.Replicas.Available(p.id, max(w.SentWatermark, 0), partition.ReadUncommitted, w.LeaderEpoch, true) != 0 {
			return true
		}
	}
	return false
}

// hasEnough reports whether minBytes of records are available, without reading them. It also
// returns true if a partition has more than its limit admits: waiting would only increase the lag.
func (o *fetchOp) hasEnough() bool {
	total := 0
	for i := range o.parts {
		p, w := &o.parts[i], &o.fetch.Parts[i]
		if !o.mayHaveRecords(i) {
			continue
		}
		n := o.s.Replicas.Available(p.id, p.nextOffset, o.isolation, w.LeaderEpoch, o.needsLeader())
		if n < 0 || n > max(int64(w.MaxBytes), 0) {
			return true
		}
		total += int(n)
	}
	return total >= max(o.minBytes, 1)
}

// Records implements Streamed.
func (o *fetchOp) Records() int { return o.copied }

// finish updates the fetch session, and omits the partitions that have not changed since the last
// response of the session. A client over its quota gets no partitions.
func (o *fetchOp) finish() {
	if o.hooks.mustRefetch() {
		o.withdrawAll()
	}
	o.memory.trim()
	n := len(o.parts)
	o.told = resizeSlice(o.told, n)
	o.send = resizeSlice(o.send, n)
	if o.quota != nil {
		// A batch that exceeds the quota by itself would never be sent. It is sent when the client
		// is within its quota, and delays the next request.
		oversized := 0
		if o.size > int(o.quota.MaxFetch()) {
			oversized = o.size
		}
		if o.throttleMs = o.quota.Fetched(o.size - oversized); o.throttleMs > 0 {
			o.postpone()
			return
		}
		if oversized > 0 {
			o.throttleMs = o.quota.Sent(oversized)
		}
	}
	for i := range o.parts {
		p := &o.parts[i]
		if p.code != protocol.None {
			p.res.Code = p.code
			p.res.HighWatermark = -1
			p.res.LastStable = -1
			p.res.LogStart = -1
			p.res.CompactedByAll = 0
			p.res.Diverging.Epoch = -1
			p.res.PreferredReplica = -1
			p.res.LeaderID = -1
			// Kafka detects INCONSISTENT_TOPIC_ID during the read, so its list is null.
			p.res.Aborted = noneAborted
			if p.code == protocol.InconsistentTopicID {
				p.res.Aborted = nil
			}
		} else if p.res.Code == protocol.OffsetOutOfRange && !o.follower {
			p.res.Code = o.s.outOfRangeCode(p.id, p.req.Offset)
		}
		if o.hooks.onFetchFinished(p) {
			o.withdraw(p)
		}
		o.told[i] = fetch.Response{
			HighWatermark:  p.res.HighWatermark,
			LogStart:       p.res.LogStart,
			CompactedByAll: p.res.CompactedByAll,
			Failed:         p.res.Code != protocol.None,
			Records:        p.res.Records.Size > 0,
			Always: p.res.Diverging.Epoch >= 0 ||
				p.res.PreferredReplica >= 0,
		}
		if p.res.Sent != nil && p.res.Records.Size > 0 {
			p.res.Sent.Add(int64(p.res.Records.Size))
		}
	}
	var code protocol.Code
	nowMs := steady.Ms(o.s.Now())
	if o.size > 0 {
		o.session.markActive(nowMs)
	}
	o.sessionID, code = o.fetch.End(o.told, o.send, nowMs)
	if code != protocol.None {
		o.code = code
		clear(o.send)
	}
	if o.follower && o.hasNewSession() {
		o.session.follower.fetchSession.Store(o.sessionID)
	}
}

// finishWithError is finish for a request that has failed. Unless code is None, it is the error of the
// whole response, which then has neither partitions nor a session.
func (o *fetchOp) finishWithError(code protocol.Code) {
	o.finish()
	if code != protocol.None {
		o.code, o.sessionID = code, 0
		clear(o.send)
	}
}

// postpone drops all records: the client is throttled, and repeats the request later.
func (o *fetchOp) postpone() {
	o.withdrawAll()
	clear(o.send)
	var code protocol.Code
	if o.sessionID, code = o.fetch.Postpone(); code != protocol.None {
		o.code = code
	}
}

// SetThrottle implements Streamed.
func (o *fetchOp) SetThrottle(ms int32) { o.throttleMs = max(o.throttleMs, ms) }

// noneAborted is an empty list of aborted transactions, for read_committed consumers and, as in
// Kafka, for errors found before the read. In all other cases the list is null.
var noneAborted = []record.AbortedTxn{}

// moveErrorsToEnd moves partitions with errors behind the others. Kafka returns partitions in this
// order, and keeps it in fetch sessions.
func (o *fetchOp) moveErrorsToEnd() {
	wrong := func(p fetchPart) bool { return p.code != protocol.None }
	first := slices.IndexFunc(o.parts, wrong)
	if first < 0 {
		return
	}
	parts := slices.Clone(o.parts[first:])
	wants := slices.Clone(o.fetch.Parts[first:])
	at := first
	for _, bad := range [...]bool{false, true} {
		for i := range parts {
			if wrong(parts[i]) == bad {
				o.parts[at] = parts[i]
				o.fetch.Parts[at] = wants[i]
				at++
			}
		}
	}
}

// readOrder sorts the partitions of an incremental request as its session and moveErrorsToEnd do.
// A backlog takes precedence over the turn in the session.
type readOrder fetchOp

func (o *readOrder) Len() int { return len(o.parts) }

func (o *readOrder) Less(i, j int) bool {
	if a, b := o.parts[i].code != protocol.None, o.parts[j].code != protocol.None; a != b {
		return b
	}
	if a, b := o.parts[i].backlog, o.parts[j].backlog; a != b {
		return a < b
	}
	return o.fetch.Parts[i].Before(&o.fetch.Parts[j])
}

func (o *readOrder) Swap(i, j int) {
	o.parts[i], o.parts[j] = o.parts[j], o.parts[i]
	o.fetch.Parts[i], o.fetch.Parts[j] = o.fetch.Parts[j], o.fetch.Parts[i]
}

// Release releases the buffers of the log, and returns the operation to the pool.
func (o *fetchOp) Release() {
	o.releaseBuffers()
	o.s = nil
	o.session, o.hooks = nil, hooks{}
	o.image = nil
	o.quota = nil
	o.origin.Put(o)
}
