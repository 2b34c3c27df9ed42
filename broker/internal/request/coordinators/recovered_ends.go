package coordinators

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/replication/partition"
	"weir/controller"
	"weir/protocol"
)

// Settler reconciles the partitions that this broker leads with the coordinators, after a recovery or a loss. It
// reports their ends, which limit the positions of groups, and ends their open transactions (recovered_txns.go).
//
// All progress is in the metadata and the logs, so any later leader continues the work.
type Settler struct {
	cfg    Config
	groups *Groups
	txns   *Txns
	ask    AskCoordinator

	image              atomic.Pointer[controller.Image]
	wakeEnds, wakeTxns chan struct{}
	tracked            sync.Map // since when a coordinator is known to track a txnKey
	audits             sync.Map // the auditedEnd of an auditKey
}

// NewSettler returns a Settler. Its Apply must be subscribed to the metadata before that of txns.
func NewSettler(c Config, groups *Groups, txns *Txns, ask AskCoordinator) *Settler {
	s := &Settler{cfg: c, groups: groups, txns: txns, ask: ask, wakeEnds: make(chan struct{}, 1), wakeTxns: make(chan struct{}, 1)}
	s.image.Store(controller.NewImage())
	return s
}

// Apply handles a new metadata image. It is a raft.Subscriber.
func (s *Settler) Apply(_, img *controller.Image, d *controller.Delta) {
	s.image.Store(img)
	if img.Feature(controller.RecoveryVersion) == 0 {
		return
	}
	hasNewLeader := func(t controller.TopicDelta) bool {
		return slices.ContainsFunc(t.Partitions, func(n int32) bool {
			old := t.Old.Partition(n)
			return old == nil || old.LeaderEpoch != t.Topic.Partition(n).LeaderEpoch
		})
	}
	isEnd := func(r controller.Resource) bool { return r.Type == controller.RecoveryConfig }
	if slices.ContainsFunc(d.Topics, hasNewLeader) || slices.ContainsFunc(d.Configs, isEnd) {
		for _, wake := range []chan struct{}{s.wakeEnds, s.wakeTxns} {
			select {
			case wake <- struct{}{}:
			default:
			}
		}
	}
}

// Run works until ctx ends. The two jobs are independent, because groups must not wait for a transaction coordinator.
func (s *Settler) Run(ctx context.Context) {
	var jobs sync.WaitGroup
	jobs.Go(func() { s.repeat(ctx, s.wakeEnds, 5*time.Second, s.reportEnds) })
	s.repeat(ctx, s.wakeTxns, time.Minute, s.endTxns)
	jobs.Wait()
}

// repeat runs a job after each wake, and then with growing pauses while this broker leads an unsettled partition.
func (s *Settler) repeat(
	ctx context.Context, wake <-chan struct{}, longestPause time.Duration,
	job func(context.Context, *controller.Image, []controller.RecoveredPartition) error,
) {
	const firstPause = 50 * time.Millisecond
	var again <-chan time.Time
	var logged string
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		select {
		case <-ctx.Done():
			return
		case <-wake:
			pause = firstPause
		case <-again:
		}
		img := s.image.Load()
		led := s.ledPartitions(img)
		if again = nil; len(led) == 0 {
			s.audits.Clear()
			continue
		}
		if err := job(ctx, img, led); err != nil && ctx.Err() == nil {
			level := slog.LevelDebug // failures are normal while the nodes start
			if pause == longestPause && err.Error() != logged {
				level, logged = slog.LevelWarn, err.Error()
			}
			s.cfg.Log.Log(ctx, level, "cannot complete the recovery of partitions, will retry; their consumers may wait", "error", err.Error())
		}
		again = time.After(pause)
	}
}

func (s *Settler) ledPartitions(img *controller.Image) (led []controller.RecoveredPartition) {
	for p := range img.Unsettled() {
		if img.Partition(p.ID.Topic, p.ID.Partition).Leader == s.cfg.NodeID {
			led = append(led, p)
		}
	}
	return led
}

