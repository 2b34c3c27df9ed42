package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator/group"
	"weir/broker/internal/remote/branch"
	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/broker/internal/request/api"
	"weir/config"
	"weir/controller"
	"weir/internal/text/quantity"
	"weir/internal/text/remedy"
)

// branched is the source of a broker that shows the topics of a source cluster. It knows which topics of
// this cluster have their remote logs there.
type branched struct {
	stateSource
	*branch.Branch // nil until load
	point          *branch.Point
	from           *branchSource

	// image is at least as new as the one of the replica manager.
	image atomic.Pointer[controller.Image]
	// resetting is set while a reset removes and creates all topics.
	resetting atomic.Bool
}

// isBranch reports whether the configs ask for a branch, or the directory may contain one.
func (st *storage) isBranch() bool {
	if len(st.settings.List("branch")) > 0 {
		return true
	}
	_, err := branch.LoadPoint(st.dirs.MetadataDir())
	return !errors.Is(err, fs.ErrNotExist)
}

func (x *branched) open(s *startup) error {
	if err := x.load(s.unlimited, s.storage); err != nil {
		return err
	}
	s.restartTimeout()
	if err := s.planTopics("branch: a branch can have only one broker, but the configuration lists other nodes"); err != nil {
		return err
	}
	return x.stateSource.open(s)
}

// load reads the topics from the source cluster at the first start, and saves them. Later starts do not need it.
func (x *branched) load(ctx context.Context, st *storage) error {
	dir := st.dirs.MetadataDir()
	point, err := branch.LoadPoint(dir)
	isNew := errors.Is(err, fs.ErrNotExist)
	switch {
	case err != nil && !isNew:
		return fmt.Errorf("branch data: %w", err)
	case st.settings.String(config.Follow) != "":
		// The topics of the branch would look as if they followed, and miss all new records.
		return remedy.With(fmt.Errorf("%s=%s: %s contains a branch, which cannot follow a cluster: set log.dirs to an "+
			"empty directory, such as --set log.dirs=follow", config.Follow,
			st.settings.String(config.Follow), dir),
			remedy.FollowMessage, remedy.StartEmpty)
	case isNew && st.dirs.HasMetadata():
		return remedy.With(fmt.Errorf("branch=%s: %s contains the data of a broker that is not a branch: set log.dirs to "+
			"an empty directory, such as --set log.dirs=branch",
			st.settings.String("branch"), dir),
			remedy.FollowMessage, remedy.StartEmpty)
	}
	s, err := st.connectToSource(point)
	if err != nil {
		return err
	}
	// The last start may have ended before it created the topics.
	if isNew || !st.dirs.HasMetadata() {
		point, err = s.replacePoint(ctx, dir)
	} else {
		err = s.checkPoint(ctx, point, dir)
	}
	if err != nil {
		s.client.Close()
		return err
	}
	x.point, x.from = point, s
	x.image.Store(controller.NewImage())
	x.Branch, err = branch.Open(branch.Config{
		Dir:        dir,
		Source:     s.client,
		Point:      point,
		CacheBytes: st.settings.Int64("branch.cache.bytes"),
		Copy:       st.settings.Bool("branch.copy"),
		Logger:     st.log,
		Memory:     st.budget.Remote,
		Files:      st.cfg.FS,
	})
	if err != nil {
		s.client.Close()
		return fmt.Errorf("branch data in %s: %w", dir, err)
	}
	return nil
}

func (x *branched) close() error {
	if x.Branch == nil {
		return nil
	}
	defer x.from.client.Close()
	return x.Close()
}

func (*branched) traits() sourceTraits {
	return sourceTraits{whyNoAside: "it is a branch",
		whyAlone: "this broker is a branch of another cluster, and a branch can have only one broker"}
}

// remoteLog returns nil for a topic that was deleted and created again.
func (x *branched) remoteLog(topic string, id partition.ID) remotelog.Part {
	img := x.image.Load()
	if t := img.Topic(topic); t == nil || t.ID != id.Topic || !isBranched(img, topic) {
		return nil
	}
	return x.Part(topic, id.Partition)
}

// isBranched reports whether the older records of a topic lie in another cluster.
func isBranched(img *controller.Image, topic string) bool {
	return img.Config(controller.TopicConfig, topic)[config.BranchSource] != ""
}

func (x *branched) apply(old, img *controller.Image, d *controller.Delta) {
	x.image.Store(img)
	if x.resetting.Load() {
		return
	}
	for _, t := range d.Deleted {
		if isBranched(old, t.Name) {
			x.forget(t.Name)
		}
	}
}

