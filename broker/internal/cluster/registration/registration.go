package registration

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/cluster/probe"
	"weir/broker/internal/replication/partition"
	"weir/broker/internal/request/api"
	"weir/config"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/net/handshake"
	"weir/internal/sys/steady"
	"weir/protocol"
)

// Replicas are the partitions of this broker. *replica.Manager implements it.
type Replicas interface {
	Apply(old, img *controller.Image, d *controller.Delta)
	Registered(epoch int64)
	Dirs(sizes bool) []partition.DirInfo
	Incomplete(ctx context.Context) []controller.PartitionID
	Lengths(ctx context.Context, ids []controller.PartitionID) []controller.LogLength
}

// Dirs are the log directories of this broker. *datadir.Dirs implements it.
type Dirs interface {
	IDs([]partition.DirInfo) (online, offline [][16]byte)
	FullIDs(dirs []partition.DirInfo) [][16]byte
	StoppedEpoch([]partition.DirInfo) int64
	MarkStopped(dirs []partition.DirInfo, epoch int64)
	MarkRunning(dirs []partition.DirInfo, epoch int64)
}

// Config has the settings and dependencies of a Registration.
type Config struct {
	Settings    *config.Static
	NodeID      int32
	ClusterID   string
	Incarnation protocol.UUID // of this process
	Endpoints   []config.Listener
	Controller  api.Controller
	Node        *raft.Node // for the image of the metadata
	Replicas    Replicas
	Dirs        Dirs
	ISRChanges  *ISRChanges
	Placements  *Placements
	Outdated    func() bool // reports whether the metadata of this node is too old for clients
	Sickness    func() controller.Sickness
	Prober      *probe.Prober // of the other brokers; may be nil
	// CheckImage may reject the first image before the replicas get it. It may be nil.
	CheckImage func(*controller.Image) error
	// Deadline returns when the context of Start ends, if that has no fixed deadline. It may be nil.
	Deadline func() time.Time
	Log      *slog.Logger
}

// Registration is this broker's registration with the controller.
type Registration struct {
	cfg    Config
	cancel context.CancelFunc // nil if the broker was not registered
	done   chan struct{}      // closed when runHeartbeats has ended
	epoch  int64              // of the registration, 0 for none
	// the offset of the metadata that the controller waits for this broker to reach
	wantedOffset atomic.Int64
	abandoned    atomic.Bool // the broker stops without a controlled shutdown
	isRejected   atomic.Bool // the controller's last response was STALE_BROKER_EPOCH
	// the partitions whose election waits for the length of their log here, or nil
	awaiting  atomic.Pointer[[]controller.PartitionID]
	lengths   lengthReports
	usage     usageReports
	roundTrip atomic.Int64 // the duration of the last successful heartbeat

	advertised []listener // in the registration
}

// New returns a Registration that does nothing until Start.
func New(c Config) *Registration { return &Registration{cfg: c, done: make(chan struct{})} }

// Pauses before the next attempt.
const (
	registerPause = 50 * time.Millisecond // of a broker that could not be registered yet
	// of a broker that waits for its own registration in the metadata
	unfencePause = 5 * time.Millisecond
)

// Start registers the broker, and waits until the controller unfences it. The broker then leads and
// follows the partitions that the metadata assigns to it. It sends heartbeats until Stop.
//
// If another process with this broker's id still counts as alive, Start waits, because the
// controller may soon find out that it has ended.
func (r *Registration) Start(ctx context.Context) (err error) {
	defer func() { // a request that ctx has ended fails with only an error code
		if cause := context.Cause(ctx); err != nil && cause != nil && !errors.Is(err, cause) {
			err = fmt.Errorf("%w: %w", err, cause)
		}
	}()
	for {
		err := r.register(ctx)
		if err == nil {
			break
		}
		if !errors.Is(err, protocol.DuplicateBrokerRegistration) &&
			!errors.Is(err, protocol.RequestTimedOut) {
			return err
		}
		if steady.Sleep(ctx, registerPause) != nil {
			return err
		}
	}
	// The epoch is the offset of the registration in the metadata. Wait for that offset, because an
	// earlier image may be as old as the last snapshot. With such an image, the replica manager
	// would make stray logs of topics that are not in the image yet, and remove those whose
	// partitions were on another broker at that time.
	if err := r.cfg.Node.WaitImage(ctx, r.epoch); err != nil {
		return fmt.Errorf("broker %d has not received the metadata up to its registration: %w",
			r.cfg.NodeID, cause(ctx, err))
	}
	if r.cfg.CheckImage != nil {
		if err := r.cfg.CheckImage(r.cfg.Node.Image()); err != nil {
			return err
		}
	}
	r.cfg.Node.Subscribe(r.cfg.Replicas.Apply)
	// A fenced broker joins no ISR, so the image has every replica that could be elected.
	report := controller.LogReport{Incomplete: r.findIncomplete(ctx)}
	for {
		resp, err := r.sendHeartbeat(ctx, false, report)
		if errors.Is(err, protocol.RequestTimedOut) && steady.Sleep(ctx, registerPause) == nil {
			continue // the active controller is slow, or has changed
		}
		if err != nil {
			return fmt.Errorf("broker heartbeat: %w", err)
		}
		if !resp.IsFenced {
			break
		}
		if steady.Sleep(ctx, unfencePause) != nil {
			return fmt.Errorf("broker %d was not unfenced: %w", r.cfg.NodeID, context.Cause(ctx))
		}
	}
	var rctx context.Context
	rctx, r.cancel = context.WithCancel(context.Background())
	r.cfg.Node.Subscribe(r.heartbeatOnNews)
	go r.runHeartbeats(rctx)
	return nil
}

