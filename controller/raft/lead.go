package raft

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/hashicorp/raft"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/internal/sys/steady"
	"weir/protocol"
)

// submission is a request or a batch that the leader processes. done is closed after resp and err
// are set.
type submission struct {
	req     kmsg.Request        // nil if the submission has records
	records []controller.Record // set by Propose
	ended   *endedBroker        // set by BrokerGone
	resp    kmsg.Response
	offset  int64         // the first metadata offset that includes the outcome
	err     protocol.Code // None on success
	done    chan struct{}
}

// endedBroker names a broker whose process has ended.
type endedBroker struct {
	broker int32
	epoch  int64
	fence  bool
}

func (s *submission) answer(err protocol.Code) {
	s.err = err
	close(s.done)
}

// maxInFlight bounds the batches that are decided but not committed.
const maxInFlight = 128

// maxEntryRecords splits batches that need not be atomic, which keeps Raft entries well below 1
// MiB.
const maxEntryRecords = 5000

// flight is a batch between decision and publication. futures is empty if the batch has no records.
type flight struct {
	submission *submission // nil if no request waits for the batch, as in runUpkeep
	records    []controller.Record
	changes    []controller.Change // logged when the batch is committed
	futures    []raft.ApplyFuture
}

// landing is the result of a flight.
type landing struct {
	records []controller.Record
	offset  int64
	err     error
}

// leader runs the controller while this node leads. One goroutine decides requests
// (serveRequests), and another waits until batches are committed and published (awaitFlights).
type leader struct {
	node       *Node
	controller *controller.Controller
	term       uint64
	image      *controller.Image // includes all decided batches except pending
	pending    [][]controller.Record
	inFlight   int
	flights    chan flight
	landings   chan landing
	changes    changeLog
	// unrecorded is the record of the term until a batch takes it along. So a single node that fails to start
	// leaves its history as it was.
	unrecorded controller.Record
}

// runController runs the controller goroutine until Close. It serves requests while this node
// leads, and refuses them otherwise.
func (n *Node) runController() {
	leading := false
	for {
		if leading && n.raft.State() == raft.Leader {
			// If the error did not cost the leadership, start again from the committed state, but not
			// in a tight loop.
			if leading = n.serveRequests(); leading && !n.refuseFor(commitTimeout) {
				return
			}
			continue
		}
		select {
		case leading = <-n.notify:
		case s := <-n.submits:
			s.answer(protocol.NotController)
		case <-n.closing:
			return
		}
	}
}

// refuseFor waits for d, and refuses requests meanwhile. It returns false if the node is closing.
func (n *Node) refuseFor(d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			return true
		case <-n.closing:
			return false
		case s := <-n.submits:
			s.answer(protocol.NotController)
		}
	}
}

// serveRequests leads until the leadership ends or an error occurs. It returns whether Raft still
// considers this node the leader.
func (n *Node) serveRequests() bool {
	l := &leader{
		node: n, controller: controller.New(n.cfg.Settings), term: n.raft.CurrentTerm(),
		flights: make(chan flight, maxInFlight), landings: make(chan landing, maxInFlight),
		changes: changeLog{log: n.cfg.Logger},
	}
	landed := make(chan struct{})
	go func() { defer close(landed); defer l.changes.close(); l.awaitFlights() }()
	defer func() {
		close(l.flights)
		select {
		case <-landed:
		case <-n.down:
		}
	}()
	if err := l.prepareToServe(); err != nil {
		return true
	}
	n.stable.electing.Store(false)
	n.serving.Store(true)
	defer n.serving.Store(false)
	defer n.waitingRepairs.Store(nil)
	n.hint.look(n, l.image)
	if n.cfg.OnServing != nil {
		go n.cfg.OnServing()
	}
	n.served.Do(func() { close(n.ready) })
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		l.setTimer(timer)
		submits := n.submits
		if l.inFlight == maxInFlight {
			submits = nil
		}
		select {
		case leading := <-n.notify:
			return leading
		case landing := <-l.landings:
			if !l.handleLanding(landing) {
				return true
			}
		case s := <-submits:
			if !l.handleLandings() {
				s.answer(protocol.NotController)
				return true
			}
			l.decideSubmission(s)
		case <-timer.C:
			l.runUpkeep()
		case <-n.closing:
			return false
		}
	}
}

