package lineage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"weir/broker/internal/request/login"
	"weir/controller"
	"weir/internal/sys/steady"
)

// awaited is the cluster of which an empty node knows a member.
type awaited struct {
	mu      sync.Mutex
	cluster Cluster         // never changes once it is set
	members map[string]bool // by address: whether the node may still have the metadata

	listeners sync.Map // by address: the login.ListenerKind of the last join request
}

// add makes c the awaited cluster unless there is one, and reports whether it is.
func (a *awaited) add(c Cluster, members ...string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.members == nil && c.ID != "" {
		a.cluster, a.members = c, map[string]bool{}
	}
	for _, address := range members {
		if _, isKnown := a.members[address]; !isKnown && a.members != nil && a.cluster == c {
			a.members[address] = true
		}
	}
	return a.cluster == c
}

func (a *awaited) note(address string, s NodeStatus) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, isKnown := a.members[address]; isKnown {
		a.members[address] = !s.isNew(a.cluster.Origin)
	}
}

// Awaited returns the cluster that this empty node waits for, or the zero value. members are the addresses of the
// nodes that may have its metadata.
func (w *Watch) Awaited() (c Cluster, members []string) {
	a := &w.awaited
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.cluster, slices.DeleteFunc(slices.Sorted(maps.Keys(a.members)), func(address string) bool { return !a.members[address] })
}

// ListenerAt returns the kind of listener that the member at an address has named in a join request, or else PendingListener.
func (w *Watch) ListenerAt(address string) login.ListenerKind {
	stored, _ := w.awaited.listeners.Load(address)
	kind, _ := stored.(login.ListenerKind)
	return cmp.Or(kind, login.PendingListener)
}

// Expect adds members to the awaited cluster.
func (w *Watch) Expect(members []string) {
	c, _ := w.Awaited()
	w.awaited.add(c, members...)
}

// NoteAdmission makes this empty node wait for the cluster that has assigned its ids. A node that has its own can get
// the metadata from any cluster with that id.
func (w *Watch) NoteAdmission(c Cluster, leader string) {
	if awaited, _ := w.Awaited(); awaited == c || !w.cfg.HasIDs {
		w.awaited.add(c, leader)
		w.awaited.note(leader, NodeStatus{State: Member, Cluster: c})
	}
}

// checkAdmission ends the run if the cluster that has admitted this node is gone before it has sent any metadata. A
// second cluster can admit a node just before it yields.
func (w *Watch) checkAdmission(ctx context.Context) {
	if c, _ := w.Awaited(); c.ID == "" || !w.HasNoData() {
		return
	}
	w.askMembers(ctx, w.cfg.Seeds())
	if _, members := w.Awaited(); len(members) == 0 && w.HasNoData() {
		// Ids from the admission are in the directories, so the next run must set those aside.
		w.end(&Rejoin{IsEmpty: w.cfg.HasIDs, Evidence: "the cluster that has admitted this node is gone"})
	}
}

// askMembers updates the awaited cluster with the responses of its known members and the seeds.
func (w *Watch) askMembers(ctx context.Context, seeds []string) map[string]NodeStatus {
	w.awaited.mu.Lock()
	seeds = slices.AppendSeq(slices.Clip(seeds), maps.Keys(w.awaited.members))
	w.awaited.mu.Unlock()
	found := w.ask(ctx, seeds, nil)
	w.learn(found)
	return found
}

// LookForMembers asks the seeds and the known members of an empty node. If all of those members have lost their data
// too, it returns a Rejoin, because the node may then bootstrap a cluster or join another.
func (w *Watch) LookForMembers(ctx context.Context, seeds []string) error {
	found := w.askMembers(ctx, seeds)
	// All seeds may be empty, and a join request may not help: a node without node.id ignores those of a cluster that it does
	// not know, and one with an authorizer admits only super users until it has the ACLs.
	if c, _ := w.Awaited(); c.ID == "" {
		var named []string
		for _, s := range found {
			named = append(named, s.Members...)
		}
		w.learn(w.ask(ctx, slices.DeleteFunc(named, func(a string) bool { return a == w.cfg.Calls.Address() }), nil))
	}
	c, members := w.Awaited()
	if c.ID == "" {
		return nil
	}
	// If an active controller does not admit the node, waiting does not help.
	if !slices.ContainsFunc(members, func(address string) bool { return found[address].Led }) {
		w.noteWaiting()
	}
	if len(members) == 0 {
		return &Rejoin{IsEmpty: true, Evidence: "all nodes that had its metadata have lost their data"}
	}
	return nil
}

// learn prefers the oldest cluster, to which the others yield if they can.
func (w *Watch) learn(found map[string]NodeStatus) {
	for _, address := range slices.SortedFunc(maps.Keys(found), func(a, b string) int { return found[a].Cluster.Origin.Compare(found[b].Cluster.Origin) }) {
		if s := found[address]; s.State == Member && w.fits(s.Cluster) {
			w.awaited.add(s.Cluster, address)
		}
		w.awaited.note(address, found[address])
	}
}

// startGrace is how long a majority of empty voters waits for the others. Compose starts containers in no particular order.
const startGrace = 3 * time.Second

// ErrMember reports that an empty static voter must join a cluster instead of bootstrapping one.
var ErrMember = errors.New("another voter has the metadata")

// AwaitVoters returns nil when an empty static voter may bootstrap a cluster with the others: most of them respond, and
// none has metadata or waits for a node that has. With an explicit wait, all must respond.
func (w *Watch) AwaitVoters(ctx context.Context, others []string) error {
	needsAll := controller.ExplicitPolicy(w.cfg.Settings) == controller.WaitForData
	for began, withoutMajority := time.Now(), time.Now(); ; {
		found := w.ask(ctx, others, nil)
		w.learn(found)
		var missing []string
		isBlocked := false
		for _, address := range others {
			s, responds := found[address]
			if s.State == Member {
				return ErrMember
			}
			blocks := s.State == Starting || s.Cluster.ID != ""
			isBlocked = isBlocked || blocks
			if blocks || !responds {
				missing = append(missing, address)
			}
		}
		if 2*len(missing) > len(others) {
			withoutMajority = time.Now()
		}
		majoritySuffices := !isBlocked && !needsAll && time.Since(withoutMajority) >= startGrace
		if len(missing) == 0 || majoritySuffices {
			return nil
		}
		if needsAll || isBlocked {
			w.noteWaiting()
		}
		if time.Since(began) > 2*startGrace && w.logged.IsNew(time.Now(), time.Minute, "voters") {
			w.cfg.Log.Warn("this empty voter waits for other voters, which may have the cluster's metadata: start them", "voters", missing,
				"needs_all", needsAll)
		}
		if steady.Sleep(ctx, min(time.Since(began)/4+10*time.Millisecond, 100*time.Millisecond)) != nil {
			return fmt.Errorf("no leader of the cluster was found: the voters at %v do not run, or have not loaded their metadata: %w",
				missing, context.Cause(ctx))
		}
	}
}
