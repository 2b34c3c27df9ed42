package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"time"

	"weir/broker/internal/cluster/lineage"
	"weir/broker/internal/cluster/quorum"
	"weir/broker/internal/cluster/rpc"
	"weir/config"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/net/resolve"
	"weir/membership/stream"
	"weir/protocol"
)

const requireAll = "controller.quorum.bootstrap.require.all"

// Config has the settings and dependencies of Find.
type Config struct {
	Settings    *config.Static
	Endpoints   []config.Listener
	ClusterID   string // from the settings or the data directories; "" for none
	Incarnation protocol.UUID
	HasMetadata bool // whether the node has been part of a cluster
	// the node has logs of a cluster but lost its metadata: it must not found a cluster
	LostDisk bool
	Calls    *rpc.Calls
	Meet     Meet // or nil
	NewID    func() protocol.UUID
	Log      *slog.Logger
	Now      func() time.Time

	// Join has members of the cluster for which the node has left its own. It then bootstraps none.
	Join []string
	// AwaitVoters returns nil when an empty static voter may bootstrap a cluster with the others. It may be nil.
	AwaitVoters func(ctx context.Context, others []string) error
	// Await is called whenever no seed has admitted the node. It returns the members of the cluster that the node
	// waits for, or a decision if it recovers that cluster. It may be nil.
	Await func(ctx context.Context, seeds []string) (members []string, recovered *Founding, err error)
	// Admitted gets the cluster that has admitted the node, and the address of its leader. It may be nil.
	Admitted func(c lineage.Cluster, leader string)
}

// Meet looks for a cluster that the settings do not name, and calls join with its addresses until join
// is done. If it returns false and no error, this node bootstraps a cluster.
type Meet func(ctx context.Context, join func(addresses []string) (done bool, err error)) (joined bool, err error)

// Founding is the decision of Find. Its settings contain the node's id.
type Founding struct {
	Settings  *config.Static
	ClusterID string // "" while the founders of a cluster have no leader yet
	How       raft.Founding
	Voters    []raft.Server    // of a cluster that is founded by several nodes
	Since     int64            // the last entry of the cluster's log at the admission
	Recovery  *quorum.Recovery // of the cluster that the node has joined, or nil
}

// Find decides what this node becomes. If the node has no metadata and its settings name other
// nodes, it joins their cluster. The cluster gives the node its node id and the cluster id.
func Find(ctx context.Context, c Config) (*Founding, error) {
	s := c.Settings
	f := &Founding{Settings: s, ClusterID: c.ClusterID, How: raft.Never}
	seeds, err := awaitSeeds(ctx, &c)
	if err != nil {
		return nil, err
	}
	votes := s.HasRole("controller")
	if c.HasMetadata {
		if len(seeds.Others) == 0 && len(s.Voters()) < 2 {
			// only a node whose settings name no other node insists on a cluster of its own
			f.How = raft.Alone
		}
		return f, nil
	}
	if err := checkSingleServer(ctx, &c); err != nil {
		return nil, err
	}
	switch {
	case len(c.Join) > 0:
		return f, f.joinCluster(ctx, &c, seeds.Others, false)
	case len(s.List("cluster.join")) > 0:
		if len(seeds.Others) == 0 {
			return nil, fmt.Errorf("cluster.join=%s lists only this node: set it to the address of "+
				"another node", s.String("cluster.join"))
		}
	case c.LostDisk:
	case c.Meet != nil && len(seeds.All) == 0:
		joined, err := c.Meet(ctx, func(addresses []string) (bool, error) { return f.askToJoin(ctx, &c, addresses) })
		if !joined && err == nil {
			f.foundAlone(&c)
		}
		return f, err
	case len(s.Voters()) > 1 && votes:
		if c.AwaitVoters != nil {
			if err := c.AwaitVoters(ctx, seeds.Others); errors.Is(err, lineage.ErrMember) {
				return f, f.joinCluster(ctx, &c, seeds.Others, false)
			} else if err != nil {
				return nil, err
			}
		}
		f.How = raft.Together
		for _, v := range s.Voters() {
			f.Voters = append(f.Voters, raft.Server{
				ID:      v.ID,
				Address: net.JoinHostPort(v.Host, strconv.Itoa(int(v.Port))),
			})
		}
		return f, nil
	case len(seeds.Others) == 0 && !votes:
		return nil, errors.New("process.roles=broker: specify a controller in controller.quorum.voters, " +
			"controller.quorum.bootstrap.servers or cluster.join")
	case len(seeds.Others) == 0 && (len(seeds.All) < 2 || !s.Bool(requireAll)), votes && isFirst(ctx, &c, seeds):
		f.foundAlone(&c)
		return f, nil
	}
	return f, f.joinCluster(ctx, &c, seeds.Others,
		votes && !c.LostDisk && len(s.List("cluster.join")) == 0)
}

