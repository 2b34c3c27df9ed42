package lineage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"weir/broker/internal/cluster/lineage/decision"
	"weir/broker/internal/cluster/rpc"
	"weir/broker/internal/request/login"
	"weir/config"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/sys/steady"
	"weir/internal/text/repeats"
)

// Config describes a node that has read its directories.
type Config struct {
	Settings *config.Static // as configured, without an id from the directories or the cluster
	Calls    *rpc.Calls
	State    State   // until Attach
	HasLogs  bool    // an Empty node has lost only its metadata, and must not bootstrap a cluster
	LogsOf   string  // the id of their cluster, if it is known
	HasIDs   bool    // the configs or directories have the ids of the node and its cluster, so no admission assigns them
	Rejoin   *Rejoin // with which the previous run has ended, or nil

	Dirs          []string // the ids of the node's directories
	AreExpendable bool
	Seeds         func() []string // the addresses of other nodes in the configs
	End           func(error)     // ends the run
	Now           func() time.Time
	Log           *slog.Logger
}

// Quorum is the node's part of the metadata quorum.
type Quorum struct {
	*raft.Node
	ID          int32
	HasMarks    bool                // the directories have been used with committed metadata
	Obstacle    string              // why the node cannot set its data aside, or ""
	Seeds       func() []string     // the addresses of all known nodes
	IsAbsent    func(id int32) bool // reports whether the active controller misses a member
	HasSetAside func(Cluster) bool
	HasLogs     func() bool // also unreadable ones
	// OnSilence is called regularly while voters do not respond. It must not block.
	OnSilence func()

	attachedAt time.Time
}

// Watch compares a node's cluster with its peers' clusters. It is safe for concurrent use.
type Watch struct {
	cfg      Config
	began    time.Time
	awaited  awaited
	quorum   atomic.Pointer[Quorum]
	cluster  atomic.Pointer[Cluster] // never changes once it is set
	problem  atomic.Pointer[error]   // the latest finding
	waitedAt atomic.Pointer[time.Time]
	ending   atomic.Pointer[Rejoin] // the first one
	logged   repeats.Filter
}

// New returns a Watch that only responds to other nodes.
func New(c Config) *Watch {
	w := &Watch{cfg: c, began: time.Now()}
	w.noteWaiting()
	if d := c.Rejoin; d != nil && c.State == Empty {
		w.awaited.add(d.To, d.Join...)
	}
	return w
}

// Attach is called when the node takes part in elections.
func (w *Watch) Attach(q Quorum) {
	q.attachedAt = time.Now()
	w.quorum.Store(&q)
	w.problem.Store(nil)
}

// WaitedAt returns when the node last had a reason to wait for other nodes or their volumes, however long they take.
func (w *Watch) WaitedAt() time.Time { return *w.waitedAt.Load() }

func (w *Watch) noteWaiting() { w.waitedAt.Store(new(time.Now())) }

// Cluster returns nil until the node knows that its cluster's first batch is committed. w may be nil.
func (w *Watch) Cluster() *Cluster {
	if w == nil {
		return nil
	}
	if q := w.quorum.Load(); q != nil && w.cluster.Load() == nil {
		// Brokers register only after that commit.
		if img := q.LastKnown(); img.ClusterID != "" && (q.HasMarks || len(img.Brokers()) > 0 || q.Image().ClusterID != "") {
			w.cluster.Store(&Cluster{img.ClusterID, img.Origin()})
		}
	}
	return w.cluster.Load()
}

// OriginTag is the function for rpc.Calls.SetOrigin. So an empty node joins no other cluster than the awaited one.
func (w *Watch) OriginTag() (tag uint32, isPending bool) {
	if c := w.Cluster(); c != nil {
		return uint32(c.Origin.ID) | 1, false
	}
	if c, _ := w.Awaited(); c.ID != "" {
		tag = uint32(c.Origin.ID) | 1
	}
	q := w.quorum.Load()
	if q == nil {
		return tag, true
	}
	leader, _, isLed := q.Leader()
	return tag, isLed && leader == q.ID
}

// NodeStatus returns what this node tells others about itself.
func (w *Watch) NodeStatus() NodeStatus {
	c := w.cfg.Settings
	s := NodeStatus{State: w.cfg.State, Node: -1, Address: w.cfg.Calls.Address()}
	if c.IsSet("node.id") {
		s.Node = c.NodeID()
	}
	q := w.quorum.Load()
	if q == nil {
		s.Cluster, s.Members = w.Awaited()
		s.Lost = w.LostQuorum()
		return s
	}
	_, _, isLed := q.Leader()
	s.Led = isLed && q.Err() == nil
	hasEntries := q.LastIndex() > 1 // a static voter begins with the entry that lists the voters
	wasMember := q.HasMarks && !w.cfg.HasLogs
	mayHaveMetadata := isLed || hasEntries || q.Rejoining() || wasMember
	switch cluster := w.Cluster(); {
	case cluster != nil:
		s.State, s.Cluster = Member, *cluster
	case mayHaveMetadata || q.Obstacle != "":
		s.State = Unknown
	default:
		s.State = Empty
	}
	return s
}

