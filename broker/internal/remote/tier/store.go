package tier

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/broker/internal/replication/replica"
	"weir/config"
	"weir/controller"
	"weir/internal/sys/budget"
	"weir/protocol"
	"weir/wal"
)

// Config configures a Store. All fields are required. The functions are called only after Connect.
type Config struct {
	Settings  *config.Static
	Options   *Options
	Memory    budget.Lease // for the caches; Close releases it
	Bucket    Bucket
	ClusterID func() string
	NodeID    int32
	// Newest waits until this node has all metadata of the active controller, and returns it.
	Newest func(context.Context) (*controller.Image, error)
	// WasDeleted reports whether the metadata proves that a topic was deleted.
	WasDeleted func(topic protocol.UUID) bool
	Log        *slog.Logger
	Now        func() time.Time
}

// Replicas are the partitions of this broker.
type Replicas interface {
	Copyable(id partition.ID) (replica.Copyable, protocol.Code)
	Copied(id partition.ID)
	Suspect(id partition.ID, offset int64)
}

// Store keeps the older records of this broker's partitions in a bucket.
type Store struct {
	reads
	cfg      Config
	replicas Replicas
	image    atomic.Pointer[controller.Image]
	log      *slog.Logger
	// takesOver allows this cluster to delete the objects of the lost cluster that it continues.
	takesOver bool
	ctx       context.Context // until Close
	cancel    context.CancelFunc

	runMu   sync.Mutex
	closed  bool
	running sync.WaitGroup

	mu     sync.Mutex
	parts  map[partition.ID]*part
	topics map[protocol.UUID]savedTopic
	// lost are topics of lost clusters that the bucket may not list yet. Only the periodic work
	// uses them, after the start of the broker.
	lost lostTopics
	// unknown are the topics in the bucket that the sweep has kept and logged.
	unknown lostTopics

	copiers  slots // for partitions that are maintained at the same time
	copyRate rate
	outages  remotelog.Outages
	sweepAt  time.Time // when objects of deleted topics are looked for again
	openedAt time.Time
	// Until this time, each task looks for objects of deleted topics. An upload that was running
	// when its topic was deleted may have added an object later.
	sweepsUntil time.Time
	// deleted gets a value when a topic in tiered storage was deleted.
	deleted chan struct{}
	// isDescribed is set if the bucket has a description of this cluster.
	isDescribed atomic.Bool

	check     atomic.Pointer[historyCheck]
	marked    *markedBucket // is cfg.Bucket
	abandoned sync.Map      // the prefixes that reportAbandoned has logged
}

// New returns a Store. Connect must be called next.
func New(cfg Config) *Store {
	s := &Store{
		cfg:       cfg,
		log:       cfg.Log,
		parts:     map[partition.ID]*part{},
		deleted:   make(chan struct{}, 1),
		topics:    map[protocol.UUID]savedTopic{},
		takesOver: cfg.Settings.Bool("remote.restore.take.over"),
		openedAt:  cfg.Now(),
	}
	s.marked = &markedBucket{Bucket: cfg.Bucket, s: s}
	s.cfg.Bucket = s.marked
	s.image.Store(controller.NewImage())
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.reads.cfg, s.reads.ctx = &s.cfg, s.ctx
	s.reads.spawn = s.spawn
	s.chunks.limit = cfg.Options.CacheBytes
	s.indexes.limit = cfg.Options.IndexCacheBytes
	s.outages.Pause = outagePause
	s.applySettings(&config.Layers{Static: cfg.Settings})
	return s
}

// outagePause is how long an error must not have occurred before it is logged again. The periodic
// work repeats it for each partition.
const outagePause = 10 * time.Minute

// startPatience is how long errors after the start of the broker are only warnings. Often the store
// starts at the same time.
const startPatience = 20 * time.Second

