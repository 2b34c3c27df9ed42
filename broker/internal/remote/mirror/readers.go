package mirror

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/broker/internal/remote/source"
	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/internal/sys/steady"
	"weir/protocol"
)

// readers read the partitions that this broker leads from the source. There is a reader for each
// broker of the source. New partitions have no reader, nor do partitions that their reader could
// not read. The goroutine of run gives each of them a reader.
type readers struct {
	cfg     *Config
	source  *source.Client
	changed chan struct{} // the metadata has changed, or a partition has lost its reader
	running sync.WaitGroup

	mu       sync.Mutex
	mirrors  map[partition.ID]*mirror // all followed partitions that this broker leads
	byBroker map[int32]*reader

	problems problems
}

// mirror is a partition that this broker leads and that follows the source.
type mirror struct {
	id   partition.ID
	name source.TopicPartition
	of   protocol.UUID // the topic's id at the source; zero if it has none

	reader *reader // nil while it is placed; readers.mu guards it

	// The fields below belong to the reader, or without one to the goroutine of readers.run.
	end       int64 // of the log here
	lastEpoch int32
	isKnown   bool  // end and lastEpoch are up to date
	progress  int64 // steady time of the last change of end
	isLost    bool  // the reader gives it up
	doubt     doubt
	// endsEarlyMs is the steady time since when the source ends before this cluster, or 0.
	endsEarlyMs  int64
	hasNoHistory bool  // the source does not know the leader epochs of its records
	retryMs      int64 // steady time of the next attempt
	failures     int

	isEmpty    bool                // the log here has no records, if isKnown
	wasEmpty   controller.CaughtUp // when this leader last fetched into an empty log
	compaction compaction          // of the source, when the partition was placed

	sourceEnd atomic.Int64 // -1 if it is not known
	problem   atomic.Int32 // the protocol.Code that keeps the partition from being read
}

func (x *readers) init(c *Config, client *source.Client) {
	x.cfg = c
	x.source = client
	x.changed = make(chan struct{}, 1)
	x.mirrors = map[partition.ID]*mirror{}
	x.byBroker = map[int32]*reader{}
	x.problems.log = c.Log
}

const (
	// placePause is the shortest pause between two attempts to place partitions.
	placePause = 50 * time.Millisecond
	maxPause   = 2 * time.Second
	idlePause  = 10 * time.Second
)

// run places partitions until ctx is done.
func (x *readers) run(ctx context.Context) {
	defer x.running.Wait()
	for ctx.Err() == nil {
		x.findMirrors(x.cfg.image())
		wait := x.placeMirrors(ctx)
		pause(ctx, placePause, nil)
		pause(ctx, wait, x.changed)
	}
}

// findMirrors updates the partitions that this broker has to read.
func (x *readers) findMirrors(img *controller.Image) {
	wanted := map[partition.ID]bool{}
	x.mu.Lock()
	defer x.mu.Unlock()
	followed(img, func(t *controller.Topic, _ string) {
		for n := range t.Partitions {
			id := partition.ID{Topic: t.ID, Partition: int32(n)}
			if t.Partitions[n].Leader != x.cfg.NodeID {
				continue
			}
			wanted[id] = true
			if x.mirrors[id] == nil {
				m := &mirror{
					id:   id,
					name: source.TopicPartition{Topic: t.Name, Partition: int32(n)},
					of:   sourceID(img, t.Name),
				}
				m.sourceEnd.Store(-1)
				x.mirrors[id] = m
			}
		}
	})
	for id, m := range x.mirrors {
		if !wanted[id] {
			delete(x.mirrors, id)
			m.reader.remove(m)
		}
	}
}

// placeMirrors gives each partition without a reader to the reader of its leader. It returns when
// to try again.
func (x *readers) placeMirrors(ctx context.Context) time.Duration {
	now := steady.Ms(x.cfg.Now())
	wait := idlePause
	var due []*mirror
	x.mu.Lock()
	for _, m := range x.mirrors {
		switch {
		case m.reader != nil:
		case m.retryMs > now:
			wait = min(wait, time.Duration(m.retryMs-now)*time.Millisecond)
		default:
			due = append(due, m)
		}
	}
	x.mu.Unlock()
	if len(due) == 0 {
		return wait
	}
	names := map[string]bool{}
	for _, m := range due {
		names[m.name.Topic] = true
	}
	topics := slices.Sorted(maps.Keys(names))
	err := x.source.RefreshTopics(ctx, topics)
	if err == nil {
		err = x.readCompaction(ctx, topics, due)
	}
	if ctx.Err() != nil {
		return 0
	}
	x.problems.noteCluster(err)
	if err != nil {
		for _, m := range due {
			x.postpone(m, codeOf(err))
		}
		return min(wait, maxPause)
	}
	x.findOffsets(ctx, due)
	for _, m := range due {
		x.place(ctx, m)
	}
	return min(wait, maxPause)
}