// Stop moves the leadership of this broker's partitions to other brokers, and ends the heartbeats.
func (r *Registration) Stop() {
	if r.cancel != nil {
		r.cancel()
		<-r.done
	}
}

// Abandon makes Stop skip the controlled shutdown, as if the process were killed.
func (r *Registration) Abandon() { r.abandoned.Store(true) }

// MarkStopped records in the log directories that all records are synced. The replicas must be
// closed.
func (r *Registration) MarkStopped() {
	if r.epoch != 0 {
		r.cfg.Dirs.MarkStopped(r.cfg.Replicas.Dirs(false), r.epoch)
	}
}

// cause returns the cause if ctx is done, and err otherwise.
func cause(ctx context.Context, err error) error {
	if c := context.Cause(ctx); c != nil {
		return c
	}
	return err
}

// heartbeatOnNews sends the next heartbeat at once if it has news for the controller. There are
// five cases. While another broker shuts down, the controller waits until this broker has the
// metadata in which the other broker leads no partition. After a change of this broker's settings,
// the heartbeat reports the cordoned log directories. An election may wait for the length of a log.
// A new leader shows that it serves. And the removal of a broker waits for the disk usage.
func (r *Registration) heartbeatOnNews(_, img *controller.Image, delta *controller.Delta) {
	if r.findAwaiting(img, delta) || takesOver(r.cfg.NodeID, delta) {
		r.cfg.Placements.Wake()
	}
	for _, c := range delta.Configs {
		if c.Type == controller.BalanceConfig && c.Name == "" || c.Type == controller.BrokerConfig &&
			(c.Name == "" || c.Name == strconv.Itoa(int(r.cfg.NodeID))) {
			r.wantedOffset.Store(img.Offset)
			r.cfg.Placements.Wake()
		}
	}
	for _, id := range delta.Brokers {
		if b := img.Broker(id); id != r.cfg.NodeID && b != nil && b.ShuttingDown && !b.Fenced {
			r.wantedOffset.Store(img.Offset)
			r.cfg.Placements.Wake()
		}
	}
}

// register sends the registration.
func (r *Registration) register(ctx context.Context) error {
	c := &r.cfg
	q := kmsg.NewPtrBrokerRegistrationRequest()
	q.Version = 4
	q.BrokerID = c.NodeID
	q.ClusterID = c.ClusterID
	q.IncarnationID = c.Incarnation
	q.Listeners = r.listeners()
	for _, featureRange := range controller.BrokerFeatures() {
		kf := kmsg.NewBrokerRegistrationRequestFeature()
		kf.Name = featureRange.Name
		kf.MinSupportedVersion = featureRange.Min
		kf.MaxSupportedVersion = featureRange.Max
		q.Features = append(q.Features, kf)
	}
	if rack := c.Settings.String("broker.rack"); rack != "" {
		q.Rack = &rack
	}
	dirs := c.Replicas.Dirs(false)
	q.LogDirs, _ = c.Dirs.IDs(dirs)
	// The controller moves leaders out of a full directory when a heartbeat reports it. After that,
	// the directory stays out of the registration until there is space.
	if broker := c.Node.Image().Broker(c.NodeID); broker != nil && r.othersServe() {
		full := c.Dirs.FullIDs(dirs)
		q.LogDirs = slices.DeleteFunc(q.LogDirs, func(id [16]byte) bool {
			return slices.Contains(full, id) && !slices.Contains(broker.LogDirs, protocol.UUID(id))
		})
	}
	q.PreviousBrokerEpoch = c.Dirs.StoppedEpoch(dirs)
	resp, err := c.Controller.Submit(ctx, q)
	if err != nil {
		return fmt.Errorf("broker registration: %w", err)
	}
	registered := resp.(*kmsg.BrokerRegistrationResponse)
	if registered.ErrorCode != 0 {
		return fmt.Errorf("broker %d was not registered: %w", c.NodeID,
			protocol.Code(registered.ErrorCode))
	}
	r.epoch, r.advertised = registered.BrokerEpoch, q.Listeners
	c.Dirs.MarkRunning(dirs, r.epoch)
	c.ISRChanges.brokerRegistered(c.Controller, c.NodeID, r.epoch)
	c.Replicas.Registered(r.epoch)
	return nil
}

