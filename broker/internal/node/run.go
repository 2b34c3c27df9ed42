package node

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"

	"weir/broker/internal/cluster/bootstrap"
	"weir/broker/internal/cluster/meeting"
	"weir/broker/internal/request/logging"
	"weir/config"
	"weir/internal/net/resolve"
	"weir/internal/report/audit"
	"weir/internal/sys/budget"
	"weir/protocol"
	"weir/protocol/release"
)

// run is what the parts of a node share: its identity, its log and its lifetime. The identity is
// final once the node has the cluster's metadata.
type run struct {
	cfg         Config
	budget      *budget.Budget
	loggers     *logging.Loggers
	log         *slog.Logger
	audit       *audit.Log
	settings    *config.Static // with the node id from the data directories or the cluster
	nodeID      int32
	release     *release.Release // which the broker emulates, or nil
	clusterID   string
	incarnation protocol.UUID     // of this run
	endpoints   []config.Listener // nil if the node does not listen
	zooKeeper   *meeting.Place    // nil without ZooKeeper

	names *resolve.Cache // of other nodes; nil if cfg.Dial has its own network

	tasks  tasks
	ctx    context.Context // until stop
	cancel context.CancelFunc
	failed context.Context         // done after a fatal fault, which is the cause of the context
	fail   context.CancelCauseFunc // only the first fault counts
}

func newRun(cfg Config) *run {
	r := &run{cfg: cfg, loggers: logging.New(cfg.Logger.Handler()), settings: cfg.Settings}
	r.budget = new(*cmp.Or(cfg.Budget, budget.ForNode())) // a copy, because configs replace pools
	r.log = r.loggers.Logger(logging.Broker)
	if level := new(slog.Level); level.UnmarshalText([]byte(r.settings.String("logger.audit.level"))) == nil {
		r.loggers.SetLevel(logging.Audit, level)
	}
	r.audit = audit.New(r.loggers.Logger(logging.Audit))
	r.ctx, r.cancel = context.WithCancel(context.Background())
	if cfg.Lookup != nil {
		r.names = resolve.New(r.ctx, cfg.Lookup, r.log)
	}
	r.failed, r.fail = context.WithCancelCause(context.Background())
	return r
}

// end returns when all tasks have ended.
func (r *run) end() {
	r.cancel()
	r.tasks.stop()
}

// background runs f as a task. If the node stops, it calls f itself, with a context that is done.
func (r *run) background(f func(context.Context)) {
	if !r.tasks.enter() {
		f(r.ctx)
		return
	}
	go func() {
		defer r.tasks.running.Done()
		f(r.ctx)
	}()
}

// seeds returns the addresses of other nodes in the settings and in ZooKeeper. They can include a name of this
// node until DNS has responded.
func (r *run) seeds() []string {
	return slices.Concat(bootstrap.SeedsOf(resolve.NewContext(r.ctx, r.names), r.settings, r.endpoints).Others,
		r.cfg.Peers.otherAddresses(r.settings.String("node.id")), r.zooKeeper.Seeds())
}

// tasks are goroutines that run until the broker stops.
type tasks struct {
	mu      sync.Mutex
	closed  bool
	running sync.WaitGroup
}

// start runs f in a goroutine, unless the broker stops.
func (t *tasks) start(f func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.closed {
		t.running.Go(f)
	}
}

// enter counts the caller's goroutine as a task, unless the broker stops. The caller must then call
// running.Done.
func (t *tasks) enter() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.closed {
		t.running.Add(1)
	}
	return !t.closed
}

// stop prevents new goroutines, and returns when all running ones have ended.
func (t *tasks) stop() {
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	t.running.Wait()
}
