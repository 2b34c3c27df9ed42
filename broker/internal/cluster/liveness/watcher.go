package liveness

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/cluster/rpc"
	"weir/broker/internal/request/logging"
	"weir/config"
	"weir/controller/raft"
	"weir/internal/net/handshake"
	"weir/internal/sys/syserr"
	"weir/membership/stream"
	"weir/protocol"
	"weir/security/connect"
)

// Config has the settings and dependencies of a Watcher.
type Config struct {
	Settings    *config.Static
	NodeID      int32
	Incarnation protocol.UUID // of this process
	Calls       *rpc.Calls
	Seeds       func() []string // the addresses of other nodes in the settings
	// Addresses are the addresses on which this node listens for other nodes. Gossip packets use
	// the same ports.
	Addresses []net.Addr
	// Secured tells whether nodes have to log in to each other.
	Secured       bool
	ListenPacket  func(network, address string) (net.PacketConn, error)
	Go            func(func()) // runs a function until the broker stops
	Log           *slog.Logger
	MembershipLog *slog.Logger
}

// Watcher detects which processes of the cluster have ended. It is safe for concurrent use.
type Watcher struct {
	cfg    Config
	ctx    context.Context // done when the broker stops
	node   atomic.Pointer[raft.Node]
	gossip gossip
	start  sync.Once
	added  chan struct{} // a node was admitted to the cluster

	rejections logging.Repeats
	timeouts   confirmTimeouts
	suspects   sync.Map // the incarnations that Suspect is checking

	mu       sync.Mutex
	watching map[int32]bool
	gone     map[int32]protocol.UUID // incarnations that have ended
}

// New returns a Watcher that does nothing until Follow and Start are called. It ends with ctx.
func New(ctx context.Context, c Config) *Watcher {
	return &Watcher{
		cfg:      c,
		ctx:      ctx,
		added:    make(chan struct{}, 1),
		watching: map[int32]bool{},
		gone:     map[int32]protocol.UUID{},
	}
}

// Follow sets the quorum whose nodes the Watcher watches.
func (w *Watcher) Follow(node *raft.Node) {
	w.node.Store(node)
	w.cfg.Calls.RejectCopies(w.committedAddress)
}

// Start starts to watch the other nodes. A cluster of one node calls it only when another node
// joins. Further calls do nothing.
func (w *Watcher) Start() {
	w.start.Do(func() {
		w.cfg.Go(w.startGossip)
		w.cfg.Go(w.watchAll)
		w.cfg.Go(w.checkSeeds)
	})
}

// Added makes the Watcher look for new nodes at once.
func (w *Watcher) Added() {
	select {
	case w.added <- struct{}{}:
	default:
	}
}

// A process counts as ended when nothing listens on its address in this many attempts in a row.
const redials = 3

// Times of watching.
const (
	redialPause    = 10 * time.Millisecond
	electPause     = 300 * time.Millisecond
	confirmTimeout = 300 * time.Millisecond
	watchSoon      = 50 * time.Millisecond
	watchLater     = time.Second
	lookLater      = 30 * time.Second // for new nodes, if nothing has announced one
)

// watchAll watches every node of the quorum, including nodes that join later. A change is announced
// before it is visible, so it looks again at growing intervals.
func (w *Watcher) watchAll() {
	for pause := redialPause; ; {
		node := w.node.Load()
		for _, s := range node.Servers() {
			if s.ID != w.cfg.NodeID && w.markWatched(s.ID) {
				w.cfg.Go(func() { w.watchNode(s.ID) })
			}
		}
		select {
		case <-w.ctx.Done():
			return
		case <-time.After(pause):
			pause = min(2*pause, lookLater)
		case <-node.ServersChanged():
			pause = redialPause
		case <-w.added:
		}
	}
}

// checkSeeds opens a stream to each configured address once. If the address belongs to a node of
// another cluster, that node refuses the stream, and this node logs the reason. Otherwise the log
// would never show this mistake.
func (w *Watcher) checkSeeds() {
	select {
	case <-w.cfg.Calls.ClusterKnown():
	case <-w.ctx.Done():
		return
	}
	for _, address := range w.cfg.Seeds() {
		nc, who, err := w.cfg.Calls.Watch(w.ctx, address)
		if err == nil {
			nc.Close()
		}
		var refused *stream.Refused
		if cluster, _, _ := w.cfg.Calls.Cluster(); errors.As(err, &refused) && who.Cluster != cluster {
			w.cfg.Log.Warn("a configured address belongs to a node of another cluster",
				"address", address, "error", refused.Error())
		}
	}
}

