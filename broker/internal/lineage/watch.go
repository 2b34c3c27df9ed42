package lineage

import (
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

	"weir/broker/rpc"
	"weir/config"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/repeats"
	"weir/internal/steady"
)

// Config describes a node that has read its directories.
type Config struct {
	Settings *config.Static // as configured, without an id from the directories or the cluster
	Calls    *rpc.Calls
	State    State // until Attach
	HasLogs  bool  // an Empty node has lost only its metadata, and must not bootstrap a cluster
	Log      *slog.Logger
}

// Quorum is the node's part of the metadata quorum.
type Quorum struct {
	*raft.Node
	ID       int32
	HasMarks bool                // the directories have been used with committed metadata
	Obstacle string              // why the node cannot set its data aside, or ""
	Seeds    func() []string     // the addresses of all known nodes
	IsAbsent func(id int32) bool // reports whether the active controller misses a member
	End      func(error)         // ends the run
}

// Watch compares a node's cluster with its peers' clusters. It is safe for concurrent use.
type Watch struct {
	cfg     Config
	quorum  atomic.Pointer[Quorum]
	cluster atomic.Pointer[Cluster] // never changes once it is set
	problem atomic.Pointer[error]   // the latest finding
	ending  atomic.Pointer[error]   // the first one that has ended the run
	logged  repeats.Filter
}

// New returns a Watch that only responds to other nodes.
func New(c Config) *Watch { return &Watch{cfg: c} }

// Attach is called when the node takes part in elections.
func (w *Watch) Attach(q Quorum) { w.quorum.Store(&q) }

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

// OriginTag is the function for rpc.Calls.SetOrigin.
func (w *Watch) OriginTag() (tag uint32, isPending bool) {
	if c := w.Cluster(); c != nil {
		return uint32(c.Origin.ID) | 1, false
	}
	q := w.quorum.Load()
	if q == nil {
		return 0, true
	}
	leader, _, isLed := q.Leader()
	return 0, isLed && leader == q.ID
}

// Standing returns this node's standing.
func (w *Watch) Standing() Standing {
	c := w.cfg.Settings
	s := Standing{State: w.cfg.State, Node: -1, Address: w.cfg.Calls.Address(),
		OnlyJoins: w.cfg.HasLogs || len(c.List("cluster.join")) > 0 || !c.HasRole("controller")}
	if c.IsSet("node.id") {
		s.Node = c.NodeID()
	}
	q := w.quorum.Load()
	if q == nil {
		return s
	}
	_, _, isLed := q.Leader()
	s.Led = isLed && q.Err() == nil
	switch cluster := w.Cluster(); {
	case cluster != nil:
		s.State, s.Cluster = Member, *cluster
	case s.State != Empty || isLed || q.LastIndex() != 1: // a static voter begins with the entry that lists the voters
		s.State = Unknown
	}
	return s
}

const (
	roundPause = time.Second
	// Empty voters get this many rounds to be admitted, or to elect the voter that has the metadata.
	emptyRounds = 6
)

// Run looks for evidence until the context ends. It sends nothing while the cluster is complete.
func (w *Watch) Run(ctx context.Context) {
	q := w.quorum.Load()
	for rounds := 0; !w.HasEnded() && steady.Sleep(ctx, steady.Align(roundPause)) == nil; {
		own := w.Standing()
		var v *verdict
		switch {
		case own.State != Member:
		case !own.Led:
			v = w.survey(ctx, own)
		case q.Serving():
			w.summonAbsent(ctx, own)
		}
		if v == nil {
			rounds = 0
			w.problem.Store(nil)
		} else if rounds++; len(v.join) > 0 && v.mayLeave || rounds >= emptyRounds {
			w.act(own, v)
		}
	}
}

// survey asks the stored voters, and all other nodes only before it concludes that the quorum is lost.
func (w *Watch) survey(ctx context.Context, own Standing) *verdict {
	q := w.quorum.Load()
	var others []voter
	var addresses []string
	for _, s := range q.Servers() {
		if !s.Voter || s.ID == q.ID {
			continue
		}
		v := voter{s.ID, []string{s.Address}}
		for _, static := range w.cfg.Settings.Voters() {
			if static.ID == s.ID {
				v.addresses = append(v.addresses, net.JoinHostPort(static.Host, strconv.Itoa(int(static.Port))))
			}
		}
		others, addresses = append(others, v), append(addresses, v.addresses...)
	}
	found := w.ask(ctx, addresses, nil)
	if judge(own.Cluster.Origin, q.Voter(), others, found) == nil {
		return nil
	}
	maps.Copy(found, w.ask(ctx, q.Seeds(), nil))
	return judge(own.Cluster.Origin, q.Voter(), others, found)
}

