package broker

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

// Recovery describes how Config.Recover rebuilds a quorum.
type Recovery struct {
	ClusterID string
	NodeID    int32   // the only voter at first
	Survivors []int32 // including NodeID
	Lost      []int32 // the nodes that did not respond
	Source    int32   // the survivor with the most complete metadata
	Entries   int64   // in that metadata
	// AtRisk are the partitions whose surviving replicas were all out of sync, and Offline those without
	// a surviving replica, each as topic-partition.
	AtRisk, Offline []string
}

// What a recovery adds to the end of the metadata log and to the highest term. The lost voters may
// have gone further than any survivor knows.
const (
	recoveryEntries = 100_000_000
	recoveryTerms   = 100_000
)

// Recover rebuilds the metadata quorum after most voters are lost for good. c is the configuration
// of a stopped node with the controller role, which becomes the only voter. The other surviving
// nodes must be running; they continue when this node is started.
//
// Nothing is changed unless confirm returns nil. Recover fails if a controller or a majority of the
// voters responds. After an interruption, it can be called again.
func (c Config) Recover(ctx context.Context, confirm func(Recovery) error) (err error) {
	c.setDefaults()
	b := newBroker(c)
	defer func() { err = errors.Join(err, b.stop()) }()
	self, err := b.openForRecovery(ctx)
	if errors.Is(err, replica.ErrLocked) || syserr.IsAddressInUse(err) {
		return fmt.Errorf("%w: stop this node first", err)
	}
	if err != nil {
		return err
	}
	asked, err := b.planRecovery(ctx, self)
	if err == nil {
		err = confirm(asked.Recovery)
	}
	if err != nil {
		return err
	}
	plan, err := b.planRecovery(ctx, self) // the question may have been open for long
	if err != nil {
		return err
	}
	if !reflect.DeepEqual(plan.Recovery, asked.Recovery) {
		return errors.New("nodes started or stopped in the meantime, so nothing was changed: run the command again")
	}
	// The generation comes first: with the new metadata but without it, this node would lead old nodes.
	if err := plan.next.SaveFS(b.cfg.MetadataFS, b.dirs.MetadataPath()); err != nil {
		return err
	}
	return raft.RebuildFS(b.cfg.MetadataFS, b.dirs.MetadataPath(), plan.image, plan.servers, b.log, b.cfg.Now())
}

// openForRecovery locks the directories, and returns the node's own metadata. It also opens the
// listeners, because a node that is only a controller may depend on brokers connecting to it.
func (b *Broker) openForRecovery(ctx context.Context) (self quorum.Remains, err error) {
	if !b.settings.HasRole("controller") {
		return self, errors.New("this node cannot be a voter: run the command on a node with controller in process.roles")
	}
	if err := b.openPorts(ctx); err != nil {
		return self, err
	}
	if !b.dirs.HasMetadata() && (b.clusterID == "" || !b.settings.IsSet("node.id")) {
		return self, fmt.Errorf("%s has no metadata: specify the node's configuration with --config, or for a new "+
			"node set cluster.id, node.id and cluster.join", b.dirs.MetadataDir())
	}
	b.calls.SetCluster(b.clusterID, b.nodeID)
	if err := b.openReplicas(); err != nil {
		return self, err
	}
	self = quorum.Remains{
		Node:      b.nodeID,
		Address:   b.calls.Address(),
		Directory: b.dirs.MetadataID().String(),
		Recovery:  b.recovery,
		Seeds:     b.seeds(),
	}
	if self.Copy, err = raft.ReadCopy(b.dirs.MetadataPath(), true); err != nil {
		return self, fmt.Errorf("metadata in %s: %w", b.dirs.MetadataDir(), err)
	}
	for _, s := range self.Servers {
		if s.ID != b.nodeID {
			self.Seeds = append(self.Seeds, s.Address)
		}
	}
	img, err := self.Image()
	b.logins.SetMetadata(func() *controller.Image { return img })
	return self, err
}

type recoveryPlan struct {
	Recovery
	next    quorum.Recovery
	image   *controller.Image
	servers []raft.Server
}

func (b *Broker) planRecovery(ctx context.Context, self quorum.Remains) (*recoveryPlan, error) {
	inventory, err := quorum.TakeInventory(ctx, b.calls, b.incarnation, self)
	if err != nil {
		return nil, err
	}
	img, err := inventory.Best.Image()
	if err != nil {
		return nil, fmt.Errorf("metadata of node %d: %w", inventory.Best.Node, err)
	}
	if img.ClusterID != b.clusterID {
		return nil, fmt.Errorf("the metadata of node %d does not belong to cluster %s",
			inventory.Best.Node, b.clusterID)
	}
	if old := img.Broker(b.nodeID); old != nil && b.settings.HasRole("broker") &&
		!slices.ContainsFunc(b.dirs.Logs(), func(d replica.DirConfig) bool { return slices.Contains(old.LogDirs, d.ID) }) {
		return nil, fmt.Errorf("this node has none of the log directories of broker %d: run the command on a "+
			"surviving node, or use a new node.id", b.nodeID)
	}
	p := &recoveryPlan{next: inventory.NextRecovery(rand.Uint32())}
	p.Recovery = Recovery{ClusterID: b.clusterID, NodeID: b.nodeID, Source: inventory.Best.Node, Entries: inventory.Best.Index}
	var end, term int64
	for _, r := range inventory.Survivors {
		p.Survivors = append(p.Survivors, r.Node)
		p.servers = append(p.servers, raft.Server{ID: r.Node, Address: r.Address, Voter: r.Node == b.nodeID})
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
	if img.Vote(b.nodeID).State != controller.VoteAdded && len(b.settings.Voters()) == 0 {
		chosen := controller.Vote{State: controller.VoteChosen}.Records(b.nodeID)
		if img, _, err = controller.Merge(img, chosen, img.Offset, img.Epoch); err != nil {
			return nil, err
		}
	}
	var loss controller.RecoveryLoss
	p.image, loss, err = controller.Recover(img, p.Survivors, end+recoveryEntries, int32(term+recoveryTerms), rand.Uint64())
	p.AtRisk, p.Offline = loss.AtRisk, loss.Offline
	return p, err
}
