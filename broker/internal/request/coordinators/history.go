package coordinators

import (
	"container/list"
	"crypto/sha256"
	"log/slog"
	"slices"
	"sync"

	"weir/internal/report/grouphistory"
)

// maxRebalances limits the rebalances of all groups together. An entry has less than 2 KiB.
const maxRebalances = 20_000

// history logs rebalances, and keeps the last ones of each group. It outlives the machines, so a
// former coordinator still has them. It implements group.History.
type history struct {
	log      *slog.Logger
	observer Observer // may be nil

	mu      sync.Mutex
	byGroup map[groupKey]*list.Element
	recent  list.List // of *groupRebalances; the group with the newest rebalance is first
	count   int
}

// groupKey is the hash of a group id, which can have 32 KiB.
type groupKey [sha256.Size]byte

func keyOf(group string) groupKey { return sha256.Sum256([]byte(group)) }

type groupRebalances struct {
	key      groupKey
	last     []grouphistory.Rebalance // oldest first
	timedOut string                   // the member of a PollTimedOut whose rebalance has not ended
}

// Add implements group.History.
func (h *history) Add(group string, r grouphistory.Rebalance) {
	h.logRebalance(group, &r)
	key := keyOf(group)
	h.mu.Lock()
	defer h.mu.Unlock()
	g := h.remove(key)
	r.IsPollTimeout, g.timedOut = isLeaveOf(&r, g.timedOut), ""
	g.last = append(slices.Delete(g.last, 0, max(len(g.last)+1-grouphistory.Kept, 0)), r)
	if h.byGroup == nil {
		h.byGroup = map[groupKey]*list.Element{}
	}
	h.byGroup[key] = h.recent.PushFront(g)
	for h.count += len(g.last); h.count > maxRebalances; {
		h.remove(h.recent.Back().Value.(*groupRebalances).key)
	}
}

func isLeaveOf(r *grouphistory.Rebalance, member string) bool {
	return r.Cause == grouphistory.Left && r.Member.ID == member && !r.IsPollTimeout
}

// PollTimedOut records why a member has last left. That shows only when its consumer joins again.
func (g *Groups) PollTimedOut(group, member string) {
	h := &g.history
	h.mu.Lock()
	defer h.mu.Unlock()
	e := h.byGroup[keyOf(group)]
	if e == nil {
		return
	}
	kept := e.Value.(*groupRebalances)
	for i := range slices.Backward(kept.last) {
		if r := &kept.last[i]; isLeaveOf(r, member) {
			r.IsPollTimeout = true
			return
		} else if r.Member.ID == member {
			break
		}
	}
	kept.timedOut = member
}

// remove takes a group out of the history, and returns its entry or a new one.
func (h *history) remove(key groupKey) *groupRebalances {
	e := h.byGroup[key]
	if e == nil {
		return &groupRebalances{key: key}
	}
	delete(h.byGroup, key)
	g := h.recent.Remove(e).(*groupRebalances)
	h.count -= len(g.last)
	return g
}

// Departed implements group.History.
func (h *history) Departed(group string, d grouphistory.Departure) {
	if h.observer != nil {
		h.observer.Departed(group, d)
	}
}

// Forget implements group.History.
func (h *history) Forget(group string) {
	if h.observer != nil {
		h.observer.ForgetGroup(group)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.remove(keyOf(group))
}

func (h *history) clear() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.byGroup, h.count = nil, 0
	h.recent.Init()
}

// of returns a copy of a group's rebalances, oldest first.
func (h *history) of(group string) []grouphistory.Rebalance {
	h.mu.Lock()
	defer h.mu.Unlock()
	if e := h.byGroup[keyOf(group)]; e != nil {
		return slices.Clone(e.Value.(*groupRebalances).last)
	}
	return nil
}

func (h *history) logRebalance(group string, r *grouphistory.Rebalance) {
	attrs := []any{"group", grouphistory.Clip(group), "cause", r.Cause.Explain()}
	if m := r.Member; m.ID != "" {
		attrs = append(attrs, "member", m.ID, "client", m.ClientID, "host", m.Host)
	}
	if r.Reason != "" {
		attrs = append(attrs, "reason", r.Reason)
	}
	if r.Further > 0 {
		attrs = append(attrs, "further_changes", r.Further)
	}
	if r.LostCause != "" {
		attrs = append(attrs, "removed", r.Lost.ID, "removed_because", r.LostCause.Explain())
	}
	attrs = append(attrs, "duration", r.Duration())
	if m := r.WaitedFor; m.ID != "" {
		attrs = append(attrs, "waited_for", m.ID, "waited_for_client", m.ClientID, "waited_for_host", m.Host)
	}
	h.log.Info("group rebalance "+string(r.State), attrs...)
}