// prepareToServe waits until the image contains everything that earlier leaders committed. It then
// writes the first batch of a new cluster. If this node is the only one, it also raises features to
// the levels that this version of the program adds.
func (l *leader) prepareToServe() error {
	n := l.node
	term, err := n.ownTerm(l.term)
	if err != nil {
		return err
	}
	switch {
	case !l.isSole():
		err = l.commit(term.Record())
	case n.sole && n.machine.image.Load().ClusterID == "" && n.raft.LastIndex() <= 2:
		// The log contains only the configuration and this term's entry, so there is
		// nothing to wait for.
		l.unrecorded = term.Record()
	default:
		l.unrecorded, err = term.Record(), n.barrier()
	}
	if err != nil {
		return err
	}
	if err := n.updateAddress(); err != nil {
		return err
	}
	n.others.Store(!l.isSole())
	l.image = n.machine.image.Load()
	records := controller.MissingFeatures(l.image, n.cfg.Settings.Static)
	switch {
	case l.image.ClusterID == "" && (n.cfg.ClusterID != "" || n.cfg.NewID != ""):
		id := cmp.Or(n.cfg.ClusterID, n.cfg.NewID)
		records = controller.BootstrapRecords(id, n.cfg.Settings.Static)
		if len(n.cfg.Formatted) > 0 {
			records = controller.FormattedRecords(id, n.cfg.Settings.Static, n.cfg.Formatted)
		}
		records = append(records, controller.DefaultBalance(n.cfg.Settings)...)
		records = append(records, n.newOrigin().Records(n.cfg.Settings)...)
	case !l.isSole():
		records = nil // in a larger cluster an administrator must raise features
	case len(records) > 0:
		n.cfg.Logger.Info("metadata: raised the feature levels of this single-node cluster",
			"features", featureLevels(records))
	}
	if err := l.commit(records...); err != nil {
		return err
	}
	if !n.publisher.waitOffset(l.image.Offset) {
		return errors.New("the node is closed")
	}
	return nil
}

// commit returns when a batch, and so all entries before it, are published.
func (l *leader) commit(records ...controller.Record) error {
	l.proposeBatch(flight{records: records}, true)
	for l.inFlight > 0 {
		if !l.handleLanding(l.nextLanding()) {
			return errors.New("the first batch of the new leader failed")
		}
	}
	return nil
}

// barrier waits until all committed entries are applied.
func (n *Node) barrier() error {
	done := make(chan error, 1)
	go func() { done <- n.raft.Barrier(applyTimeout).Error() }()
	select {
	case err := <-done:
		return err
	case <-n.down:
		return raft.ErrRaftShutdown
	}
}

// nextLanding waits for the next landing.
func (l *leader) nextLanding() landing {
	select {
	case d := <-l.landings:
		return d
	case <-l.node.down:
		return landing{err: raft.ErrRaftShutdown}
	}
}

// isSole reports whether this node is the only one in the cluster.
func (l *leader) isSole() bool {
	f := l.node.raft.GetConfiguration()
	return f.Error() == nil && len(f.Configuration().Servers) == 1
}

// decideSubmission answers a submission, immediately or after its batch has landed.
func (l *leader) decideSubmission(s *submission) {
	in := l.newInput(s.req)
	if s.ended != nil {
		s.records = l.controller.BrokerGone(in, s.ended.broker, s.ended.epoch, s.ended.fence)
	}
	if s.req == nil {
		l.proposeBatch(l.newFlight(in, s, s.records), s.ended == nil)
		return
	}
	if l.controller.Postpones(in) {
		s.answer(protocol.NotController) // nothing has happened, and the sender's broker repeats the request
		return
	}
	resp, records := l.controller.Handle(in)
	if resp == nil {
		s.answer(protocol.UnsupportedVersion)
		return
	}
	s.resp = resp
	l.proposeBatch(l.newFlight(in, s, records), isAtomic(s.req.Key()))
	if registersBroker(records) {
		// The broker's epoch is the index of the batch. Nothing can be decided about the
		// broker before it is known.
		for l.inFlight > 0 {
			if landing := l.nextLanding(); !l.handleLanding(landing) {
				l.landings <- landing // serveRequests handles it next
				return
			}
		}
	}
}