const (
	roundPause = time.Second
	// Empty nodes get this many rounds to be admitted, or to recover the cluster.
	emptyRounds = 6
)

// Run looks for evidence until the context ends. It sends nothing while the cluster is complete.
func (w *Watch) Run(ctx context.Context) {
	q := w.quorum.Load()
	for rounds, unled := 0, 0; !w.HasEnded() && steady.Sleep(ctx, steady.Align(roundPause)) == nil; {
		own := w.NodeStatus()
		var v *verdict
		var silent []int32
		switch {
		case own.State == Empty:
			w.checkAdmission(ctx)
		case own.State != Member:
		case !own.Led:
			v, silent = w.survey(ctx, own)
		case q.Serving():
			var absent []string
			for _, s := range q.Servers() {
				if s.ID != q.ID && q.IsAbsent(s.ID) {
					absent = append(absent, s.Address)
				}
			}
			w.ask(ctx, absent, w.joinRequests(own))
		}
		// Another node, even this one, can have taken the address of a voter that is given up.
		mayRecover := own.State == Member && !own.Led && w.cfg.Settings.IsSet(controller.LostDirsConfig)
		unled++
		if len(silent) == 0 && !mayRecover {
			unled = 0
		} else {
			w.awaitSilent(silent, unled)
		}
		if v == nil {
			rounds = 0
			w.problem.Store(nil)
			continue
		}
		rounds++
		action := w.follow(own, v, rounds)
		if rounds >= emptyRounds && !w.HasEnded() {
			w.Report(w.explain(v, action))
		}
	}
}

// awaitSilent reports silent voters. It also keeps a ZooKeeper-style broker of the image from giving up, because
// Kafka's needs no other broker.
func (w *Watch) awaitSilent(voters []int32, rounds int) {
	if w.cfg.Settings.ZooKeeper().Connect != "" && controller.IsInImage(w.cfg.Settings) {
		w.noteWaiting()
	}
	if rounds < 2*emptyRounds {
		return
	}
	if len(voters) > 0 && w.logged.IsNew(time.Now(), time.Minute, "silent") {
		w.cfg.Log.Warn("there is no active controller, because voters do not respond: start them. If they are gone for good, give up "+
			`the directories that a remaining controller logs (docs/operate/lost-data.md), or run "weir cluster recover" (docs/operate/backup.md)`, "voters", voters)
	}
	q := w.quorum.Load()
	// Comparing the nodes makes each read its metadata, so one voter does that for all.
	leavesItToAnother := slices.ContainsFunc(q.Servers(), func(s raft.Server) bool {
		return s.Voter && !slices.Contains(voters, s.ID) && (s.ID < q.ID || !q.Voter())
	}) && !w.cfg.Settings.IsSet(controller.LostDirsConfig)
	if rounds%emptyRounds == 0 && w.cfg.Settings.HasRole("controller") && !leavesItToAnother {
		q.OnSilence()
	}
}

// survey sends join requests to the stored voters, and to all other nodes only if one of those is new.
func (w *Watch) survey(ctx context.Context, own NodeStatus) (_ *verdict, silent []int32) {
	q := w.quorum.Load()
	var others []voter
	var addresses []string
	for _, s := range q.Servers() {
		if s.Voter && s.ID != q.ID {
			v := voter{s.ID, w.addressesOf(s)}
			others, addresses = append(others, v), append(addresses, v.addresses...)
		}
	}
	found := w.ask(ctx, addresses, w.joinRequests(own))
	if slices.ContainsFunc(others, func(v voter) bool { return v.statusIn(found, own.Cluster.Origin).isNew(own.Cluster.Origin) }) {
		rest := slices.DeleteFunc(q.Seeds(), func(a string) bool { return slices.Contains(addresses, a) })
		maps.Copy(found, w.ask(ctx, rest, w.joinRequests(own)))
	}
	for _, v := range others {
		if !slices.ContainsFunc(v.addresses, func(a string) bool { _, responds := found[a]; return responds }) {
			silent = append(silent, v.id)
		}
	}
	v := judge(own.Cluster.Origin, q.Voter(), others, found)
	for _, s := range q.Servers() {
		if needs := found[s.Address].Needs; v != nil && len(needs) > 0 {
			v.returnable, v.needs = append(v.returnable, s.ID), append(v.needs, needs...)
		}
	}
	return v, silent
}

// addressesOf returns a node's stored address, and its configured one.
func (w *Watch) addressesOf(s raft.Server) []string {
	addresses := []string{s.Address}
	for _, static := range w.cfg.Settings.Voters() {
		if static.ID == s.ID {
			addresses = append(addresses, net.JoinHostPort(static.Host, strconv.Itoa(int(static.Port))))
		}
	}
	return addresses
}