// reportEnds tells the controller what is new about the partitions.
func (s *Settler) reportEnds(ctx context.Context, img *controller.Image, led []controller.RecoveredPartition) (err error) {
	var reports []controller.EndReport
	for _, p := range led {
		r, code := s.inspect(img, p)
		if code != protocol.None {
			err = fmt.Errorf("find the end of %s: %w", partitionName(img, p.ID), code)
		} else if r.Unsettled != p.Unsettled || r.Audited || !slices.Equal(r.Ends, p.Ends) {
			reports = append(reports, r)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Settings.Duration("request.timeout.ms"))
	defer cancel()
	for some := range slices.Chunk(reports, 1000) {
		if _, failure := s.cfg.API.Controller.Submit(ctx, controller.ReportEnds(some)); failure != nil {
			return errors.Join(err, fmt.Errorf("cannot report log end offsets to the controller: %w", failure))
		}
	}
	return err
}

// endOf reads an end from the leader epochs. If retention or compaction has removed the first new records, it is that much
// higher, which skips no record that still exists. It is below the reported end if the log has lost records again.
func (s *Settler) endOf(id partition.ID, e controller.RecoveredEnd) (int64, protocol.Code) {
	end, code := s.cfg.Replicas.EpochEnd(id, -1, e.Epoch-1)
	if code == protocol.None && end.End < 0 {
		code = protocol.OffsetNotAvailable
	}
	if e.End >= 0 {
		return min(end.End, e.End), code
	}
	return end.End, code
}

// isMirrored reports whether a partition has its source's leader epochs, and gets its markers from there.
func (s *Settler) isMirrored(id partition.ID) bool {
	_, isFollowed := s.cfg.Replicas.CheckAppend(id, 1)
	return isFollowed
}

func (s *Settler) inspect(img *controller.Image, p controller.RecoveredPartition) (controller.EndReport, protocol.Code) {
	id, epoch := partition.ID(p.ID), img.Partition(p.ID.Topic, p.ID.Partition).LeaderEpoch
	r := controller.EndReport{RecoveredPartition: p, LeaderEpoch: epoch}
	r.Ends = slices.Clone(p.Ends)
	mirrored := s.isMirrored(id)
	if !p.Unsettled {
		end, code := s.auditedEnd(p, epoch)
		r.Audited = mirrored || s.isStable(id, epoch, end)
		return r, code
	}
	var end int64
	for i, e := range r.Ends {
		if mirrored {
			e.Epoch = math.MaxInt32
		}
		var code protocol.Code
		if end, code = s.endOf(id, e); code != protocol.None {
			return r, code
		}
		if e.End < 0 {
			r.Ends[i].End = end
		}
	}
	r.Unsettled = !mirrored && !s.isStable(id, epoch, end)
	return r, protocol.None
}

// isStable reports whether all transactions below end have ended, and their markers are replicated.
func (s *Settler) isStable(id partition.ID, epoch int32, end int64) bool {
	stable := s.cfg.Replicas.ListOffset(id, latestOffset, partition.ReadCommitted, epoch, true)
	return stable.Code == protocol.None && stable.Offset >= end
}

// auditKey identifies the audit of a partition by one leader.
type auditKey struct {
	id    controller.PartitionID
	batch int64
	epoch int32
}

// auditedEnd returns where the log ended when this leader learned of an audit. No later transaction was forgotten.
func (s *Settler) auditedEnd(p controller.RecoveredPartition, epoch int32) (int64, protocol.Code) {
	end, code := s.cfg.Replicas.EpochEnd(partition.ID(p.ID), epoch, epoch)
	if code != protocol.None {
		return 0, code
	}
	first, _ := s.audits.LoadOrStore(auditKey{p.ID, p.Audit, epoch}, end.End)
	return first.(int64), code
}

func partitionName(img *controller.Image, id controller.PartitionID) string {
	return fmt.Sprintf("%s-%d", img.TopicByID(id.Topic).Name, id.Partition)
}

// limitOf returns the limit for the machine of a coordinator's partition. A recovery changes the leader epoch, so the
// partition's own recoveries do not change while the machine exists.
func limitOf(own partition.ID, image func() *controller.Image) coordinator.Limit {
	recovered := image().Recovered(controller.PartitionID(own))
	return func(written int32, topic protocol.UUID, partition int32) (int64, bool) {
		return image().Limit(recovered, written, controller.PartitionID{Topic: topic, Partition: partition})
	}
}
