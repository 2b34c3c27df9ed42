package quorum

import (
	"cmp"
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"weir/broker/internal/cluster/liveness"
	"weir/broker/internal/cluster/rpc"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/net/handshake"
	"weir/internal/sys/steady"
	"weir/internal/sys/syserr"
)

// WatchMetadata finds out whether this node has all metadata of the cluster, until the broker
// stops. It calls Config.Outdated when the node lacks metadata for too long, and again when it has
// it. The reason may be a full disk, or a network that does not let the node reach the active
// controller. An active controller with a sick disk steps back first.
//
// Clients must use another broker then: this one would send them to old leaders and deleted topics.
// Without an active controller, all brokers go on with the metadata that they have, as Kafka's do.
func (q *Quorum) WatchMetadata() {
	session := q.cfg.Settings.Duration("broker.session.timeout.ms")
	if q.cfg.Node.WaitImage(q.ctx, 0) != nil {
		return
	}
	a := newAge(session, q.cfg.Now())
	q.repeatUntilStop(func() time.Duration {
		q.stepBack(session / 9)
		q.resignIfUnreachable(session)
		began := q.cfg.Now()
		current, urgent := q.hasAllMetadata(session / 9)
		a.urgent = urgent
		if q.ctx.Err() == nil && a.note(began, q.cfg.Now(), current) {
			q.cfg.Outdated(a.outdated)
		}
		return a.pause(current && q.cfg.Disks.Prompt())
	})
}

// age is how old the metadata of a node is.
type age struct {
	session  time.Duration // broker.session.timeout.ms
	current  time.Time     // when the node last had all metadata
	behind   time.Time     // the first check since then; zero if there was none
	outdated bool
	urgent   bool // the node cannot catch up, so clients need not wait for the limit
}

func newAge(session time.Duration, now time.Time) *age { return &age{session: session, current: now} }

// note takes the result of a check. It reports whether outdated has changed. Clients may use old
// metadata for one session timeout at most, and checks take time, so the limit is below that. A
// process that was suspended, or cut off, gets a moment to receive what it lacks.
func (a *age) note(began, ended time.Time, current bool) (changed bool) {
	before := a.outdated
	switch {
	case current:
		a.current = began
		a.behind = time.Time{}
		a.outdated = false
	case a.behind.IsZero():
		a.behind = ended
	case (a.urgent || ended.Sub(a.current) >= a.session*2/3) && ended.Sub(a.behind) >= a.session/9:
		a.outdated = true
	}
	return a.outdated != before
}

// pause returns the time until the next check.
func (a *age) pause(current bool) time.Duration {
	if current {
		return a.session / 5
	}
	return min(a.session/50, attendSoon)
}

// report is the answer of another node, or the error instead of it.
type report struct {
	raft.Server
	nodeStatus
	isTooOld bool // see controller.IsTooOld
	isUnfit  bool // see Presence.Unfit
	err      error
}

// hasAllMetadata reports whether this node has applied what the active controller has. If this node
// does not reach the active controller, it asks the others. timeout limits each of the two steps.
// urgent means that a disk of this node is hung, and that the controller's are not even slow.
func (q *Quorum) hasAllMetadata(timeout time.Duration) (current, urgent bool) {
	node := q.cfg.Node
	id, _ := node.LeaderAddress()
	if id == q.cfg.NodeID {
		q.noteCaughtUp(node.Serving())
		return true, false
	}
	var others []raft.Server
	for _, s := range node.Servers() {
		if s.ID == id {
			asked := time.Now()
			ctx, cancel := handshake.WithTimeout(q.ctx, timeout)
			r := q.askStatus(ctx, q.toLeader.Call, s)
			cancel()
			if r.err != nil && node.HeardLeaderSince(asked) && !q.cfg.Disks.Sick() {
				// Only this call is slow. Asking all nodes, or dropping the clients, would add load.
				return true, false
			}
			if r.isTooOld && q.refused.IsNew(q.cfg.Now(), s.Address, tooOld) {
				q.cfg.Log.Warn("the active controller "+tooOld, "controller", id)
			}
			if r.err == nil && r.Led {
				if node.AppliedIndex() < r.Applied && !q.cfg.Disks.Sick() {
					// A commit arrives up to two round trips later, so a distant node would never keep up with
					// steady changes. The caller checks q.ctx.
					_ = steady.Sleep(q.ctx, min(2*time.Since(asked), timeout))
				}
				q.noteCaughtUp(node.AppliedIndex() >= r.Applied)
				return compareWithLeader(r.nodeStatus, node.AppliedIndex(), q.cfg.Disks.Hung(), node.Unpublished())
			}
		}
		if s.ID != q.cfg.NodeID {
			others = append(others, s)
		}
	}
	q.lostContact.Store(true)
	reports := q.askStatuses(q.ctx, timeout, others)
	return isCurrent(node.AppliedIndex(), reports, node.Image(), q.cfg.NodeID), false
}