// logError logs an error of the periodic work once for each outage.
func (s *Store) logError(what, topic string, partition int32, err error) {
	now := s.cfg.Now()
	level := slog.LevelError
	if now.Sub(s.openedAt) < startPatience {
		level = slog.LevelWarn
		what += " yet"
	}
	if s.ctx.Err() == nil && s.outages.NoteError(fmt.Errorf("%s: %w", what, err), now.UnixMilli()) {
		s.log.Log(s.ctx, level, "tiered storage: "+what, "topic", topic, "partition", partition, "error", err)
	}
}

// Apply handles a new metadata image. It is a raft.Subscriber, and must get each image before the
// replica manager does, which then asks for the older part of a new partition.
func (s *Store) Apply(old, img *controller.Image, d *controller.Delta) {
	s.image.Store(img)
	if d != nil && slices.ContainsFunc(d.Deleted, func(t *controller.Topic) bool { return IsTiered(old, t) }) {
		select {
		case s.deleted <- struct{}{}:
		default: // run will see this deletion, too
		}
	}
	l := img.Layers(s.cfg.Settings, s.cfg.NodeID)
	s.applySettings(&l)
}

// applySettings applies the settings that can change while the broker runs.
func (s *Store) applySettings(l *config.Layers) {
	s.readers.setLimit(int(l.Int64("remote.log.reader.threads")))
	s.copiers.setLimit(int(l.Int64("remote.log.manager.copier.thread.pool.size")))
	s.copyRate.setLimit(min(l.Int64("remote.log.manager.copy.max.bytes.per.second"), s.cfg.Options.CopyRate))
	s.fetchRate.setLimit(l.Int64("remote.log.manager.fetch.max.bytes.per.second"))
}

// Connect gives the store the partitions of this broker. Before, no partition may be used.
func (s *Store) Connect(r Replicas) { s.replicas = r }

// Start begins to upload and delete objects.
func (s *Store) Start() { s.spawn(s.run) }

// spawn starts a goroutine for which Close waits. It returns false if the store is closed.
func (s *Store) spawn(f func()) bool {
	s.runMu.Lock()
	defer s.runMu.Unlock()
	if !s.closed {
		s.running.Go(f)
	}
	return !s.closed
}

// Close ends all work. Uploads that are not complete leave nothing behind.
func (s *Store) Close() {
	s.cancel()
	s.runMu.Lock()
	s.closed = true
	s.cfg.Memory.Release()
	s.runMu.Unlock()
	s.running.Wait()
}

// Part returns the older part of a partition. It is the Older of replica.Config.
func (s *Store) Part(_ string, id partition.ID) remotelog.Part { return s.part(id) }

func (s *Store) part(id partition.ID) *part {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.parts[id]
	if p == nil {
		img := s.image.Load()
		t := img.TopicByID(id.Topic)
		var origins []origin
		if t != nil {
			origins = originsOf(img, t, s.cfg.Options.Prefix, id)
		}
		p = newPart(s, id, t != nil && IsTiered(img, t), origins)
		s.parts[id] = p
	}
	return p
}

// run does the periodic work until Close.
func (s *Store) run() {
	interval := taskInterval(s.cfg.Settings)
	for {
		s.startTasks() // a partition with much to upload must not delay the others
		s.refreshMark()
		s.sweep()
		next := time.NewTimer(interval)
		for isDue := false; !isDue; {
			select {
			case <-s.ctx.Done():
				return
			case <-s.deleted:
				s.sweepsUntil = s.cfg.Now().Add(time.Minute)
				s.sweep()
			case <-next.C:
				isDue = true
			}
		}
	}
}

