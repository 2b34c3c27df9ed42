package mirror

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/remote/source"
	"weir/broker/internal/replication/partition"
	"weir/config"
	"weir/controller"
	"weir/internal/net/peer"
	"weir/protocol"
)

// Config has the settings and dependencies of a Follower.
type Config struct {
	NodeID   int32
	Settings *config.Static
	// Nodes is the number of brokers that the settings name. Until so many have registered, new
	// topics wait for a while, because they would get too few replicas.
	Nodes      int
	Controller Controller
	Replicas   Replicas
	Brokers    *peer.Pool // the brokers of this cluster, with this one
	// Connect returns a client for the cluster at these addresses.
	Connect func(sources []string) (*source.Client, error)
	Log     *slog.Logger
	Now     func() time.Time

	image func() *controller.Image // the metadata that Apply was called with last
}

// Controller sends requests to the active controller.
type Controller interface {
	Submit(ctx context.Context, req kmsg.Request) (kmsg.Response, error)
}

// Replicas gives access to the partitions that this broker leads.
type Replicas interface {
	// MirrorPosition returns where the leader of a partition has to read on.
	MirrorPosition(id partition.ID) (partition.MirrorPosition, protocol.Code)
	// AppendMirrored appends records of the source.
	AppendMirrored(id partition.ID, f *partition.Mirrored) protocol.Code
	// SkipMirrored continues a log at offset, because the source has no records from end to there.
	SkipMirrored(id partition.ID, end, offset int64) protocol.Code
}

// Follower lets this broker follow the source that the setting branch.follow names. The setting can
// change while the broker runs.
type Follower struct {
	cfg           Config
	image         atomic.Pointer[controller.Image]
	changed       chan struct{} // the metadata has changed
	now           atomic.Pointer[session]
	failed        atomic.Pointer[error] // of the last call of Connect
	isPauseLogged bool
}

// session is the time in which the setting names the same source.
type session struct {
	sources []string // the addresses of the source
	client  *source.Client
	readers readers
	copier  copier
}

// New returns a Follower, which does nothing before Run.
func New(c Config) *Follower {
	f := &Follower{cfg: c, changed: make(chan struct{}, 1)}
	f.image.Store(controller.NewImage())
	f.cfg.image = f.image.Load
	return f
}

// sources returns the addresses in the setting, or nothing.
func (f *Follower) sources() []string {
	l := f.image.Load().Layers(f.cfg.Settings, f.cfg.NodeID)
	return config.SplitList(l.String(config.Follow))
}

// Run follows the source until ctx is done.
func (f *Follower) Run(ctx context.Context) {
	defer f.cfg.Brokers.Close()
	for ctx.Err() == nil {
		sources := f.sources()
		if len(sources) == 0 {
			f.reportPause()
			select {
			case <-f.changed:
			case <-ctx.Done():
			}
			continue
		}
		f.follow(ctx, sources)
		if slices.Equal(f.sources(), sources) { // otherwise, follow may have consumed the wake-up
			pause(ctx, idlePause, f.changed)
		}
	}
}

// reportPause logs how to resume if this cluster is a copy of one that followed a source.
func (f *Follower) reportPause() {
	was, ok := f.image.Load().PausedSource()
	if was = cmp.Or(was, f.cfg.Settings.String(config.Follow)); ok && was != "" && !f.isPauseLogged {
		f.isPauseLogged = true
		f.cfg.Log.Warn("mirroring is paused, because this cluster was restored as a copy", "resume",
			"weir kafka-configs --bootstrap-server BROKER --alter --entity-type brokers --entity-default "+
				"--add-config '"+config.Follow+"=["+was+"]'")
	}
}

// follow follows a source until ctx is done, or the setting changes.
func (f *Follower) follow(ctx context.Context, sources []string) {
	client, err := f.cfg.Connect(sources)
	if err != nil {
		if last := f.failed.Swap(&err); last == nil || (*last).Error() != err.Error() {
			f.cfg.Log.Error("cannot follow the cluster in branch.follow", "error", err)
		}
		return
	}
	f.failed.Store(nil)
	defer client.Close()
	s := &session{sources: sources, client: client}
	s.readers.init(&f.cfg, client)
	s.copier.init(&f.cfg, client)
	f.now.Store(s)
	defer f.now.Store(nil)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var parts sync.WaitGroup
	defer parts.Wait()
	parts.Go(func() { s.copier.run(ctx) })
	parts.Go(func() { s.readers.run(ctx) })
	for ctx.Err() == nil && slices.Equal(f.sources(), sources) {
		pause(ctx, idlePause, f.changed)
	}
	cancel()
}

// Apply is called for each new metadata image.
//
// The node publishes the image only after this call. Run wakes up at once and reads the settings,
// so it needs the image of this call: with the one before, it would miss the change.
func (f *Follower) Apply(_, img *controller.Image, delta *controller.Delta) {
	f.image.Store(img)
	s := f.now.Load()
	for _, c := range delta.Configs {
		switch {
		case c.Type == controller.BrokerConfig:
			wake(f.changed)
		case s != nil && img.Config(c.Type, c.Name)[config.FollowState] == config.Detaching:
			wake(s.copier.urgent)
		}
	}
	if s != nil && img.Feature(controller.FollowVersion) > 0 {
		wake(s.readers.changed)
	}
}

// SourceEnds asks the source where partitions end that this broker leads. A result has an error
// code if the partition cannot follow. Its offset is then the last known end, or -1.
func (f *Follower) SourceEnds(ctx context.Context, ids []partition.ID) []partition.OffsetResult {
	if s := f.now.Load(); s != nil {
		ends := s.readers.sourceEnds(ctx, ids)
		if slices.ContainsFunc(ends, func(e partition.OffsetResult) bool { return e.Code == protocol.InvalidPartitions }) {
			wake(s.copier.urgent) // has an effect only on the active broker
		}
		return ends
	}
	ends := make([]partition.OffsetResult, len(ids))
	for i := range ends {
		ends[i] = partition.NoOffset(protocol.BrokerNotAvailable)
	}
	return ends
}

// wake makes sure that a value is waiting in a channel with room for one.
func wake(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// pause waits until d is over, a value arrives or ctx is done.
func pause(ctx context.Context, d time.Duration, changed <-chan struct{}) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-changed:
	case <-ctx.Done():
	}
}

// followed are the topics that follow the source, with their state.
func followed(img *controller.Image, use func(t *controller.Topic, state string)) {
	if img.Feature(controller.FollowVersion) == 0 {
		return
	}
	for t := range img.Topics() {
		if state := img.Config(controller.TopicConfig, t.Name)[config.FollowState]; state != "" {
			use(t, state)
		}
	}
}

// sourceID returns the id that a topic has at the source, or zero.
func sourceID(img *controller.Image, topic string) protocol.UUID {
	id, err := protocol.ParseUUID(img.Config(controller.TopicConfig, topic)[config.FollowedID])
	if err != nil {
		return protocol.UUID{}
	}
	return id
}
