package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"syscall"
	"time"

	"weir/broker/api"
	"weir/broker/control"
	"weir/broker/fault"
	"weir/internal/slowlock"
	"weir/internal/socket"
	"weir/internal/steady"
)

// supervisor stops and starts the brokers of a Cluster, or a single broker, for the control API. It
// implements control.Process. A restart makes a new Broker, so the Broker that the program holds
// passes Close, Wait and Reset on to it.
type supervisor struct {
	control *control.Control
	faults  *fault.Set
	cluster *Cluster // nil for a single broker

	// The locks are taken in this order.
	resetting slowlock.Mutex // held during a reset, which a stop must not interrupt
	changing  slowlock.Mutex // held while brokers are stopped or their starts are begun

	mu       sync.Mutex // guards the fields below, and those of the nodes
	changed  sync.Cond  // a node has a new broker, or isClosed is set
	nodes    map[int32]*supervised
	voters   map[int32]bool // when a broker was last stopped
	isClosed bool
}

// supervised is a node with its latest broker.
type supervised struct {
	broker  *Broker
	release []func() // ends the reservations of its ports
	start   *restart // nil unless it is starting
}

// restart is a start in progress.
type restart struct {
	cancel context.CancelFunc
	done   chan struct{}
	err    error // valid after done
}

func newSupervisor(c *Cluster) *supervisor {
	s := &supervisor{faults: fault.NewSet(), cluster: c, nodes: map[int32]*supervised{}}
	s.changed.L = &s.mu
	s.control = control.New(s, s.faults)
	return s
}

// Control returns the control API of the broker and its Cluster, or nil without control.enable.
func (b *Broker) Control() *control.Control {
	if b.cfg.supervisor == nil {
		return nil
	}
	return b.cfg.supervisor.control
}

// Current returns the broker that has replaced b after restarts by the control API, or else b.
func (b *Broker) Current() *Broker {
	s := b.cfg.supervisor
	if s == nil {
		return b
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.nodes[b.nodeID].broker
}

// attach makes a broker that has started the latest one of its node.
func (s *supervisor) attach(b *Broker) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.nodes[b.nodeID]
	if n == nil {
		n = &supervised{}
		s.nodes[b.nodeID] = n
	}
	n.broker = b
	n.releasePorts()
	s.changed.Broadcast()
}

func (n *supervised) releasePorts() {
	for _, release := range n.release {
		release()
	}
	n.release = nil
}

// awaitSuccessor returns the broker that replaces a stopped one, or nil if none will. s may be nil.
func (s *supervisor) awaitSuccessor(b *Broker) *Broker {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.nodes[b.nodeID]
	for n.broker == b && b.isSuspended && !s.isClosed {
		s.changed.Wait()
	}
	if n.broker == b || !b.isSuspended {
		return nil
	}
	return n.broker
}

func (n *supervised) state() control.State {
	switch {
	case n.start != nil:
		return control.Starting
	case n.broker.isSuspended || n.broker.ctx.Err() != nil:
		return control.Stopped
	}
	return control.Running
}

// Brokers implements control.Process.
func (s *supervisor) Brokers() (all []control.Broker) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(s.nodes)) {
		n := s.nodes[id]
		all = append(all, control.Broker{ID: id, Address: n.broker.Addr(), State: n.state()})
	}
	return all
}

// running returns the brokers that run, by node id.
func (s *supervisor) running() map[int32]*Broker {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := map[int32]*Broker{}
	for id, n := range s.nodes {
		if n.state() == control.Running {
			all[id] = n.broker
		}
	}
	return all
}

// Use implements control.Process.
func (s *supervisor) Use(ctx context.Context, id int32, f func(context.Context, *api.Server) error) error {
	b := s.running()[id]
	if b == nil || !b.tasks.enter() {
		return control.ErrStopped
	}
	defer b.tasks.running.Done()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(b.ctx, cancel)()
	return f(ctx, b.api)
}

// hasMajority reports whether most voters run or are starting. Nodes of other processes count as
// running. The caller holds the lock.
func (s *supervisor) hasMajority() bool {
	stopped := 0
	for id := range s.voters {
		if n := s.nodes[id]; n != nil && n.state() == control.Stopped {
			stopped++
		}
	}
	return stopped == 0 || 2*stopped < len(s.voters)
}

// Stop implements control.Process.
func (s *supervisor) Stop(ctx context.Context, ids []int32, crash bool) error {
	hasMajority, err := s.suspend(ids, crash)
	if err != nil || !hasMajority {
		return err
	}
	return s.await(ctx, func(b *Broker) error {
		for _, id := range ids {
			if r := b.node.Image().Broker(id); r != nil && !r.Fenced && s.running()[id] == nil {
				return fmt.Errorf("broker %d has stopped, but broker %d has not noticed yet", id, b.nodeID)
			}
		}
		return nil
	})
}