// sendHeartbeat sends a heartbeat with the state of the log directories. If leaving is set, it asks
// for a controlled shutdown.
func (r *Registration) sendHeartbeat(
	ctx context.Context, leaving bool, report controller.LogReport,
) (*kmsg.BrokerHeartbeatResponse, error) {
	q := kmsg.NewPtrBrokerHeartbeatRequest()
	q.Version = 1
	q.BrokerID = r.cfg.NodeID
	q.BrokerEpoch = r.epoch
	q.CurrentMetadataOffset = r.cfg.Node.Image().Offset
	q.WantShutdown = leaving
	report.AddTo(q)
	sickness := r.cfg.Sickness()
	sickness.AddTo(q)
	r.addReach(q)
	usage := r.nextUsage()
	usage.AddTo(q)
	dirs := r.cfg.Replicas.Dirs(false)
	q.WantFence = r.cancel != nil && (isFull(dirs) || r.cfg.Outdated()) && r.othersServe()
	_, q.OfflineLogDirs = r.cfg.Dirs.IDs(dirs)
	// Report full directories as offline, so that other brokers lead their partitions. When there
	// is space again, a new registration undoes this.
	if r.othersServe() {
		q.OfflineLogDirs = append(q.OfflineLogDirs, r.cfg.Dirs.FullIDs(dirs)...)
	}
	q.CordonedLogDirs = r.cordonedDirs(dirs)
	began := time.Now()
	resp, err := r.cfg.Controller.Submit(ctx, q)
	if err != nil {
		r.usage.ready.CompareAndSwap(nil, usage)
		return nil, err
	}
	beat := resp.(*kmsg.BrokerHeartbeatResponse)
	if beat.ErrorCode != 0 {
		return nil, protocol.Code(beat.ErrorCode)
	}
	r.usage.asked.Store(controller.AsksForDiskUsage(beat))
	r.roundTrip.Store(int64(time.Since(began)))
	r.confirmReach(beat)
	return beat, nil
}

// cordonedDirs returns the ids of the log directories that get no new partitions. It never returns
// nil, because with a null list the controller would keep the previous one.
func (r *Registration) cordonedDirs(dirs []partition.DirInfo) [][16]byte {
	var cordoned []partition.DirInfo
	for _, d := range dirs {
		if d.Cordoned {
			cordoned = append(cordoned, d)
		}
	}
	online, offline := r.cfg.Dirs.IDs(cordoned)
	return append(append([][16]byte{}, online...), offline...)
}

// othersServe reports whether other brokers are in service.
func (r *Registration) othersServe() bool {
	return slices.ContainsFunc(r.cfg.Node.Image().Brokers(), func(b *controller.Broker) bool {
		return b.ID != r.cfg.NodeID && !b.Fenced
	})
}

// isFull reports whether the broker can write to none of its log directories. If other brokers are
// in service, such a broker asks to be fenced, so that they lead its partitions until there is
// space.
func isFull(dirs []partition.DirInfo) bool {
	return !slices.ContainsFunc(dirs, func(d partition.DirInfo) bool {
		return d.Code == protocol.None
	})
}

// lastReportTimeout limits the time in which a stopping broker tries to report its placements to
// the controller.
const lastReportTimeout = time.Second