// markWatched marks a node as watched. It returns false if the node was already watched.
func (w *Watcher) markWatched(id int32) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.watching[id] {
		return false
	}
	w.watching[id] = true
	return true
}

func (w *Watcher) unmarkWatched(id int32) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.watching, id)
}

func (w *Watcher) setGone(id int32, incarnation protocol.UUID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.gone[id] = incarnation
}

func (w *Watcher) setAlive(id int32, incarnation protocol.UUID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.gone[id] == incarnation {
		delete(w.gone, id)
		w.timeouts.noteOverload(time.Now()) // the verdict was wrong
	}
}

// IsGone reports whether a process is known to have ended.
func (w *Watcher) IsGone(id int32, incarnation protocol.UUID) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	g, ok := w.gone[id]
	return ok && g == incarnation
}

// Address returns the current address of a node, or "" if the node does not belong to the quorum.
func (w *Watcher) Address(id int32) string {
	committed := w.committedAddress(id)
	if now, ok := w.HeardAt(id); ok && committed != "" {
		return now
	}
	return committed
}

func (w *Watcher) committedAddress(id int32) string {
	for _, s := range w.node.Load().Servers() {
		if s.ID == id {
			return s.Address
		}
	}
	return ""
}

// watchNode keeps a stream to a node as long as the node belongs to the quorum. If the stream ends
// and nothing listens on the address, the process has ended.
func (w *Watcher) watchNode(id int32) {
	defer w.unmarkWatched(id)
	var lost *protocol.UUID   // the process whose stream has ended, until the reason is known
	var opening time.Duration // how long its stream took to open
	refused := 0
	wait := watchSoon
	for w.ctx.Err() == nil {
		address := w.Address(id)
		if address == "" {
			return
		}
		began := time.Now()
		nc, who, err := w.cfg.Calls.Watch(w.ctx, address)
		switch {
		case err == nil && who.Node == id:
			opening = time.Since(began)
			incarnation := protocol.UUID(who.Incarnation)
			w.setAlive(id, incarnation)
			w.waitForStreamEnd(nc)
			w.node.Load().Resend()
			lost = &incarnation
			refused = 0
			wait = redialPause
			continue
		case err == nil:
			nc.Close()
			refused = 0
		case syserr.IsRefused(err):
			refused++
		default:
			// a timeout proves nothing, and a process that is ending may still accept connections
			refused = 0
		}
		if lost != nil && refused >= redials && w.ctx.Err() == nil {
			w.handleGone(id, *lost)
			w.startElection(id, opening)
			lost = nil
		}
		// Dial again soon, to find out whether the process has ended.
		pause := redialPause
		if lost == nil || refused == 0 { // the address may be stale, or belong to another node now
			pause = wait
			wait = min(2*wait, watchLater)
		}
		select {
		case <-time.After(pause):
		case <-w.ctx.Done():
		}
	}
}

// waitForStreamEnd returns when a stream ends.
func (w *Watcher) waitForStreamEnd(nc net.Conn) {
	stop := context.AfterFunc(w.ctx, func() { nc.Close() })
	defer stop()
	defer nc.Close()
	rpc.WaitForEnd(nc, stream.Identity{})
}

// ProvesLife reports whether only a running node can have caused an error, such as a refused login.
// If this node has no credentials, the error says nothing about the other one.
func ProvesLife(err error) bool {
	var refused *connect.RefusedError
	var mechanism *connect.MechanismError
	var unprepared *connect.UnpreparedError
	var denied *stream.Denied
	return errors.As(err, &refused) || errors.As(err, &mechanism) || errors.As(err, &unprepared) ||
		errors.As(err, &denied) || isTLSRejection(err) ||
		errors.Is(err, stream.ErrVersion)
}

// isTLSRejection reports whether one end of a TLS handshake has rejected the other's certificate.
// Package security verifies certificates itself, so its errors are those of crypto/x509.
func isTLSRejection(err error) bool {
	op, isOp := errors.AsType[*net.OpError](err)
	return isOp && op.Op == "remote error" || // how crypto/tls reports an alert
		errors.As(err, new(*tls.CertificateVerificationError)) || errors.As(err, new(x509.CertificateInvalidError)) ||
		errors.As(err, new(x509.UnknownAuthorityError)) || errors.As(err, new(x509.HostnameError))
}