// isFirst reports whether this node has the first address of the seeds and may found their cluster.
func isFirst(ctx context.Context, c *Config, seeds Seeds) bool {
	all := slices.Compact(slices.Sorted(slices.Values(seeds.All)))
	if !isOwnAddress(ctx, all[0], c.Endpoints) {
		return false
	}
	if c.Settings.Bool(requireAll) || controller.ExplicitPolicy(c.Settings) == controller.WaitForData && len(seeds.Others) > 0 {
		// Not seeds.Others: a stale DNS record can make another node's name look like this node's.
		return awaitClusterless(ctx, c, all[1:], true)
	}
	return MayFound(ctx, c, seeds.Others)
}

// areClusterless reports whether this node has the first address, and all other seeds respond without a cluster.
func areClusterless(ctx context.Context, c *Config, seeds Seeds) bool {
	return isOwnAddress(ctx, slices.Min(seeds.All), c.Endpoints) && !slices.ContainsFunc(seeds.Others, func(address string) bool {
		who, err := c.Calls.WhoIs(ctx, address)
		return err != nil || who.Cluster != ""
	})
}

// foundAlone makes this node the founder of a cluster.
func (f *Founding) foundAlone(c *Config) {
	if f.ClusterID == "" {
		f.ClusterID = c.NewID().String()
	}
	f.How = raft.Alone
}

// checkSingleServer returns an error if process.roles is missing and
// controller.quorum.bootstrap.servers names another node. Otherwise the node would found a cluster
// of its own. Package config refuses several addresses, but it cannot tell whether a single address
// belongs to this node.
func checkSingleServer(ctx context.Context, c *Config) error {
	const key = "controller.quorum.bootstrap.servers"
	s := c.Settings
	servers := s.List(key)
	if len(servers) == 0 || s.IsSet("process.roles") || s.IsSet("cluster.join") ||
		isOwnAddress(resolve.WithFullWait(ctx), servers[0], c.Endpoints) {
		return nil
	}
	return &config.BadValue{
		Key:     key,
		Value:   servers[0],
		Allowed: config.OtherNodes,
		Origin:  s.Origin(key),
	}
}

// joinPause is the pause before this node asks the other nodes again.
const joinPause = 100 * time.Millisecond

// reportEvery is the interval of log lines while the node waits for other nodes.
const reportEvery = 10 * time.Second

// seedsInterval is how often a waiting node looks whether it has to found the cluster.
const seedsInterval = time.Second

// joinCluster asks the other nodes to admit this node, until one of them admits or refuses it. A
// node with another version of the protocol counts as a refusal only if all nodes have another
// version, because a node with the right version may still start during an upgrade.
//
// If mayFound is set, the node may turn out to be the one for which the others wait: the DNS entry
// of a new pod can appear after its process has started. If all addresses turn out to be its own,
// it waits nevertheless, because DNS may not have the other nodes yet. The name of the pod itself
// is no such case. The first node also stops waiting if all others have lost their cluster too.
func (f *Founding) joinCluster(ctx context.Context, c *Config, seeds []string, mayFound bool) error {
	lastErr := errors.New("no node was contacted")
	reported := time.Time{}
	seedsRead := time.Now()
	for {
		if mayFound && len(c.Join) == 0 && time.Since(seedsRead) > seedsInterval {
			current := SeedsOf(ctx, c.Settings, c.Endpoints)
			alone := len(current.Others) == 0 && !isHostname(slices.Min(current.All))
			if !alone && (len(current.Others) < len(seeds) || areClusterless(ctx, c, current)) && isFirst(ctx, c, current) {
				f.foundAlone(c)
				return nil
			}
			seedsRead = time.Now()
		}
		done, err := f.askToJoin(ctx, c, seeds)
		if done {
			return err
		}
		lastErr = cmp.Or(err, lastErr)
		if now := c.Now(); now.Sub(reported) > reportEvery {
			reported = now
			c.Log.Info("waiting for a member of the cluster to respond", "asked", c.withMembers(seeds),
				"error", lastErr.Error())
		}
		select {
		case <-time.After(joinPause):
		case <-ctx.Done():
			return fmt.Errorf("no cluster to join at %v (start those nodes, or correct their addresses): %w: %w", seeds,
				context.Cause(ctx), lastErr)
		}
	}
}