// suspend stops brokers, and reports whether a majority is left.
func (s *supervisor) suspend(ids []int32, crash bool) (hasMajority bool, err error) {
	s.resetting.Lock()
	defer s.resetting.Unlock()
	s.changing.Lock()
	defer s.changing.Unlock()
	s.cancelStarts(ids)
	var brokers []*Broker
	s.mu.Lock()
	for _, id := range ids {
		if n := s.nodes[id]; n.state() == control.Running {
			n.broker.isSuspended, s.voters = true, n.broker.quorum.Voters()
			brokers = append(brokers, n.broker)
		}
	}
	hasMajority = s.hasMajority()
	s.mu.Unlock()
	errs := make([]error, len(brokers))
	var all sync.WaitGroup
	for i, b := range brokers {
		if crash || !hasMajority { // no controller could move its leaderships
			b.registration.Abandon()
		}
		all.Go(func() { errs[i] = s.stopBroker(b, crash) })
	}
	all.Wait()
	return hasMajority, errors.Join(errs...)
}

func (s *supervisor) stopBroker(b *Broker, crash bool) (err error) {
	b.log.Info("stopping the broker at the request of the control API", "crash", crash)
	if crash {
		b.hasCrashed.Store(true)
		for _, l := range b.listeners {
			_ = l.Close() // stop closes it again
		}
		b.server.CloseConnections()
	}
	if s.cluster != nil {
		err = s.cluster.Stop(b.nodeID)
	} else {
		err = b.shutDown()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	n := s.nodes[b.nodeID]
	for _, l := range b.listeners {
		if _, isSocket := l.Listener.(syscall.Conn); isSocket { // Config.Listen may simulate a network
			n.release = append(n.release, socket.Reserve(l.Addr().String()))
		}
	}
	return err
}

// cancelStarts ends the starts of nodes. A start may succeed all the same.
func (s *supervisor) cancelStarts(ids []int32) {
	for _, r := range s.starts(ids) {
		r.cancel()
		<-r.done
	}
}

// starts returns the starts in progress of some nodes, or of all for nil.
func (s *supervisor) starts(ids []int32) (all []*restart) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, n := range s.nodes {
		if n.start != nil && (ids == nil || slices.Contains(ids, id)) {
			all = append(all, n.start)
		}
	}
	return all
}

// Start implements control.Process.
func (s *supervisor) Start(ctx context.Context, ids []int32) error {
	starts, err := s.resume(ids)
	for _, r := range starts {
		select {
		case <-r.done:
			err = errors.Join(err, r.err)
		case <-ctx.Done():
			return fmt.Errorf("brokers are still starting: %w", ctx.Err())
		}
	}
	if err != nil || len(starts) == 0 || s.cluster == nil {
		return err
	}
	if err := s.cluster.Wait(ctx); err != nil {
		return err
	}
	if len(s.running()) < len(s.Brokers()) { // a stopped broker may be the only leader of a partition
		return nil
	}
	return s.await(ctx, (*Broker).CheckInSync) // so that the next broker can be stopped
}

// resume begins to start the nodes that are stopped. It returns all starts in progress if they can
// finish now.
func (s *supervisor) resume(ids []int32) (starts []*restart, err error) {
	s.changing.Lock()
	defer s.changing.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosed {
		return nil, errors.New("the brokers are closed")
	}
	for id, n := range s.nodes {
		if n.state() == control.Stopped && slices.Contains(ids, id) {
			ctx, cancel := context.WithCancel(context.Background())
			n.start = &restart{cancel: cancel, done: make(chan struct{})}
			go s.restart(ctx, n, n.broker, n.start)
		}
		if n.start != nil {
			starts = append(starts, n.start)
		}
	}
	if !s.hasMajority() {
		return nil, nil
	}
	return starts, nil
}

func (s *supervisor) restart(ctx context.Context, n *supervised, old *Broker, r *restart) {
	defer close(r.done)
	defer r.cancel()
	<-old.closed
	if s.cluster != nil {
		r.err = s.cluster.Restart(ctx, old.nodeID)
	} else {
		_, r.err = Start(ctx, old.cfg)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	n.start = nil
	if r.err == nil && n.broker.Addr() != old.Addr() {
		r.err = fmt.Errorf("broker %d now listens on %s, because %s is in use by another socket", old.nodeID,
			n.broker.Addr(), old.Addr())
	}
	if r.err != nil && ctx.Err() != nil {
		r.err = fmt.Errorf("broker %d was stopped while it was starting", old.nodeID)
	} else if r.err != nil {
		old.log.Error("the control API could not start the broker", "error", r.err.Error())
	}
}

// await waits until check returns nil for all running brokers.
func (s *supervisor) await(ctx context.Context, check func(*Broker) error) error {
	for {
		var err error
		for _, b := range s.running() {
			err = cmp.Or(err, check(b))
		}
		if err == nil || steady.Sleep(ctx, 2*time.Millisecond) != nil {
			return err
		}
	}
}

// prepareReset removes the faults, and starts the brokers that the control API has stopped. The
// caller holds s.resetting.
func (s *supervisor) prepareReset(ctx context.Context) error {
	s.control.Forget()
	var ids []int32
	s.mu.Lock()
	for id, n := range s.nodes {
		if n.broker.isSuspended || n.start != nil {
			ids = append(ids, id)
		}
	}
	s.mu.Unlock()
	if len(ids) == 0 {
		return nil
	}
	return s.Start(ctx, ids)
}

// close prevents further starts. The caller closes the brokers.
func (s *supervisor) close() {
	s.changing.Lock()
	defer s.changing.Unlock()
	s.cancelStarts(nil)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isClosed = true
	for _, n := range s.nodes {
		n.releasePorts()
	}
	s.changed.Broadcast()
}
