package recovery

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"weir/broker/internal/cluster/quorum"
)

// Ask returns the remains of the node at an address, or nil if no node with data is there.
type Ask func(ctx context.Context, address string, image bool) (*quorum.Remains, error)

// member is a node that takes part.
type member struct {
	quorum.Remains
	reachedAt string // "" for the node that runs the command
	abandoned bool   // its logs are from a history that does not continue
}

// members begin with the node that runs the command. The others are ordered by id.
type members []*member

func (all members) find(node int32) *member {
	if i := slices.IndexFunc(all, func(m *member) bool { return m.Node == node }); i >= 0 {
		return all[i]
	}
	return nil
}

func (all members) where(keep func(*member) bool) members {
	return slices.DeleteFunc(slices.Clone(all), func(m *member) bool { return !keep(m) })
}

func (all members) ids() (ids []int32) {
	for _, m := range all {
		ids = append(ids, m.Node)
	}
	slices.Sort(ids)
	return ids
}

// takeInventory asks the standbys and the nodes in the options. Except for a new cluster, it also asks all nodes that
// any member knows.
func takeInventory(ctx context.Context, q Request) (members, error) {
	all := members{{Remains: q.Self}}
	asked := []string{q.Self.Address}
	for {
		addresses := append(q.Standbys(), q.Nodes...)
		for _, m := range all {
			if !q.NewCluster {
				addresses = append(addresses, m.Known()...)
			}
		}
		slices.Sort(addresses)
		addresses = slices.DeleteFunc(slices.Compact(addresses), func(a string) bool { return slices.Contains(asked, a) })
		if len(addresses) == 0 {
			slices.SortFunc(all[1:], func(a, b *member) int { return cmp.Compare(a.Node, b.Node) })
			return all, nil
		}
		asked = append(asked, addresses...)
		found, errs := make([]*quorum.Remains, len(addresses)), make([]error, len(addresses))
		var calls sync.WaitGroup
		for i, address := range addresses {
			calls.Go(func() { found[i], errs[i] = q.Ask(ctx, address, false) })
		}
		calls.Wait()
		if err := cmp.Or(ctx.Err(), cmp.Or(errs...)); err != nil {
			return nil, err
		}
		for i, r := range found {
			// One of its own seeds may be this node under another name.
			if r == nil && slices.Contains(q.Nodes, addresses[i]) && !slices.Contains(q.Self.Seeds, addresses[i]) {
				return nil, fmt.Errorf("%w: no other node responds at %q, which --nodes lists", ErrMissing, addresses[i])
			}
			if r == nil {
				continue
			}
			if other := all.find(r.Node); other == nil {
				all = append(all, &member{Remains: *r, reachedAt: addresses[i]})
			} else if other.Address != r.Address {
				return nil, fmt.Errorf("the nodes at %s and %s both have id %d: stop one", other.Address, r.Address, r.Node)
			}
		}
	}
}

// lastRecovery returns the newest recovery that a member has stored.
func (all members) lastRecovery() (last quorum.Recovery) {
	for _, m := range all {
		if m.Recovery.Generation.IsAfter(last.Generation) {
			last = m.Recovery
		}
	}
	return last
}
