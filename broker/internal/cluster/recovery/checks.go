package recovery

import (
	"cmp"
	"fmt"
	"net"
	"slices"

	"weir/broker/internal/cluster/quorum"
	"weir/controller"
	"weir/controller/raft"
	"weir/protocol"
)

// check returns an error if the members must not be recovered as they are.
func (p *Plan) check(q Request, all members, metadata raft.Copy, img *controller.Image) error {
	last := all.lastRecovery()
	for _, m := range all {
		// An interrupted copy has changed the cluster id of only some nodes.
		isCopy := q.NewCluster && slices.Contains(last.Clusters, m.ClusterID) && slices.Contains(last.Clusters, img.ClusterID)
		if m.ClusterID != img.ClusterID && !isCopy {
			return fmt.Errorf("the metadata of node %d does not belong to cluster %s, as node %d does", p.Source, m.ClusterID, m.Node)
		}
		if !m.Stopped && m.Index > 0 && m.Recovery.Generation != last.Generation && !last.Admits(m.Survivor(), m.Recovery.Generation) {
			return fmt.Errorf("node %d was excluded from an earlier recovery: %s", m.Node, quorum.UseStandby)
		}
	}
	if old := img.Broker(p.NodeID); old != nil && !q.Self.Emptied && len(q.Self.Dirs) > 0 && len(q.Self.Logs) == 0 &&
		!slices.ContainsFunc(q.Self.Dirs, func(id protocol.UUID) bool { return slices.Contains(old.LogDirs, id) }) {
		return fmt.Errorf("this node has none of the log directories of broker %d: run the command on a "+
			"surviving node, or use a new node.id", p.NodeID)
	}
	return cmp.Or(p.checkVoters(q, all, metadata), p.checkMissing(q), all.checkAddresses(q, img))
}

func (p *Plan) checkVoters(q Request, all members, metadata raft.Copy) error {
	var voters []int32
	for _, s := range metadata.Servers {
		if s.Voter {
			voters = append(voters, s.ID)
		}
	}
	intact := all.where(func(m *member) bool { return slices.Contains(voters, m.Node) && m.Index > 0 && !m.Rejoining })
	wentBack := p.LostEntries > 0 || !slices.ContainsFunc(intact, func(m *member) bool { return m.Compare(metadata) >= 0 })
	if 2*len(intact) > len(voters) && !q.Restore && !wentBack {
		return fmt.Errorf("the cluster needs no recovery: nodes %v are a majority of the voters %v; start this node, "+
			"or add --restore if it is from a backup", intact.ids(), voters)
	}
	if running := intact.where(func(m *member) bool { return !m.Stopped }); 2*len(running) > len(voters) {
		return fmt.Errorf("nodes %v are running, and could elect a controller. On each, %s", running.ids(), quorum.UseStandby)
	}
	return nil
}

// checkMissing keeps a restore from giving up a node that is merely late.
func (p *Plan) checkMissing(q Request) error {
	for _, id := range q.Without {
		if slices.Contains(p.Survivors, id) {
			return fmt.Errorf("node %d takes part although --without lists it: stop it, or omit it there", id)
		}
	}
	missing := slices.DeleteFunc(slices.Clone(p.Lost), func(id int32) bool { return slices.Contains(q.Without, id) })
	if !q.Restore || len(missing) == 0 {
		return nil
	}
	advice := `--standby" on them, and list any new addresses in --nodes`
	if q.NewCluster {
		advice = `--standby --new-cluster" on their copies, and list the copies' addresses in --nodes`
	}
	return fmt.Errorf(`%w: nodes %v do not respond. Run "weir cluster recover %s. To continue without them, list their ids in --without`,
		ErrMissing, missing, advice)
}

// checkAddresses keeps a new cluster and its clients from contacting the nodes of its original.
func (all members) checkAddresses(q Request, img *controller.Image) error {
	if !q.NewCluster {
		return nil
	}
	for _, m := range all {
		for _, b := range img.Brokers() {
			for _, e := range b.Endpoints {
				if address := net.JoinHostPort(e.Host, fmt.Sprint(e.Port)); slices.Contains(m.Advertised, address) && !q.SameAddresses {
					return fmt.Errorf("node %d advertises %s like its original, where clients may then write: change "+
						"advertised.listeners, or add --same-addresses if that address leads to the copy", m.Node, address)
				}
			}
		}
		for _, seed := range m.Seeds {
			if !slices.ContainsFunc(all, func(m *member) bool { return m.Address == seed }) && !slices.Contains(q.Nodes, seed) {
				return fmt.Errorf("the configuration of node %d specifies %s, which may be a node of the original cluster: change "+
					"cluster.join and controller.quorum.*, or list the address in --nodes if it is a copy's", m.Node, seed)
			}
		}
	}
	return nil
}