// forget removes a topic from the branch, because it was deleted here.
func (x *branched) forget(topic string) {
	// If the file cannot be written, the next start forgets the topic.
	_ = x.Forget(topic)
}

func (x *branched) complete(_ context.Context, cl *cluster) error {
	x.forgetMissing(cl.raft.Image())
	cl.log.Info(x.describe())
	return nil
}

// counter returns no name, because the topic's configs have it.
func (x *branched) counter(func() *controller.Image) recordCounter {
	return func(topic string) (name string, all, here int64) {
		p := x.ProgressOf(topic)
		return "", p.Records, p.Here
	}
}

// forgetMissing removes the topics that this cluster does not have. They were left out when the
// branch began, or deleted just before the last stop.
func (x *branched) forgetMissing(img *controller.Image) {
	for i := range x.point.Topics {
		if name := x.point.Topics[i].Name; !isBranched(img, name) {
			x.forget(name)
		}
	}
}

// request returns the request that creates the topics of the branch. Their leader epochs are above
// those of the source, so that consumers notice that other brokers have the partitions now.
func (x *branched) request() *controller.BranchRequest {
	q := &controller.BranchRequest{Source: x.from.name}
	for i := range x.point.Topics {
		from := &x.point.Topics[i]
		t := controller.BranchedTopic{
			Name:     from.Name,
			Settings: from.Settings,
			Epochs:   make([]int32, len(from.Partitions)),
		}
		for n := range from.Partitions {
			t.Epochs[n] = from.Partitions[n].Epoch + 1
		}
		q.Branched = append(q.Branched, t)
	}
	return q
}

func (x *branched) restoreOffsets(ctx context.Context, to *api.Server) error {
	img := to.Image()
	groups := make(map[string][]group.RestoredOffset, len(x.point.Groups))
	for i := range x.point.Groups {
		g := &x.point.Groups[i]
		for _, o := range g.Offsets {
			t := img.Topic(o.Topic)
			if t == nil {
				continue
			}
			groups[g.ID] = append(groups[g.ID], group.RestoredOffset{
				Topic:       o.Topic,
				TopicID:     t.ID,
				Partition:   o.Partition,
				Offset:      o.Offset,
				LeaderEpoch: o.LeaderEpoch,
				Metadata:    o.Metadata,
			})
		}
	}
	return to.RestoreOffsets(ctx, groups)
}

func (x *branched) unchangedBelow(topic string, index int32) (offset int64, epoch int32) {
	for i := range x.point.Topics {
		if t := &x.point.Topics[i]; t.Name == topic && int(index) < len(t.Partitions) {
			return t.Partitions[index].End, t.Partitions[index].Epoch + 1
		}
	}
	return 0, 0
}

// beginReset also restores what was deleted in the branch.
func (x *branched) beginReset() (requests []kmsg.Request, end func(), err error) {
	x.resetting.Store(true)
	end = func() { x.resetting.Store(false) }
	if err := x.Reset(); err != nil {
		end()
		return nil, nil, fmt.Errorf("branch data: %w", err)
	}
	return []kmsg.Request{x.request()}, end, nil
}

// logLeftOut reports what this cluster does not accept of the source.
func logLeftOut(log *slog.Logger, r *controller.BranchResponse) {
	for _, l := range r.LeftOut {
		what := "skipping a topic of the source cluster"
		if l.Setting != "" {
			what = "skipping a config of the source cluster"
		}
		log.Warn(what, "topic", l.Topic, "setting", l.Setting, "reason", l.Reason)
	}
}

// describe says in one line what the branch shows.
func (x *branched) describe() string {
	partitions := 0
	for i := range x.point.Topics {
		partitions += len(x.point.Topics[i].Partitions)
	}
	return fmt.Sprintf("this broker is a branch of %s as of %s, with %s, %s and %s", x.from.name,
		momentOf(x.point), quantity.Of(len(x.point.Topics), "topic"), quantity.Of(partitions, "partition"),
		quantity.Of(len(x.point.Groups), "consumer group"))
}

// momentOf returns the time of a branch point, in local time with its zone.
func momentOf(p *branch.Point) string {
	ms := p.TimeMs
	if p.AtMs != 0 {
		ms = p.AtMs
	}
	return time.UnixMilli(ms).Format(momentLayout)
}

// momentLayout is the form of times in messages about a branch.
const momentLayout = "2006-01-02 15:04:05 MST"