// codeOf returns the code that an error of the source has, or NETWORK_EXCEPTION.
func codeOf(err error) protocol.Code {
	var code protocol.Code
	if errors.As(err, &code) && code != protocol.None {
		return code
	}
	return protocol.NetworkException
}

// place gives a partition to the reader of its leader.
func (x *readers) place(ctx context.Context, m *mirror) {
	if m.doubt != noDoubt {
		return // findOffsets has postponed it
	}
	t := x.source.Topic(m.name.Topic)
	if t != nil && isOther(t.ID, m.of) {
		x.postpone(m, protocol.InconsistentTopicID)
		return
	}
	l, err := x.source.Leader(m.name)
	switch {
	case err != nil:
		x.postpone(m, codeOf(err))
		return
	case l.Broker < 0:
		x.postpone(m, protocol.LeaderNotAvailable)
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.mirrors[m.id] != m {
		return
	}
	r := x.byBroker[l.Broker]
	if r == nil {
		r = newReader(x, l.Broker)
		x.byBroker[l.Broker] = r
		x.running.Go(func() { r.run(ctx) })
	}
	m.reader = r
	r.add(m)
}

// postpone tries to place a partition again after a pause.
func (x *readers) postpone(m *mirror, code protocol.Code) {
	m.failures++
	wait := min(placePause<<min(m.failures-1, 10), maxPause)
	m.retryMs = steady.Ms(x.cfg.Now()) + wait.Milliseconds()
	// Leaders change often, and that takes a moment.
	if m.failures > patientFailures || !code.Retriable() {
		m.problem.Store(int32(code))
		x.problems.noteTopic(m.name.Topic, code)
	}
}

// patientFailures is the number of consecutive attempts that may fail before the source counts as
// unable to serve a partition. They take some seconds.
const patientFailures = 6

// giveUp takes partitions from their reader, so that they are placed again.
func (x *readers) giveUp(all []*mirror) {
	if len(all) == 0 {
		return
	}
	x.mu.Lock()
	for _, m := range all {
		m.isLost = false
		m.reader = nil
	}
	x.mu.Unlock()
	wake(x.changed)
}

// removeIfIdle removes a reader without partitions.
func (x *readers) removeIfIdle(r *reader) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !r.isIdle() {
		return false
	}
	delete(x.byBroker, r.broker)
	return true
}

// sourceEnds asks the source where partitions end. What the readers know can be half a second old,
// and the source may have ended since.
func (x *readers) sourceEnds(ctx context.Context, ids []partition.ID) []partition.OffsetResult {
	ends := make([]partition.OffsetResult, len(ids))
	var names []source.TopicPartition
	var topics []protocol.UUID // their ids at the source
	var asked []int            // the indexes of names in ids
	x.mu.Lock()
	for i, id := range ids {
		m := x.mirrors[id]
		if m == nil {
			ends[i] = partition.NoOffset(protocol.NotLeaderOrFollower)
			continue
		}
		ends[i] = partition.NoOffset(protocol.Code(m.problem.Load()))
		ends[i].Offset = m.sourceEnd.Load()
		if ends[i].Code == protocol.None {
			names = append(names, m.name)
			topics = append(topics, m.of)
			asked = append(asked, i)
		}
	}
	x.mu.Unlock()
	if len(names) == 0 {
		return ends
	}
	now, err := x.source.Ends(ctx, names)
	if err == nil {
		err = checkIdentity(ctx, x.source, names, topics, now)
	}
	for n, i := range asked {
		switch {
		case err != nil:
			ends[i].Code = codeOf(err)
		case now[n].Code != protocol.None:
			ends[i].Code = now[n].Code
		default:
			ends[i] = now[n]
			if names[n].Partition == 0 && x.lacksPartitions(names[n].Topic) {
				ends[i].Code = protocol.InvalidPartitions
			}
		}
	}
	return ends
}

// lacksPartitions reports whether a topic has more partitions in the source. Clients cannot ask
// about those, so partition 0 reports that the copy is incomplete.
func (x *readers) lacksPartitions(topic string) bool {
	there, here := x.source.Topic(topic), x.cfg.image().Topic(topic)
	return there != nil && here != nil && len(there.Partitions) > len(here.Partitions)
}