func (c *Config) withMembers(seeds []string) []string {
	return slices.Concat(seeds, slices.DeleteFunc(slices.Clone(c.Join), func(a string) bool { return slices.Contains(seeds, a) }))
}

// askToJoin asks each node once. done is true if this node was admitted or finally rejected.
func (f *Founding) askToJoin(ctx context.Context, c *Config, seeds []string) (done bool, lastErr error) {
	otherVersion := 0
	asked := c.withMembers(seeds)
	for _, address := range asked {
		a, err := quorum.SendPresence(ctx, c.Calls, address,
			quorum.NewPresence(c.Settings, c.Calls, c.ClusterID, c.Incarnation))
		if err == nil {
			f.ClusterID = a.Cluster
			f.Since = a.Index
			f.Recovery = a.Recovery
			f.Settings = c.Settings.WithNodeID(a.Node, "the cluster")
			if c.Admitted != nil && a.By != "" {
				c.Admitted(lineage.Cluster{ID: a.Cluster, Origin: a.Origin}, a.By)
			}
			c.Log.Info("joined a cluster", "cluster", a.Cluster, "node", a.Node, "by", address)
			return true, nil
		}
		if errors.Is(err, stream.ErrVersion) {
			otherVersion++
		}
		// A node that waits for a cluster is rejected by any other.
		if errors.As(err, new(*stream.Refused)) && len(c.Join) == 0 || errors.Is(err, quorum.ErrNotAdmitted) ||
			otherVersion == len(asked) {
			return true, fmt.Errorf("cannot join the cluster of %s: %w", address, err)
		}
		if ctx.Err() == nil { // an interrupted attempt would hide why the others failed
			lastErr = err
		}
	}
	if c.Await == nil {
		return false, lastErr
	}
	members, recovered, err := c.Await(ctx, seeds)
	if c.Join = members; recovered != nil {
		*f = *recovered
	}
	if recovered != nil || err != nil {
		return true, err
	}
	return false, lastErr
}

// MayFound reports whether this node may found the cluster of all seeds. The address of this node
// is the first of the seeds. MayFound waits until most of the nodes, including this one, say that
// they belong to no cluster. If this node had lost the data of an existing cluster, at least one of
// these nodes would belong to that cluster.
func MayFound(ctx context.Context, c *Config, others []string) bool {
	return awaitClusterless(ctx, c, others, false)
}

// awaitClusterless implements MayFound. A majority proves nothing if the list grows with the
// cluster, because new nodes can be that majority. So with all, every address must lead to a
// different node without a cluster.
func awaitClusterless(ctx context.Context, c *Config, others []string, all bool) bool {
	reported := time.Time{}
	for {
		clusterless, nodes := 1, len(others)+1
		seen := map[protocol.UUID]bool{c.Incarnation: true}
		lastErr := errors.New("fewer than half of the nodes are running")
		for _, address := range others {
			who, err := c.Calls.WhoIs(ctx, address)
			var refused *stream.Refused
			switch {
			case who.Cluster != "", errors.As(err, &refused), errors.Is(err, stream.ErrVersion):
				// a node that refuses this one may be in a cluster
				return false
			case err != nil:
				lastErr = err
			case all && seen[who.Incarnation]:
				lastErr = fmt.Errorf("%s resolves to the same node as another address", address)
			case who.Incarnation == c.Incarnation && who.Incarnation != protocol.UUID{}:
				nodes-- // another name of this node, which DNS has resolved late
			default:
				seen[who.Incarnation] = true
				clusterless++
			}
		}
		needed, which := nodes/2+1, "most"
		if all {
			needed, which = nodes, "all"
		}
		if clusterless >= needed {
			return true
		}
		if now := c.Now(); now.Sub(reported) > reportEvery {
			reported = now
			c.Log.Info("waiting for "+which+" of the initial nodes before bootstrapping the cluster",
				"asked", others, "error", lastErr.Error())
		}
		select {
		case <-time.After(joinPause):
		case <-ctx.Done():
			return false // joinCluster returns the reason
		}
	}
}