// handleGone records that a process has ended. If this node is the active controller, it fences
// the broker of that process.
func (w *Watcher) handleGone(id int32, incarnation protocol.UUID) {
	if id == w.cfg.NodeID || w.IsGone(id, incarnation) {
		// an earlier process of this node, or known already
		return
	}
	w.setGone(id, incarnation)
	node := w.node.Load()
	if r := node.Image().Broker(id); r == nil || r.Incarnation == incarnation {
		// otherwise a new process has replaced it
		w.cfg.Log.Info("a node's process has exited", "node", id)
	}
	if node.Serving() {
		w.FenceGone()
	}
}

// startElection starts the election of a new controller at once, if the process that has ended was
// the active controller. A candidate needs new streams, so a turn includes the time for opening one.
func (w *Watcher) startElection(gone int32, opening time.Duration) {
	node := w.node.Load()
	wasLeader := func() bool { id, _ := node.LeaderAddress(); return id == gone || id < 0 }
	var left []int32
	for _, s := range node.Servers() {
		if s.Voter && s.ID != gone {
			left = append(left, s.ID)
		}
	}
	turn := turnOf(left, w.cfg.NodeID)
	if turn < 0 || !wasLeader() {
		return
	}
	w.cfg.Go(func() {
		select {
		case <-time.After(time.Duration(turn) * (electPause + 2*opening)):
		case <-w.ctx.Done():
			return
		}
		if !wasLeader() {
			return
		}
		if err := node.ReplaceGone(w.ctx, gone); err != nil {
			w.cfg.Log.Debug("cannot replace the active controller yet", "error", err.Error())
		}
	})
}

// turnOf returns the number of turns after which the voter me chooses a candidate when the leader is
// gone, or -1 for never. Concurrent candidates would each vote for themselves, so every remaining voter
// has a turn of its own. The lowest id begins: a stopping leader prefers it among equal voters too, and its
// election may still be running.
func turnOf(left []int32, me int32) int {
	if len(left) < 2 {
		return -1
	}
	return slices.Index(left, me)
}

// FenceGone fences the brokers whose processes have ended. A node calls it as soon as it becomes
// the active controller.
func (w *Watcher) FenceGone() {
	node := w.node.Load()
	if node == nil {
		return
	}
	for _, r := range node.Image().Brokers() {
		if r.Fenced || !w.IsGone(r.ID, r.Incarnation) {
			continue
		}
		if err := w.fence(r.ID, r.Incarnation, r.Epoch); err != nil {
			w.cfg.Log.Warn("cannot fence a broker whose process has exited", "broker", r.ID,
				"error", err.Error())
			continue
		}
		w.cfg.Log.Info("fenced a broker whose process has exited", "broker", r.ID)
	}
}

// fence fences the broker of a process that has ended. On a busy machine the controller may take
// long. Without another attempt, the broker's partitions would have no leader until its session
// expires.
func (w *Watcher) fence(broker int32, incarnation protocol.UUID, epoch int64) error {
	node := w.node.Load()
	for {
		ctx, cancel := context.WithTimeout(w.ctx, time.Second)
		err := node.BrokerGone(ctx, broker, epoch, true)
		cancel()
		if !errors.Is(err, protocol.RequestTimedOut) || w.ctx.Err() != nil ||
			!node.Serving() || !w.IsGone(broker, incarnation) {
			return err
		}
	}
}

// CheckPredecessor lets a restarted broker register at once if its earlier process has certainly
// ended: nothing listens on the address of that process, or another process does. Otherwise the
// registration has to wait until the session of the earlier process has expired.
func (w *Watcher) CheckPredecessor(ctx context.Context, q *kmsg.BrokerRegistrationRequest) {
	node := w.node.Load()
	old := node.Image().Broker(q.BrokerID)
	if old == nil || old.Fenced || old.Incarnation == protocol.UUID(q.IncarnationID) ||
		q.BrokerID == w.cfg.NodeID {
		return
	}
	address := w.Address(q.BrokerID)
	gone := w.IsGone(old.ID, old.Incarnation)
	if !gone && address != "" {
		dctx, cancel := handshake.WithTimeout(ctx, 2*confirmTimeout)
		who, err := w.cfg.Calls.WhoIs(dctx, address)
		cancel()
		gone = err == nil && protocol.UUID(who.Incarnation) != old.Incarnation ||
			syserr.IsRefused(err)
	}
	if !gone {
		return
	}
	if err := node.BrokerGone(ctx, old.ID, old.Epoch, false); err != nil &&
		!errors.Is(err, raft.ErrNotLeader) {
		w.cfg.Log.Debug("cannot expire the session of a broker's previous process", "broker", old.ID,
			"error", err.Error())
	}
}
