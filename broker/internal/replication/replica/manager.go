package replica

import (
	"context"
	"log/slog"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/broker/metrics"
	"weir/config"
	"weir/controller"
	"weir/internal/report/nodehealth"
	"weir/internal/sys/budget"
	"weir/internal/sys/steady"
	"weir/protocol"
	"weir/wal"
	"weir/wal/vfs"
)

// Timer is a timer that AfterFunc has started, such as a *time.Timer.
type Timer interface{ Stop() bool }

// Config configures a Manager. NodeID and Dirs are required; the zero value of every other field is
// usable.
type Config struct {
	NodeID int32
	Static *config.Static // nil uses the defaults
	Dirs   []DirConfig    // log.dirs; at least one directory
	FS     vfs.FS         // nil uses the file system of the operating system
	Log    *slog.Logger   // nil discards messages
	Budget *budget.Budget // nil uses a part of the process's budget
	Now    func() time.Time
	// AfterFunc starts a timer. nil uses time.AfterFunc.
	AfterFunc func(d time.Duration, f func()) Timer
	// OpenStore opens a log directory. nil uses OpenWAL.
	OpenStore func(d DirConfig, o wal.Options) (Store, error)
	// AlterISR sends a proposal to the controller and calls answered once, from any goroutine. It
	// must not block. It may be nil if there are no other brokers.
	AlterISR func(p *partition.Proposal, answered func(*partition.Answer))
	// Dial connects to the leader of a partition, within a bounded time. It may be nil if there are
	// no other brokers.
	Dial func(broker int32) (Leader, error)
	// Older returns the older part of a partition, whose records lie elsewhere, or nil. It must not
	// block. It may be nil if all records are on this broker.
	Older func(topic string, id partition.ID) remotelog.Part
	// WasDeleted reports whether the metadata proves that a topic was deleted. The first Apply
	// removes the logs of such topics, and sets other unknown logs aside. nil proves nothing.
	WasDeleted func(topic protocol.UUID) bool
	// WasMoved reports whether the metadata proves that a log is obsolete, which the first image assigns to
	// other brokers. If it is nil, that image is proof enough.
	WasMoved func(controller.PartitionID) bool
	// OnDirs is called when a log directory goes offline or comes back. The call may come from any
	// goroutine, also before Open has returned or after it has failed, and is made without locks.
	OnDirs func()
	// HealthChanged is called when the result of Damaged changes, from any goroutine and without
	// locks. It may be nil.
	HealthChanged func()
	// OnSteppedBack is called when a hung directory has lost leaderships. Requests that have waited
	// since before the hang was noticed cannot be interrupted, so their clients must reconnect.
	OnSteppedBack func()
	// ScrubMetadata verifies the node's metadata for a requested scrub, and returns the files that it
	// has replaced. It may be nil.
	ScrubMetadata func() ([]string, error)
	// AskReplica asks another broker for intact batches, which its Manager.Offer returns. It may be
	// nil if there are no other brokers.
	AskReplica func(ctx context.Context, broker int32, q *partition.RepairRequest) (*partition.RepairOffer, error)
	// OnPlaced is called when this broker has chosen a directory that the metadata does not have
	// for the partition. It must not block.
	OnPlaced func(id partition.ID, dir protocol.UUID)
}

// DirConfig is one log directory.
type DirConfig struct {
	Path string
	ID   protocol.UUID    // directory.id in the directory's meta.properties
	Disk *nodehealth.Disk // nil is always healthy
}

// Manager manages the partitions of this broker. It implements the interface Replicas of
// broker/internal/request/api, and is safe for concurrent use. A partition takes no memory until it is first used.
// Then its metadata is read from the newest image, and its log is loaded.
type Manager struct {
	cfg         Config
	log         *slog.Logger
	settings    atomic.Pointer[partition.Settings]
	dirs        []*dir
	choosingDir sync.Mutex // held while a directory is chosen for a log
	replicas    replicas
	topics      topicCache
	timers      timers
	fetchers    fetchers
	moves       moves
	olderReads  olderReads
	throttles   throttles
	cleaner     cleaner
	repairs     repairs
	producers   producerLimit
	postponed   atomic.Int64 // metadata changes in all schedulers
	scrubs      scrubs
	// idleLogs are the logs with data that have not been loaded since the start. timers.mu guards
	// them.
	idleLogs []partition.ID
	// fixtureEnds has the offset after the records of the fixtures, for each partition.
	fixtureEnds atomic.Pointer[map[partition.ID]int64]

	// hasServed is set once the broker has been unfenced. Incomplete is not called after that, even
	// if the broker is fenced again.
	hasServed atomic.Bool

	started        bool     // set by the first Apply
	logDirsChecked bool     // logs without a partition were removed; only used by Apply
	replaced       sync.Map // the names of logs, see keepReplaced
	closed         atomic.Bool
	ctx            context.Context // ends when the manager is closed
	cancel         context.CancelFunc
	busy           sync.WaitGroup // running syncs, snapshots and timers
	image          atomic.Pointer[controller.Image]
}