// newFlight returns the flight of a decision. It must follow every decision, also one without
// records, so that no reason is left for the next one.
func (l *leader) newFlight(in controller.Input, s *submission, records []controller.Record) flight {
	return flight{submission: s, records: records, changes: l.controller.Explain(in, records)}
}

func (l *leader) newInput(req kmsg.Request) controller.Input {
	now := l.node.cfg.Now()
	return controller.Input{
		NowMs:    now.UnixMilli(),
		SteadyMs: steady.Ms(now),
		Rand:     l.node.cfg.Rand,
		Image:    l.decidedImage(),
		Request:  req,
		IsNode:   l.isNode,
	}
}

// isNode reports whether the quorum's newest configuration has a node.
func (l *leader) isNode(id int32) bool {
	return slices.ContainsFunc(l.node.Servers(), func(s Server) bool { return s.ID == id })
}

// isAtomic reports whether the records of a request must become visible together. The records
// that broker requests cause can be split, because their order is safe at every point.
func isAtomic(key int16) bool {
	switch key {
	case 19, 20, 33, 37, 43, 44, 45, 49, 57:
		return true
	}
	return false
}

func registersBroker(records []controller.Record) bool {
	if len(records) == 0 {
		return false
	}
	_, ok := records[len(records)-1].(*controller.RegisterBrokerRecord)
	return ok
}

// proposeBatch passes a batch to Raft without waiting for the result. A flight without records
// waits for the flights before it, because its response may depend on them.
func (l *leader) proposeBatch(f flight, atomic bool) {
	if len(f.records) == 0 && l.inFlight == 0 {
		if f.submission != nil {
			f.submission.offset = l.image.Offset
			f.submission.answer(protocol.None)
		}
		return
	}
	if len(f.records) > 0 && l.unrecorded != nil {
		f.records, l.unrecorded = append([]controller.Record{l.unrecorded}, f.records...), nil
	}
	for rest := f.records; len(rest) > 0; {
		part := rest
		if !atomic && len(part) > maxEntryRecords {
			part = part[:maxEntryRecords]
		}
		rest = rest[len(part):]
		// Without a time limit: later batches were decided as if this one was in the log.
		f.futures = append(f.futures,
			l.node.raft.Apply(controller.AppendBatch(nil, l.term, part), 0))
	}
	if len(f.records) > 0 {
		l.pending = append(l.pending, f.records)
	}
	l.inFlight++
	l.flights <- f
}

// decidedImage returns the image with all decided batches. It merges batches in flight only if a
// request needs them.
func (l *leader) decidedImage() *controller.Image {
	for _, records := range l.pending {
		// The index is not known yet. Only broker epochs depend on it, see decideSubmission.
		image, _, err := controller.Merge(l.image, records, l.image.Offset+1, int32(l.term))
		if err != nil {
			l.node.cfg.Logger.Error("metadata: cannot apply the controller's records",
				"error", err)
			continue
		}
		l.image = image
	}
	l.pending = nil
	return l.image
}

// handleLandings handles the landings that are available. It returns false if a batch failed.
func (l *leader) handleLandings() bool {
	for {
		select {
		case landing := <-l.landings:
			if !l.handleLanding(landing) {
				return false
			}
		default:
			return true
		}
	}
}

// handleLanding handles the result of a flight. It returns false if the batch failed, which voids
// all later decisions.
func (l *leader) handleLanding(d landing) bool {
	if d.err != nil {
		return false
	}
	l.inFlight--
	l.controller.Applied(d.records, d.offset)
	if l.inFlight == 0 {
		l.image = l.node.machine.image.Load()
		l.pending = nil
	}
	l.node.maybeSnapshot()
	return true
}

