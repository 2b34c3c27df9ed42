package replica

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/protocol"
)

// fetchers are the goroutines that fetch partitions from their leaders. There are up to
// num.replica.fetchers of them for each leader and log directory, each with its own connection. They start when this
// broker is registered, because its Fetch requests contain its broker epoch.
//
// Lock order: fetchers.mu, then fetcher.mu. Neither is held while a partition is being locked.
type fetchers struct {
	m             *Manager
	fetchSettings fetchSettings
	pacer         pacer
	epoch         atomic.Int64 // broker epoch of this broker; -1 until it is registered

	mu          sync.Mutex
	byKey       map[fetcherKey]*fetcher
	byPartition map[partition.ID]*fetcher // the fetcher of each partition
	perLeader   int                       // num.replica.fetchers
	closed      bool
	wg          sync.WaitGroup
}

type fetcherKey struct {
	leader int32
	index  int
	dir    protocol.UUID // zero with one log directory. A hung one must not stop the others' fetchers
	paced  bool          // it copies new replicas for Weir's own moves: see pacer
}

func (x *fetchers) init(m *Manager) {
	s := m.cfg.Static
	x.fetchSettings = fetchSettings{
		waitMs:      s.Int64("replica.fetch.wait.max.ms"),
		minBytes:    int32(s.Int("replica.fetch.min.bytes")),
		maxBytes:    int32(s.Int("replica.fetch.response.max.bytes")),
		partBytes:   int32(s.Int("replica.fetch.max.bytes")),
		backoffMs:   max(s.Int64("replica.fetch.backoff.ms"), 1),
		sizesToLink: !s.IsSet("replica.fetch.max.bytes") && !s.IsSet("replica.fetch.response.max.bytes"),
	}
	x.fetchSettings.setIdleWait(s.Int64("replica.lag.time.max.ms"))
	x.m = m
	x.byKey = map[fetcherKey]*fetcher{}
	x.byPartition = map[partition.ID]*fetcher{}
	x.perLeader = 1
	x.epoch.Store(-1)
}

// setIdleWait sets idleWaitMs: 5 s with the default configs. A follower counts as caught up as of the
// start of its last request, so the wait must leave it most of lagMs to fetch new records.
func (s *fetchSettings) setIdleWait(lagMs int64) {
	s.idleWaitMs = s.waitMs
	if s.minBytes <= 1 { // otherwise the wait also delays records
		s.idleWaitMs = max(s.waitMs, min(10*s.waitMs, lagMs/6))
	}
}

// Registered sets the broker epoch. The first call starts the fetchers.
func (m *Manager) Registered(epoch int64) {
	x := &m.fetchers
	x.mu.Lock()
	defer x.mu.Unlock()
	if first := x.epoch.Swap(epoch) < 0; !first || x.closed {
		return
	}
	for _, f := range x.byKey {
		x.start(f)
	}
}

func (x *fetchers) start(f *fetcher) {
	x.wg.Add(1)
	go func() {
		defer x.wg.Done()
		f.run()
	}()
}

// applyPartition follows the leader that the metadata names for a partition, or stops fetching if
// this broker does not follow it.
func (x *fetchers) applyPartition(t *controller.Topic, n int32) {
	if x.m.cfg.Dial == nil {
		return
	}
	id := partition.ID{Topic: t.ID, Partition: n}
	p := t.Partition(n)
	self := x.m.cfg.NodeID
	if p != nil && p.Leader >= 0 && p.Leader != self && slices.Contains(p.Replicas, self) {
		k := fetcherKey{leader: p.Leader}
		k.paced = slices.Contains(p.Adding, self) && !slices.Contains(p.ISR, self) &&
			x.m.image.Load().IsOwnMove(t, n)
		if len(x.m.dirs) > 1 {
			if d := x.m.dirWithLog(id, logName(t.Name, id)); d != nil {
				k.dir = d.ID
			}
		}
		x.follow(id, k, p.LeaderEpoch)
	} else {
		x.unfollow(id)
	}
}

// applyImage calls applyPartition for all partitions, and applies the settings of img.
func (x *fetchers) applyImage(img *controller.Image) {
	if x.m.cfg.Dial == nil {
		return
	}
	l := x.m.layers(img)
	n := max(int(l.Int64("num.replica.fetchers")), 1)
	x.pacer.setRate(l.Int64("cluster.balance.rate"))
	x.mu.Lock()
	x.perLeader = n
	x.mu.Unlock()
	for t := range img.Topics() {
		for n := range t.Partitions {
			x.applyPartition(t, int32(n))
		}
	}
}