// MayLackMetadata reports whether this node has lost contact with the active controller, and has not
// caught up since. Knowing the controller again is not enough: its heartbeats arrive before its entries.
// A single node has all metadata, even while a full disk keeps it from being the controller.
func (q *Quorum) MayLackMetadata() bool {
	_, _, isLed := q.cfg.Node.Leader()
	return (!isLed || q.lostContact.Load()) && q.cfg.Node.HasPeers()
}

func (q *Quorum) noteCaughtUp(hasApplied bool) {
	if hasApplied && !q.cfg.Node.Unpublished() {
		q.lostContact.Store(false)
	}
}

// compareWithLeader is hasAllMetadata for a node that has the status of the active controller.
//
// A controller whose metadata disk counts as hung stays only if the other voters are slow too. All
// nodes then lag by a sync, and fencing them in turn would move the leaders in a circle.
func compareWithLeader(leader nodeStatus, applied int64, hung, unpublished bool) (current, urgent bool) {
	if hung && leader.Stalled {
		return true, false
	}
	urgent = hung && leader.Prompt
	return applied >= leader.Applied && !(urgent && unpublished), urgent
}

// isCurrent decides by the reports of all other nodes whether a node that does not reach the active
// controller has all metadata. If another node hears from the active controller, that node's
// metadata is the measure.
//
// A node that reaches no other node cannot know whether there is an active controller. It assumes
// that there is one, and that this node is cut off, if so many voters are silent that they can
// elect one. A voter is not silent if its process has ended, or if its broker was fenced before.
func isCurrent(applied int64, reports []report, img *controller.Image, self int32) bool {
	voters, silent := 1, 0
	reached := false
	for _, r := range reports {
		if r.Voter {
			voters++
		}
		b := img.Broker(r.ID)
		switch {
		case r.err == nil:
			reached = true
			if r.Led && r.Applied > applied {
				return false
			}
		case r.Voter && !hasEnded(r.err) && !liveness.ProvesLife(r.err) && (b == nil || !b.Fenced):
			silent++
		}
	}
	return reached || silent <= voters/2 || !othersServe(img, self)
}

// othersServe reports whether other brokers were in service when this node last got metadata.
func othersServe(img *controller.Image, self int32) bool {
	for _, b := range img.Brokers() {
		if b.ID != self && !b.Fenced {
			return true
		}
	}
	return false
}

// hasEnded reports whether an error means that no process has the address of a node.
func hasEnded(err error) bool {
	var name *net.DNSError
	return syserr.IsRefused(err) || errors.As(err, &name) && name.IsNotFound
}

// askStatuses asks nodes for their status, all at the same time.
func (q *Quorum) askStatuses(
	ctx context.Context, timeout time.Duration, servers []raft.Server,
) []report {
	ctx, cancel := handshake.WithTimeout(ctx, timeout)
	defer cancel()
	out := make([]report, len(servers))
	var all sync.WaitGroup
	for i, s := range servers {
		all.Go(func() { out[i] = q.askStatus(ctx, q.cfg.Calls.Call, s) })
	}
	all.Wait()
	return out
}

func (q *Quorum) askStatus(ctx context.Context, call caller, s raft.Server) report {
	var st statusResponse
	err := call(ctx, q.cfg.Nodes.Address(s.ID), rpc.Status, struct{}{}, &st)
	if err != nil {
		q.prober.Doubt(s.ID)
	}
	self := cmp.Or(st.Self, new(Presence))
	isTooOld := st.Applied > 0 && controller.IsTooOld(self.Features) // a node without metadata names no features
	return report{Server: s, nodeStatus: st.nodeStatus, isTooOld: isTooOld, isUnfit: self.Unfit, err: err}
}
