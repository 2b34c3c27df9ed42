package node

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"

	"weir/broker/quorum"
	"weir/broker/replica"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/syserr"
)

// Recovery has the fields of broker.Recovery.
type Recovery struct {
	ClusterID       string
	NodeID          int32
	Survivors       []int32
	Lost            []int32
	Source          int32
	Entries         int64
	AtRisk, Offline []string
}

// What a recovery adds to the end of the metadata log and to the highest term. The lost voters may
// have gone further than any survivor knows.
const (
	recoveryEntries = 100_000_000
	recoveryTerms   = 100_000
)

// Recover implements broker.Config.Recover. It opens the storage and the streams to other nodes,
// but starts neither the metadata quorum nor the request handlers.
func (c Config) Recover(ctx context.Context, confirm func(Recovery) error) (err error) {
	n := newNode(c)
	defer func() { err = errors.Join(err, n.stop()) }()
	self, err := n.openForRecovery(ctx)
	if errors.Is(err, replica.ErrLocked) || syserr.IsAddressInUse(err) {
		return fmt.Errorf("%w: stop this node first", err)
	}
	if err != nil {
		return err
	}
	asked, err := n.cluster.planRecovery(ctx, self)
	if err == nil {
		err = confirm(asked.Recovery)
	}
	if err != nil {
		return err
	}
	plan, err := n.cluster.planRecovery(ctx, self) // the question may have been open for long
	if err != nil {
		return err
	}
	if !reflect.DeepEqual(plan.Recovery, asked.Recovery) {
		return errors.New("nodes started or stopped in the meantime, so nothing was changed: run the command again")
	}
	// The generation comes first: with the new metadata but without it, this node would lead old nodes.
	if err := plan.next.SaveFS(n.cfg.MetadataFS, n.storage.dirs.MetadataPath()); err != nil {
		return err
	}
	return raft.RebuildFS(n.cfg.MetadataFS, n.storage.dirs.MetadataPath(), plan.image, plan.servers, n.log, n.cfg.Now())
}

// openForRecovery locks the directories, and returns the node's own metadata. It also opens the
// listeners, because a node that is only a controller may depend on brokers connecting to it.
func (n *Node) openForRecovery(ctx context.Context) (self quorum.Remains, err error) {
	if !n.settings.HasRole("controller") {
		return self, errors.New("this node cannot be a voter: run the command on a node with controller in process.roles")
	}
	if err := n.openPorts(ctx); err != nil {
		return self, err
	}
	if !n.storage.dirs.HasMetadata() && (n.clusterID == "" || !n.settings.IsSet("node.id")) {
		return self, fmt.Errorf("%s has no metadata: specify the node's configuration with --config, or for a new "+
			"node set cluster.id, node.id and cluster.join", n.storage.dirs.MetadataDir())
	}
	n.cluster.calls.SetCluster(n.clusterID, n.nodeID)
	if err := n.storage.openReplicas(withoutCluster); err != nil {
		return self, err
	}
	self = quorum.Remains{
		Node:      n.nodeID,
		Address:   n.cluster.calls.Address(),
		Directory: n.storage.dirs.MetadataID().String(),
		Recovery:  n.cluster.recovery,
		Seeds:     n.seeds(),
	}
	if self.Copy, err = raft.ReadCopy(n.storage.dirs.MetadataPath(), true); err != nil {
		return self, fmt.Errorf("metadata in %s: %w", n.storage.dirs.MetadataDir(), err)
	}
	for _, s := range self.Servers {
		if s.ID != n.nodeID {
			self.Seeds = append(self.Seeds, s.Address)
		}
	}
	img, err := self.Image()
	n.serving.logins.SetMetadata(func() *controller.Image { return img })
	return self, err
}

type recoveryPlan struct {
	Recovery
	next    quorum.Recovery
	image   *controller.Image
	servers []raft.Server
}

func (cl *cluster) planRecovery(ctx context.Context, self quorum.Remains) (*recoveryPlan, error) {
	inventory, err := quorum.TakeInventory(ctx, cl.calls, cl.incarnation, self)
	if err != nil {
		return nil, err
	}
	img, err := inventory.Best.Image()
	if err != nil {
		return nil, fmt.Errorf("metadata of node %d: %w", inventory.Best.Node, err)
	}
	if img.ClusterID != cl.clusterID {
		return nil, fmt.Errorf("the metadata of node %d does not belong to cluster %s",
			inventory.Best.Node, cl.clusterID)
	}
	if old := img.Broker(cl.nodeID); old != nil && cl.settings.HasRole("broker") &&
		!slices.ContainsFunc(cl.storage.dirs.Logs(), func(d replica.DirConfig) bool { return slices.Contains(old.LogDirs, d.ID) }) {
		return nil, fmt.Errorf("this node has none of the log directories of broker %d: run the command on a "+
			"surviving node, or use a new node.id", cl.nodeID)
	}
	p := &recoveryPlan{next: inventory.NextRecovery(rand.Uint32())}
	p.Recovery = Recovery{ClusterID: cl.clusterID, NodeID: cl.nodeID, Source: inventory.Best.Node, Entries: inventory.Best.Index}
	var end, term int64
	for _, r := range inventory.Survivors {
		p.Survivors = append(p.Survivors, r.Node)
		p.servers = append(p.servers, raft.Server{ID: r.Node, Address: r.Address, Voter: r.Node == cl.nodeID})
		end, term = max(end, r.Index), max(term, r.HighestTerm)
	}
	for _, s := range inventory.Best.Servers {
		p.Lost = append(p.Lost, s.ID)
	}
	for _, registered := range img.Brokers() {
		p.Lost = append(p.Lost, registered.ID)
	}
	slices.Sort(p.Survivors)
	slices.Sort(p.Lost)
	p.Lost = slices.DeleteFunc(slices.Compact(p.Lost), func(id int32) bool { return slices.Contains(p.Survivors, id) })
	if img.Vote(cl.nodeID).State != controller.VoteAdded && len(cl.settings.Voters()) == 0 {
		chosen := controller.Vote{State: controller.VoteChosen}.Records(cl.nodeID)
		if img, _, err = controller.Merge(img, chosen, img.Offset, img.Epoch); err != nil {
			return nil, err
		}
	}
	var loss controller.RecoveryLoss
	p.image, loss, err = controller.Recover(img, p.Survivors, end+recoveryEntries, int32(term+recoveryTerms), rand.Uint64())
	p.AtRisk, p.Offline = loss.AtRisk, loss.Offline
	return p, err
}