// joinRequests returns a function that returns the join request for the member at an address, or nil.
func (w *Watch) joinRequests(own NodeStatus) func(address string) *joinRequest {
	q := w.quorum.Load()
	img, servers := q.LastKnown(), q.Servers()
	listener := login.RegisteredKind(img, own.Address)
	if w.cfg.Calls.OnController() {
		listener = login.ControllerListener
	}
	return func(address string) *joinRequest {
		i := slices.IndexFunc(servers, func(s raft.Server) bool { return slices.Contains(w.addressesOf(s), address) })
		if i < 0 {
			return nil
		}
		return &joinRequest{Cluster: own.Cluster, Node: servers[i].ID, Address: address, Voters: []string{own.Address}, NoQuorum: !own.Led,
			ZooKeeper: w.cfg.Settings.ZooKeeper().Connect, Listener: listener,
			Dirs: img.RecordedDirs(servers[i].ID)}
	}
}

func (w *Watch) explain(v *verdict, action decision.Action) error {
	q := w.quorum.Load()
	if v.successor.ID == "" && len(v.needs) == 0 {
		return cmp.Or(v.lost, &LostQuorumError{Emptied: v.emptied, Survivor: q.ID, Servers: q.Servers()})
	}
	e := &ReplacedError{Evidence: v.evidence(), Nodes: v.returnable, Servers: q.Servers(), Theirs: v.needs}
	if action != decision.Ignore {
		e.Own = w.cfg.Dirs
	}
	return e
}

// Report logs why the node waits for other nodes, and keeps that for Explain.
func (w *Watch) Report(problem error) {
	w.problem.Store(&problem)
	w.noteWaiting()
	w.log(problem)
}

func (w *Watch) log(problem error) {
	if w.logged.IsNew(time.Now(), time.Minute, problem.Error()) {
		w.cfg.Log.Error("nodes of the cluster have lost their data", "error", problem)
	}
}

// ReportSilence logs how to continue without silent voters. They may merely be stopped, so unlike Report, it is no
// finding, and does not extend the registration timeout.
//
// A recovery also takes the nodes of another cluster for silent. It would exclude them, and they would then get no
// join request, so their own remedy would no longer work.
func (w *Watch) ReportSilence(lost *LostQuorumError) {
	if problem := w.problem.Load(); problem != nil && len(lost.Silent) > 0 {
		if replaced, ok := errors.AsType[*ReplacedError](*problem); ok && replaced.hasRemedyFor(lost.Silent) {
			return
		}
	}
	if w.logged.IsNew(time.Now(), time.Minute, lost.Error()) {
		w.cfg.Log.Warn("the cluster waits for its voters", "error", lost)
	}
}

// Recover ends the run, so that the next one carries out a plan before it opens the metadata.
func (w *Watch) Recover(plan any) {
	w.end(&Rejoin{Plan: plan, Evidence: "it recovers the cluster without the voters that are given up"})
}

// HasEnded reports whether the Watch has ended the run.
func (w *Watch) HasEnded() bool { return w.ending.Load() != nil }

// Problem returns why the node waits for other nodes' data, or "". w may be nil.
func (w *Watch) Problem() string {
	if w != nil {
		if problem := w.problem.Load(); problem != nil {
			return (*problem).Error()
		}
	}
	return ""
}

// LostQuorum returns the proof that the cluster has no quorum, or nil.
func (w *Watch) LostQuorum() (lost *LostQuorumError) {
	if problem := w.problem.Load(); problem != nil {
		errors.As(*problem, &lost)
	}
	return lost
}

// explainRounds covers the time until an active controller misses a member and sends it a join request.
const explainRounds = 6

// Explain returns the error with which a run should end instead of err. A stream that was opened before both ends
// knew their origins can connect two clusters with the same id, which Raft takes for a rollback.
func (w *Watch) Explain(ctx context.Context, err error) error {
	if q := w.quorum.Load(); q != nil && errors.As(q.Err(), new(*controller.RollbackError)) {
		own := w.NodeStatus()
		for round := 0; round < explainRounds && own.State == Member && !w.HasEnded(); round++ {
			if v, _ := w.survey(ctx, own); v != nil && v.successor.ID != "" {
				action := w.follow(own, v, emptyRounds)
				w.problem.Store(new(w.explain(v, action)))
				break
			} else if !w.continues() || steady.Sleep(ctx, roundPause) != nil {
				break
			}
		}
	}
	if ending := w.ending.Load(); ending != nil {
		return ending
	}
	if problem := w.problem.Load(); problem != nil && !errors.As(err, new(*Rejoin)) {
		return fmt.Errorf("%w: %w", err, *problem)
	}
	return err
}
