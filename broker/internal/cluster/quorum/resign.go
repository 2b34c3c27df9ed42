package quorum

import (
	"maps"
	"slices"
	"sync"
	"time"

	"weir/broker/internal/cluster/rpc"
	"weir/controller"
	"weir/controller/raft"
	"weir/controller/succession"
	"weir/internal/report/reach"
	"weir/internal/sys/steady"
)

// Raft uses the connections that its leader opens, and brokers' heartbeats use those that it accepts. So
// a controller that accepts none would stay the leader, and fence every healthy broker.

// abstention lasts for several elections on the longest supported link.
const abstention = 15 * time.Second

// resignation is the state of resignIfUnreachable.
type resignation struct {
	since   time.Time // from when silence counts; zero unless this node is the active controller
	backoff reach.Backoff
}

// resignIfUnreachable hands the role of the active controller to another voter if most voters cannot
// connect to this node. It must run five times per session, as each node's status call does. It then
// pauses fencing before the first session expires.
func (q *Quorum) resignIfUnreachable(session time.Duration) {
	r, node := &q.resignation, q.cfg.Node
	switch {
	case !node.Serving():
		r.since = time.Time{}
		return
	case r.since.IsZero():
		r.since = time.Now()
	}
	voters := slices.Sorted(maps.Keys(q.Voters()))
	silent := func() []int32 {
		return slices.DeleteFunc(slices.Clone(voters), func(id int32) bool {
			return id == q.cfg.NodeID || time.Since(r.since) < session/2 || q.calledWithin(id, session/2)
		})
	}
	if len(silent()) <= len(voters)/2 || !r.backoff.Allows(steady.Ms(time.Now())) {
		return
	}
	node.PauseUpkeep(true)
	defer node.PauseUpkeep(false)
	defer func() { r.since = time.Now() }() // lets the upkeep run before the next attempt
	views := q.askToProbe(voters)
	cut := slices.DeleteFunc(silent(), func(id int32) bool {
		return !slices.ContainsFunc(views, func(r report) bool {
			reached, tried := r.Reached[q.cfg.NodeID]
			return r.ID == id && tried && !reached
		})
	})
	if len(cut) <= len(voters)/2 {
		return
	}
	why := "no other healthy voter is reachable from a third one"
	successors := reachableVoters(views)
	if controller.New(controller.ConfigOf(q.cfg.Settings)).IsIndispensable(node.Image()) {
		successors, why = nil, "partitions have no other in-sync replica"
	}
	if len(successors) > 0 {
		node.Abstain(abstention)
		id, err := node.HandOver(q.ctx, successors)
		if err == nil {
			node.Abstain(abstention) // the handover may have taken several turns
			r.backoff = r.backoff.Next(steady.Ms(time.Now()))
			q.cfg.Log.Warn("this node resigned as the active controller because most voters cannot reach it; "+
				"check its listeners and the firewalls", "address", q.cfg.Calls.Address(), "voters", cut, "successor", id)
			return
		}
		why = err.Error()
	}
	if q.refused.IsNew(q.cfg.Now(), q.cfg.Calls.Address(), why) {
		q.cfg.Log.Warn("most voters cannot reach the active controller, but it cannot resign; check its listeners "+
			"and the firewalls", "address", q.cfg.Calls.Address(), "voters", cut, "reason", why)
	}
}

// probeCallTimeout limits a call that makes a node probe others.
const probeCallTimeout = 15 * time.Second

// askToProbe returns the status of the other voters that respond, each with the voters that it reaches.
func (q *Quorum) askToProbe(voters []int32) (views []report) {
	var mu sync.Mutex
	var all sync.WaitGroup
	for _, id := range voters {
		all.Go(func() {
			r := report{Server: raft.Server{ID: id}}
			if id != q.cfg.NodeID &&
				q.cfg.Calls.CallWithin(q.ctx, probeCallTimeout, q.cfg.Nodes.Address(id), rpc.Status, statusQuestion{Probe: voters}, &r.nodeStatus) == nil {
				mu.Lock()
				defer mu.Unlock()
				views = append(views, r)
			}
		})
	}
	all.Wait()
	return views
}

// reachableVoters returns the voters without a sick disk that another one reaches.
func reachableVoters(views []report) []succession.Voter {
	return slices.DeleteFunc(asSuccessors(views), func(v succession.Voter) bool { return v.ReachedBy == 0 || isUnfit(v) })
}
