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

	forkedFrom members // see findForks
}

func (m *member) voterAddresses() (addresses []string) {
	for _, s := range m.Servers {
		if s.Voter && s.ID != m.Node {
			addresses = append(addresses, s.Address)
		}
	}
	return addresses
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

// findRunner returns the survivor that recovers a cluster without emptied voters: of those that can, the voter with the
// lowest id, or else the node with the lowest id. It returns nil if none can.
func (all members) findRunner(isVoter map[int32]bool) *int32 {
	able := all.where(func(m *member) bool { return m.Recovers && !m.Emptied })
	if ids := append(able.where(func(m *member) bool { return isVoter[m.Node] }).ids(), able.ids()...); len(ids) > 0 {
		return &ids[0]
	}
	return nil
}

// takeInventory asks the standbys and the nodes in the options. Except for a new cluster, it also asks all nodes that
// any member knows.
func takeInventory(ctx context.Context, q Request) (members, error) {
	all := members{{Remains: q.Self}}
	asked := []string{q.Self.Address}
	for {
		addresses := append(q.Standbys(), q.Nodes...)
		hasSurvivor := slices.ContainsFunc(all, func(m *member) bool { return !m.Emptied })
		for _, m := range all {
			if q.onlyVoters && hasSurvivor {
				addresses = append(addresses, m.voterAddresses()...)
			} else if !q.NewCluster {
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
			// An empty node without node.id takes the id that its address had, even if that node has only moved.
			switch other := all.find(r.Node); {
			case other == nil:
				all = append(all, &member{Remains: *r, reachedAt: addresses[i]})
			case other.Address == r.Address, r.Emptied && !other.Emptied:
			case other.Emptied && !r.Emptied && other != all[0]:
				*other = member{Remains: *r, reachedAt: addresses[i]}
			default:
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