// Open opens the log directories. It fails if another process has locked one of them, or if none
// can be opened. A single directory that fails is offline, with its partitions. No request is
// served before the first Apply.
func Open(cfg Config) (*Manager, error) {
	setDefaults(&cfg)
	m := &Manager{cfg: cfg, log: cfg.Log}
	m.timers.afterFunc, m.timers.busy = cfg.AfterFunc, &m.busy
	m.replicas.init()
	m.producers.init(cfg.Budget)
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.cleaner.m = m
	m.cleaner.delays = map[*replica]cleanDelay{}
	m.fetchers.init(m)
	for _, t := range []*throttle{&m.throttles.leader, &m.throttles.follower} {
		t.init(cfg.Static.Int("replication.quota.window.num"),
			cfg.Static.Int64("replication.quota.window.size.seconds")*1000)
	}
	m.repairs.init(m)
	m.moves.init(m)
	m.olderReads.init(m)
	m.image.Store(controller.NewImage())
	m.readSettings(controller.NewImage())
	m.topics.byID = make(map[protocol.UUID]*topic)
	m.topics.meters = make(map[protocol.UUID]*metrics.Topic)
	if err := m.openDirs(); err != nil {
		return nil, err
	}
	m.scrubs.init(m)
	return m, nil
}

func setDefaults(cfg *Config) {
	if cfg.Budget == nil {
		cfg.Budget = budget.ForNode()
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.AfterFunc == nil {
		cfg.AfterFunc = func(d time.Duration, f func()) Timer { return time.AfterFunc(d, f) }
	}
	if cfg.OpenStore == nil {
		cfg.OpenStore = OpenWAL
	}
}

// worthSaving is how many bytes of a log the next start may scan. Close saves a snapshot only for
// logs with more.
const worthSaving = 64 << 10

// Close saves snapshots, so that the next start is fast, and closes the log directories. Waiting
// requests fail with NOT_LEADER_OR_FOLLOWER, so that clients look for another leader.
func (m *Manager) Close() error {
	if m.closed.Swap(true) {
		return nil
	}
	m.cancel()
	m.fetchers.close()
	m.timers.stop()
	m.repairs.stop()
	m.moves.close()
	m.olderReads.stop()
	// A goroutine that saw closed unset holds r.mu until it has called busy.Add. Locking every
	// replica once waits for all of them.
	m.replicas.forEach(func(r *replica) {
		r.mu.Lock()
		defer r.mu.Unlock()
	})
	m.busy.Wait()
	m.replicas.forEach(func(r *replica) {
		e := takeEffects()
		r.mu.Lock()
		if r.p != nil {
			if (r.p.Unsaved() >= worthSaving || r.p.Incomplete()) && !r.dir.Load().offline.Load() {
				if err := r.p.SaveSnapshot(); err != nil {
					m.log.Warn("producer state could not be saved", "partition", r.name, "error", err)
				}
			}
			r.p.Fail(protocol.NotLeaderOrFollower, e)
		}
		r.mu.Unlock()
		completeWaiters(e)
		putEffects(e)
	})
	m.noteHints()
	return m.closeDirs()
}

func (m *Manager) nowMs() int64 { return m.cfg.Now().UnixMilli() }

// steadyMs returns the time for pauses, which must not last longer when the system clock is set.
func (m *Manager) steadyMs() int64 { return steady.Ms(m.cfg.Now()) }

// leaderHint is the current leader, for a client that sent its request to the wrong broker.
type leaderHint struct {
	leader, epoch int32
}

var noHint = leaderHint{-1, -1}

// withReplica locks the partition, which is loaded if necessary, and calls use. It returns the
// reason if the partition cannot be used.
func (m *Manager) withReplica(id partition.ID, use func(*replica)) (protocol.Code, leaderHint) {
	if m.postponedIn(id) != nil {
		return m.unresponsive(id)
	}
	for {
		r := m.replicas.get(id)
		if r == nil {
			var code protocol.Code
			var h leaderHint
			if r, code, h = m.createReplica(id); r == nil {
				return code, h
			}
		}
		// If r was removed, a newer metadata image may assign the partition to this broker again.
		if !r.lockUnlessHung() {
			return m.unresponsive(id)
		}
		if code, removed := r.useAndUnlock(use); !removed {
			return code, noHint
		}
	}
}

// changeReplica is like withReplica, and carries out the effects of the change.
func (m *Manager) changeReplica(
	id partition.ID, change func(*replica, *partition.Effects),
) (protocol.Code, leaderHint) {
	e := takeEffects()
	defer putEffects(e)
	var changed *replica
	code, h := m.withReplica(id, func(r *replica) {
		change(r, e)
		r.finishLocked(e)
		changed = r
	})
	if changed != nil {
		changed.finishUnlocked(e)
	}
	return code, h
}

// createReplica creates the replica of a partition that the metadata assigns to this broker.
func (m *Manager) createReplica(id partition.ID) (*replica, protocol.Code, leaderHint) {
	img := m.image.Load()
	t := img.TopicByID(id.Topic)
	p := t.Partition(id.Partition)
	if p == nil || m.closed.Load() {
		return nil, protocol.UnknownTopicOrPartition, noHint
	}
	if !slices.Contains(p.Replicas, m.cfg.NodeID) {
		return nil, protocol.NotLeaderOrFollower, leaderHint{p.Leader, p.LeaderEpoch}
	}
	r := &replica{m: m, id: id, name: logName(t.Name, id), retainAtMs: math.MinInt64}
	r.mu.r, r.producers.m = r, m
	return m.replicas.add(r), protocol.None, noHint
}

// effectsPool saves an allocation for each Produce and Fetch.
var effectsPool = sync.Pool{New: func() any { return new(partition.Effects) }}

func takeEffects() *partition.Effects { return effectsPool.Get().(*partition.Effects) }

func putEffects(e *partition.Effects) {
	e.Reset()
	effectsPool.Put(e)
}

// Broker implements partition.Brokers with the newest metadata image.
func (m *Manager) Broker(id int32) (epoch int64, alive, eligible bool) {
	b := m.image.Load().Broker(id)
	if b == nil {
		return -1, false, false
	}
	return b.Epoch, !b.Fenced, !b.Fenced && !b.ShuttingDown
}