func (w *Watch) act(own Standing, v *verdict) {
	d := &Departure{From: own.Cluster, To: v.successor, Join: v.join,
		Evidence: fmt.Sprintf("voters %v have returned on new directories, and the others are no majority", v.emptied)}
	if v.mayLeave && (len(v.join) > 0 || w.continues() && w.obstacleTo(d) == "") {
		w.leave(d)
	} else {
		w.report(&LostQuorumError{Emptied: v.emptied, Survivor: w.quorum.Load().ID})
	}
}

// summonAbsent calls the members that may have bootstrapped a cluster because they knew no other node.
func (w *Watch) summonAbsent(ctx context.Context, own Standing) {
	q := w.quorum.Load()
	absent := map[string]int32{}
	var others []string // voters
	for _, s := range q.Servers() {
		if s.ID != q.ID && q.IsAbsent(s.ID) {
			absent[s.Address] = s.ID
		}
		if s.ID != q.ID && s.Voter {
			others = append(others, s.Address)
		}
	}
	if len(absent) == 0 {
		return
	}
	newer := members(w.ask(ctx, slices.Collect(maps.Keys(absent)), nil), own.Cluster.Origin.IsBefore)
	if len(newer) == 0 {
		return
	}
	// A controller stays active for a moment after it has lost its majority.
	voters := members(w.ask(ctx, others, nil), func(o controller.Origin) bool { return o == own.Cluster.Origin })
	if voters = append([]string{own.Address}, voters...); 2*len(voters) > len(others)+1 {
		w.ask(ctx, newer, func(address string) *summons { return &summons{own.Cluster, absent[address], address, voters} })
	}
}

// members returns the addresses of the nodes whose cluster's origin matches.
func members(found map[string]Standing, matches func(controller.Origin) bool) (addresses []string) {
	for address, s := range found {
		if s.State == Member && matches(s.Cluster.Origin) {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

func (w *Watch) considerSummons(own Standing, s *summons) {
	if own.State == Member && s.Cluster.Origin.IsBefore(own.Cluster.Origin) && s.Address == own.Address &&
		(own.Node < 0 || own.Node == s.Node) && len(s.Voters) > 0 {
		w.leave(&Departure{From: own.Cluster, To: s.Cluster, Join: s.Voters, Evidence: fmt.Sprintf(
			"an older cluster, with its active controller at %s, still has a quorum and has this node as a member", s.Voters[0])})
	}
}

func (w *Watch) continues() bool {
	return w.quorum.Load().LastKnown().LostDataPolicy(w.cfg.Settings) == controller.ContinueWithoutData
}

func (w *Watch) obstacleTo(d *Departure) string {
	if id := w.cfg.Settings.ClusterID(); id != "" && d.To.ID != "" && d.To.ID != id && d.To.ID != d.From.ID {
		return fmt.Sprintf("its cluster.id is %s, but the peers have %s", id, d.To.ID)
	}
	return w.quorum.Load().Obstacle
}

// leave applies the policy. A node that stays must stop if both clusters have the same id, because
// clients cannot tell them apart.
func (w *Watch) leave(d *Departure) {
	var ending error = d
	if obstacle := w.obstacleTo(d); obstacle != "" || !w.continues() {
		ending = &ReplacedError{Evidence: d.Evidence, Obstacle: obstacle}
		if d.From.ID != d.To.ID {
			w.report(ending)
			return
		}
	}
	if w.ending.CompareAndSwap(nil, &ending) {
		w.quorum.Load().End(ending)
	}
}

func (w *Watch) report(problem error) {
	w.problem.Store(&problem)
	if w.logged.IsNew(time.Now(), time.Minute, fmt.Sprintf("%T", problem)) {
		w.cfg.Log.Error("nodes of the cluster have lost their data", "error", problem)
	}
}

// HasEnded reports whether the Watch has ended the run.
func (w *Watch) HasEnded() bool { return w.ending.Load() != nil }

// LostQuorum returns the proof that the cluster has no quorum, or nil.
func (w *Watch) LostQuorum() (lost *LostQuorumError) {
	if problem := w.problem.Load(); problem != nil {
		errors.As(*problem, &lost)
	}
	return lost
}

// explainRounds covers the time until an active controller misses a member and summons it.
const explainRounds = 6

// Explain returns the error with which a run should end instead of err. A stream that was opened before both ends
// knew their origins can connect two clusters with the same id, which Raft takes for a rollback.
func (w *Watch) Explain(ctx context.Context, err error) error {
	if q := w.quorum.Load(); q != nil && errors.As(q.Err(), new(*controller.RollbackError)) {
		own := w.Standing()
		for round := 0; round < explainRounds && own.State == Member && !w.HasEnded(); round++ {
			if v := w.survey(ctx, own); v != nil && len(v.join) > 0 {
				w.act(own, v)
			} else if !w.continues() || steady.Sleep(ctx, roundPause) != nil {
				break
			}
		}
	}
	if ending := w.ending.Load(); ending != nil {
		return *ending
	}
	if problem := w.problem.Load(); problem != nil {
		return fmt.Errorf("%w: %w", err, *problem)
	}
	return err
}
