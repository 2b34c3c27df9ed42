package replica

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/internal/sys/budget"
	"weir/internal/text/repeats"
)

const (
	// memoryPerProducer is how much of the memory limit allows one live producer in one partition: ten
	// times its state, with its entries in the map and in a snapshot.
	memoryPerProducer = 10 * 256
	// producerCheckEvery is how often a broker with too many producers looks for idle ones.
	producerCheckEvery = 5 * time.Second
)

// producerLimit applies the rules of partition.ProducerLimit to the brokers that share a memory limit.
// Each of them expires its own producers.
type producerLimit struct {
	most       int // live producers; 0 without a memory limit
	all        *budget.Producers
	isExpiring atomic.Bool
	repeats    repeats.Filter // of warnings
}

func (l *producerLimit) init(b *budget.Budget) {
	l.most, l.all = int(b.Limits.Memory/memoryPerProducer), b.Producers
}

// mostReplayed allows all producers that the broker had before a restart, and those that have expired
// since the snapshots.
func (l *producerLimit) mostReplayed() int { return l.most + l.most/4 }

// excess returns how many producers should expire. Expiry starts at three quarters of the limit, so that
// new producers need not wait for it, and continues down to half.
func (l *producerLimit) excess() int {
	if n := int(l.all.Live.Load() + l.all.Replayed.Load()); n > l.most/4*3 {
		return n - l.most/2
	}
	return 0
}

// producerAccount is what a replica has added to the counts of the process. replica.mu guards it.
type producerAccount struct {
	m              *Manager
	live, replayed int
	sum            atomic.Int64 // of both, for copyLimit
}

// NowMs implements partition.ProducerLimit.
func (a *producerAccount) NowMs() int64 { return a.m.steadyMs() }

// Admits implements partition.ProducerLimit.
func (a *producerAccount) Admits() bool {
	return int(a.m.producers.all.Live.Load()) < a.m.producers.most
}

// KeepReplayed implements partition.ProducerLimit. It counts immediately, because many logs can be
// loading. A partition that comes after the others have taken everything still gets a share.
func (a *producerAccount) KeepReplayed(n int) int {
	m := a.m
	a.set(a.live, n)
	keep := m.producers.mostReplayed() - (int(m.producers.all.Replayed.Load()) - n)
	if n > keep {
		keep = max(keep, m.producers.most/2/m.countLogs())
	}
	if n > keep {
		m.warnOfProducers(producersTrimmed)
	}
	return keep
}

// set changes the counts, and starts to expire producers when they become too many.
func (a *producerAccount) set(live, replayed int) {
	if live == a.live && replayed == a.replayed {
		return
	}
	m := a.m
	hadExcess := m.producers.excess() > 0
	m.producers.all.Live.Add(int64(live - a.live))
	m.producers.all.Replayed.Add(int64(replayed - a.replayed))
	a.live, a.replayed = live, replayed
	a.sum.Store(int64(live + replayed))
	if !hadExcess && m.producers.excess() > 0 && !m.closed.Load() {
		m.busy.Go(m.expireIdleProducers)
	}
}

// copyLimit is the partition.ProducerLimit for a copy of a replica's log. It is not counted. It keeps
// the producers that the replica knows, with a margin, because the copy passes through earlier states.
type copyLimit struct{ *producerAccount }

// KeepReplayed implements partition.ProducerLimit.
func (l copyLimit) KeepReplayed(int) int { return 2*int(l.sum.Load()) + 1000 }

// limitForCopies returns r's copyLimit, or nil without a memory limit.
func (r *replica) limitForCopies() partition.ProducerLimit {
	if r.m.producers.most == 0 {
		return nil
	}
	return copyLimit{&r.producers}
}

// countProducers updates r's account. The caller holds r.mu.
func (r *replica) countProducers() {
	switch m := r.m; {
	case m.producers.most == 0:
	case r.p == nil || m.closed.Load():
		r.producers.set(0, 0)
	default:
		r.producers.set(r.p.CountProducers())
	}
}

// countLogs estimates how many logs the broker has. The result is positive.
func (m *Manager) countLogs() int {
	m.timers.mu.Lock()
	idle := len(m.idleLogs)
	m.timers.mu.Unlock()
	return max(idle, m.replicas.count(), 1)
}

// expireIdleProducers expires the longest-idle producers of all partitions, if there are too many.
func (m *Manager) expireIdleProducers() {
	l := &m.producers
	if l.excess() == 0 || l.isExpiring.Swap(true) {
		return
	}
	defer l.isExpiring.Store(false)
	cutoff, ok := m.countIdleProducers().Cutoff(l.excess())
	if !ok {
		return
	}
	m.visitLocked(taskProducers, func(r *replica, _ *partition.Effects) {
		if r.p != nil {
			r.p.ExpireIdleProducers(cutoff)
			r.saveExpiry()
		}
	})
	m.warnOfProducers(producersExpired)
}

func (m *Manager) countIdleProducers() partition.IdleProducers {
	var mu sync.Mutex // a visit that a hung directory has left behind can still count
	idle := partition.IdleProducers{}
	m.visitLocked(taskProducers, func(r *replica, _ *partition.Effects) {
		mu.Lock()
		defer mu.Unlock()
		if r.p != nil {
			r.p.CountIdleProducers(idle)
		}
	})
	mu.Lock()
	defer mu.Unlock()
	return maps.Clone(idle)
}

// saveExpiry must follow the expiry of producers. The caller holds r.mu.
func (r *replica) saveExpiry() {
	if err := r.p.SaveExpiry(); err != nil {
		r.logError("producer state could not be saved", err)
	}
}

// The warnings of the limit.
const (
	producersExpired  = "idle producers expire before producer.id.expiration.ms, because their state needs too much memory"
	producersRejected = "new producers are rejected until others have been idle for five minutes, because their state needs too much memory"
	producersTrimmed  = "a log has more producers than fit into memory, so the earliest expire, and their retries are no longer recognized"
)

func (m *Manager) warnOfProducers(message string) {
	if l := &m.producers; l.repeats.IsNew(m.cfg.Now(), errorLogPause, message) {
		m.log.Warn(message, "producers", l.all.Live.Load()+l.all.Replayed.Load(), "limit", l.most,
			"memory", m.cfg.Budget.Limits.DescribeMemory(),
			"fix", "a producer counts once for each partition: reuse producers, or raise the memory limit")
	}
}