func (x *fetchers) follow(id partition.ID, k fetcherKey, epoch int32) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.closed {
		return
	}
	h := uint32(id.Topic[2])<<8 ^ uint32(id.Topic[7]) ^ uint32(id.Partition)*31
	k.index = int(h % uint32(x.perLeader))
	f := x.byKey[k]
	if f == nil {
		f = newFetcher(x.m, k)
		x.byKey[k] = f
		if x.epoch.Load() >= 0 {
			x.start(f)
		}
	}
	if old := x.byPartition[id]; old != nil && old != f {
		old.removePartition(id)
	}
	x.byPartition[id] = f
	f.addPartition(id, epoch)
}

func (x *fetchers) unfollow(id partition.ID) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if f := x.byPartition[id]; f != nil {
		delete(x.byPartition, id)
		f.removePartition(id)
	}
}

// refresh lets the next Fetch request report the current state of a partition, if this broker
// follows it.
func (x *fetchers) refresh(id partition.ID) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if f := x.byPartition[id]; f != nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.changed = append(f.changed, id)
		if f.isSleeping {
			f.interruptRequest()
		}
	}
}

// removeIfUnused removes a fetcher without partitions. It returns false if the fetcher was given a
// partition in the meantime and must continue.
func (x *fetchers) removeIfUnused(f *fetcher) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.wanted) > 0 && !x.closed {
		return false
	}
	if x.byKey[f.key] == f {
		delete(x.byKey, f.key)
	}
	return true
}

// removeFetcher removes a stopped fetcher.
func (x *fetchers) removeFetcher(f *fetcher) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.byKey[f.key] == f {
		delete(x.byKey, f.key)
	}
}

// wakeFetchersOf ends the pauses of the fetchers of the given brokers. A broker whose metadata has
// changed may be reachable again, or gone.
func (x *fetchers) wakeFetchersOf(brokers []int32) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for k, f := range x.byKey {
		if slices.Contains(brokers, k.leader) {
			f.closeIfStale()
			f.wakeUp()
		}
	}
}

// close ends all fetchers and waits for them.
func (x *fetchers) close() {
	x.mu.Lock()
	x.closed = true
	for _, f := range x.byKey {
		f.stop()
	}
	x.mu.Unlock()
	x.wg.Wait()
}

// interruptPause is the minimum time between two interruptions of a Fetch request that waits at the
// leader.
const interruptPause = 20 * time.Millisecond

// addPartition starts to fetch a partition in the given leader epoch.
func (f *fetcher) addPartition(id partition.ID, epoch int32) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if old, ok := f.wanted[id]; ok && old == epoch {
		return
	}
	f.wanted[id] = epoch
	f.changed = append(f.changed, id)
	f.interruptRequest()
}

// removePartition stops fetching a partition. The partition itself refuses records that are still
// in flight.
func (f *fetcher) removePartition(id partition.ID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.wanted, id)
	f.changed = append(f.changed, id)
	if len(f.wanted) == 0 {
		f.interruptRequest()
	}
}

// interruptRequest wakes the fetcher. If its request is waiting at the leader, interruptRequest
// ends that wait. Otherwise the leader of a new partition would have to wait for the end of
// that request before all replicas can acknowledge a record. The caller holds f.mu.
func (f *fetcher) interruptRequest() {
	f.wakeUp()
	if !f.isWaitingAtLeader || f.isInterrupting {
		return
	}
	f.isInterrupting = true
	now := f.m.steadyMs()
	wait := time.Duration(max(f.interruptedMs+interruptPause.Milliseconds()-now, 0)) * time.Millisecond
	f.m.cfg.AfterFunc(wait, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.isInterrupting = false
		if f.isWaitingAtLeader && len(f.changed) > 0 {
			f.interruptedMs = f.m.steadyMs()
			f.interrupted.Store(true)
			if l, ok := f.conn.(LinkedLeader); ok {
				l.Wake()
			} else {
				f.conn.Close()
			}
		}
	})
}

// wakeUp ends a pause early.
func (f *fetcher) wakeUp() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

func (f *fetcher) stop() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.stopped {
		return
	}
	f.stopped = true
	close(f.stopping)
	if f.conn != nil {
		f.conn.Close()
	}
}