// runUpkeep runs the controller's periodic work. The controller considers the result done, so tick
// does not run while the limit of batches in flight is reached.
func (l *leader) runUpkeep() {
	if l.inFlight == maxInFlight || l.node.upkeepPaused.Load() {
		return
	}
	in := l.newInput(nil)
	if f := l.newFlight(in, nil, l.controller.Tick(in)); len(f.records) > 0 {
		l.proposeBatch(f, false)
	}
	l.node.waitingRepairs.Store(new(l.controller.WaitingRepairs()))
}

// WaitingRepairs returns the counts of the active controller, and zeros on other nodes.
func (n *Node) WaitingRepairs() controller.WaitingRepairs {
	return *cmp.Or(n.waitingRepairs.Load(), new(controller.WaitingRepairs))
}

// PauseUpkeep stops or resumes the controller's periodic work, which includes fencing the brokers
// whose sessions have expired.
func (n *Node) PauseUpkeep(paused bool) { n.upkeepPaused.Store(paused) }

// setTimer sets the timer to the next time at which tick has work to do.
func (l *leader) setTimer(t *time.Timer) {
	wait := time.Hour
	if next := l.controller.NextDeadlineMs(l.image); next < 1<<62 {
		wait = min(wait, time.Duration(next-steady.Ms(l.node.cfg.Now()))*time.Millisecond)
	}
	if l.node.upkeepPaused.Load() {
		wait = max(wait, steady.Tick)
	}
	t.Reset(max(wait, time.Millisecond))
}

// awaitFlights waits for the flights in order and answers their submissions. It runs in a goroutine
// of its own until flights is closed.
func (l *leader) awaitFlights() {
	failed := error(nil)
	for f := range l.flights {
		d := landing{records: f.records}
		for _, future := range f.futures {
			if err := future.Error(); err != nil {
				d.err = err
				break
			}
			if err, ok := future.Response().(error); ok {
				d.err = err
				break
			}
			d.offset = int64(future.Index())
		}
		if d.err == nil && failed != nil {
			d.err = failed // decided on top of the failed batch
			if len(f.futures) > 0 {
				d.err = raft.ErrLeadershipLost
			}
		}
		if d.err == nil {
			l.changes.add(f.changes)
		}
		if d.err == nil && d.offset > 0 && !l.node.publisher.waitOffset(d.offset) {
			d.err = raft.ErrRaftShutdown
		}
		if d.err != nil && failed == nil {
			failed = d.err
		}
		if len(f.futures) > 0 && d.err == nil && len(l.flights) == 0 && l.node.others.Load() {
			l.node.announceCommit()
		}
		if f.submission != nil {
			f.submission.offset = d.offset
			if d.offset == 0 {
				f.submission.offset = l.node.publisher.current.Load().Offset
			}
			if d.err == nil && f.submission.resp != nil {
				controller.Complete(f.submission.resp, d.offset)
			}
			f.submission.answer(l.codeOf(d.err))
		}
		l.landings <- d
	}
}

// codeOf returns the error code for clients that corresponds to an error of Raft.
func (l *leader) codeOf(err error) protocol.Code {
	switch {
	case err == nil:
		return protocol.None
	case noSpace(err) && l.node.countVoters() > 1:
		return protocol.NotController // the batch is not in the log, and another node takes over
	case noSpace(err):
		return protocol.KafkaStorageError
	case errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrRaftShutdown):
		return protocol.RequestTimedOut // the batch may still be committed
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrEnqueueTimeout), errors.Is(err, raft.ErrAbortedByRestore):
		return protocol.NotController
	}
	return protocol.UnknownServerError
}

// TakeSnapshot saves the node's image, unless the latest snapshot already has it.
func (n *Node) TakeSnapshot() error {
	if err := n.raft.Snapshot().Error(); !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return err
	}
	return nil
}

// maybeSnapshot takes a snapshot if enough was applied to slow down a restart.
func (n *Node) maybeSnapshot() {
	if n.machine.bytes.Load() < snapshotBytes {
		return
	}
	n.machine.bytes.Store(0)
	n.running.Add(1)
	go func() {
		defer n.running.Done()
		if err := n.TakeSnapshot(); err != nil && !errors.Is(err, raft.ErrRaftShutdown) {
			n.cfg.Logger.Warn("metadata: taking a snapshot failed", "error", err)
		}
	}()
}