// startTasks looks for work in all partitions of this broker, several at the same time.
func (s *Store) startTasks() *sync.WaitGroup {
	img := s.image.Load()
	tasks := new(sync.WaitGroup)
	for t := range img.Topics() {
		if !IsTiered(img, t) {
			continue
		}
		for n, meta := range t.Partitions {
			if !slices.Contains(meta.Replicas, s.cfg.NodeID) {
				continue
			}
			leave, err := s.copiers.enter(s.ctx)
			if err != nil {
				return tasks
			}
			tasks.Add(1)
			if !s.spawn(func() {
				defer tasks.Done()
				defer leave()
				s.maintain(img, t, s.part(partition.ID{Topic: t.ID, Partition: int32(n)}))
			}) {
				tasks.Done()
			}
		}
	}
	return tasks
}

// IsTiered reports whether a topic uses tiered storage. The setting has no default of the broker.
func IsTiered(img *controller.Image, t *controller.Topic) bool {
	return strings.EqualFold(img.Config(controller.TopicConfig, t.Name)["remote.storage.enable"], "true")
}

// followEvery returns how often a follower looks for new objects: at every second run of the
// periodic work, or once a minute if that is sooner. Each list costs a request.
func followEvery(s *config.Static) time.Duration { return min(time.Minute, 2*taskInterval(s)) }

// taskInterval returns how often the periodic work runs.
func taskInterval(s *config.Static) time.Duration {
	return s.Duration("remote.log.manager.task.interval.ms")
}

// follow lists the objects if that has not happened yet, and again if the log has finished segments
// that are not known to be uploaded. Until they are, a follower keeps them.
func (s *Store) follow(p *part, c *replica.Copyable) {
	p.mu.Lock()
	p.dropped = nil // the leader deletes them
	p.mu.Unlock()
	now := s.cfg.Now()
	segments, err := wal.FinishedSegments(c.Log, max(p.Highest()+1, c.Start))
	if err != nil || len(segments) == 0 && p.view.Load().listed || now.Sub(p.followedAt) < p.followPause() {
		return
	}
	p.followedAt = now
	if isNew, err := p.relist(s.ctx); err == nil && isNew {
		p.followTook = s.cfg.Now().Sub(now)
		s.replicas.Copied(p.id)
	}
}

// followPause returns the interval between a follower's lists. It grows with their latency, up to a
// minute. Otherwise these lists, which only free disk space, would saturate a slow store when the task
// interval is short, and delay reads and uploads.
func (p *part) followPause() time.Duration {
	return max(followEvery(p.s.cfg.Settings), min(time.Minute, 20*p.followTook))
}

// maintain does what is due in a partition. Only its leader changes the bucket.
func (s *Store) maintain(img *controller.Image, t *controller.Topic, p *part) {
	if !p.working.TryLock() {
		return // the last task still runs
	}
	defer p.working.Unlock()
	c, code := s.replicas.Copyable(p.id)
	if code != protocol.None || c.Log == nil || !c.Config.Tiered {
		return
	}
	if !c.IsLeader {
		s.follow(p, &c)
		return
	}
	p.beginMeasuring(c.LeaderEpoch)
	if err := p.list(s.ctx, &c); err != nil {
		s.logError("cannot list the objects of a partition", t.Name, p.id.Partition, err)
		return
	}
	if err := s.describeTopic(img, t, p.id.Partition); err != nil {
		s.logError("cannot upload the configs of a topic", t.Name, p.id.Partition, err)
		return
	}
	s.reportAbandoned(s.partitionPrefix(p.id), p.abandoned)
	if err := s.settle(p, &c); err != nil {
		if !errors.Is(err, errDeposed) {
			s.logError("cannot mark abandoned objects", t.Name, p.id.Partition, err)
		}
		return
	}
	p.cutIn.Store(c.LeaderEpoch)
	if err := s.copySegments(p, &c); err != nil {
		s.logError("cannot upload a segment", t.Name, p.id.Partition, err)
	}
	if err := s.expire(t.Name, p, &c); err != nil {
		s.logError("cannot delete old objects", t.Name, p.id.Partition, err)
	}
	p.reportMissing(t.Name, &c)
	p.measureSize(&c)
}