// runHeartbeats sends heartbeats until ctx is done, and then moves the leadership of partitions to
// other brokers. As in Kafka, an unregistered broker stays out of the cluster until it is restarted, but
// keeps sending heartbeats: the rejection may have come from a second cluster at the controller's address.
func (r *Registration) runHeartbeats(ctx context.Context) {
	defer close(r.done)
	interval := max(r.cfg.Settings.Duration("broker.heartbeat.interval.ms"), time.Millisecond)
	t := time.NewTimer(steady.Align(interval))
	defer t.Stop()
	for registered := true; ; registered = r.Beat(ctx) {
		select {
		case <-ctx.Done():
			if !registered {
				return
			}
			// A directory may be missing at the next start. Only this broker knows now which
			// partitions are in it.
			last, cancel := handshake.WithTimeout(context.Background(), lastReportTimeout)
			defer cancel()
			r.sendPlacements(last)
			if !r.abandoned.Load() {
				r.moveLeaders()
			}
			return
		case <-t.C:
			t.Reset(steady.Align(interval))
		case <-r.cfg.Placements.wake:
			// The other subscribers are just getting that image. The loop checks ctx.
			_ = r.cfg.Node.WaitImage(ctx, r.wantedOffset.Load())
		}
	}
}

// Beat sends a heartbeat and returns whether this broker is still registered. As in Kafka, it waits
// for the response no longer than half a session.
func (r *Registration) Beat(ctx context.Context) (registered bool) {
	limit, cancel := handshake.WithTimeout(ctx, r.cfg.Settings.Duration("broker.session.timeout.ms")/2)
	defer cancel()
	r.sendPlacements(limit)
	_, err := r.sendHeartbeat(limit, false, controller.LogReport{Lengths: r.logLengths(limit)})
	if errors.Is(err, protocol.StaleBrokerEpoch) {
		if !r.isRejected.Swap(true) {
			r.cfg.Log.Error("the broker is no longer registered: it was unregistered, or another "+
				"process uses its node.id; restart it to register it again",
				"node", r.cfg.NodeID, "epoch", r.epoch)
		}
		return false
	}
	if err != nil && r.isRejected.Load() {
		return false
	}
	if r.isRejected.Swap(false) {
		r.cfg.Log.Info("the controller accepts this broker's registration again, so it needs no restart")
	}
	if err == nil && (r.hasReturnedDir() || r.hasAlteredListeners()) {
		err = r.register(limit)
	}
	if err != nil && ctx.Err() == nil {
		r.cfg.Log.Warn("heartbeat to the controller failed", "error", err.Error())
	}
	return true
}

// hasReturnedDir reports whether a directory has space again that the controller still considers
// offline. A new registration then tells the controller.
func (r *Registration) hasReturnedDir() bool {
	b := r.cfg.Node.Image().Broker(r.cfg.NodeID)
	if b == nil || b.Epoch != r.epoch {
		return false
	}
	dirs := slices.DeleteFunc(slices.Clone(r.cfg.Replicas.Dirs(false)),
		func(d partition.DirInfo) bool {
			return d.Code != protocol.None
		})
	online, _ := r.cfg.Dirs.IDs(dirs)
	return slices.ContainsFunc(online, func(id [16]byte) bool {
		return !slices.Contains(b.LogDirs, protocol.UUID(id))
	})
}

// Times of a controlled shutdown. The controller lets this broker go only when all others have the
// new leaders, and one of them may be cut off or suspended.
const (
	leavePause = 10 * time.Millisecond // between two heartbeats
	// How long a heartbeat may take. Without a response, the broker stops: the whole cluster may be
	// stopping.
	leaveHeartbeatTimeout = time.Second
	leaveTimeout          = 5 * time.Second // for all of it
)

// moveLeaders moves what this broker leads to other brokers (controlled.shutdown.enable), where
// there are any.
func (r *Registration) moveLeaders() {
	if !r.othersServe() || !r.cfg.Settings.Bool("controlled.shutdown.enable") {
		return
	}
	limit, cancel := handshake.WithTimeout(context.Background(), leaveTimeout)
	defer cancel()
	for {
		// The controller responds after a commit, which takes further round trips.
		ctx, cancel := handshake.WithTimeout(limit, leaveHeartbeatTimeout+4*time.Duration(r.roundTrip.Load()))
		resp, err := r.sendHeartbeat(ctx, true, controller.LogReport{})
		cancel()
		switch {
		case err != nil:
			r.cfg.Log.Warn("stopping without a controlled shutdown", "error", err.Error())
			return
		case resp.ShouldShutdown:
			return
		}
		if steady.Sleep(limit, leavePause) != nil {
			r.cfg.Log.Warn("controlled shutdown timed out",
				"limit", leaveTimeout.String())
			return
		}
	}
}
