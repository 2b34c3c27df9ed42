package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"time"

	"weir/broker/internal/cluster/quorum"
	"weir/broker/internal/cluster/recovery"
	"weir/broker/internal/cluster/rpc"
	"weir/broker/internal/replication/replica"
	"weir/broker/internal/request/login"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/sys/slowlock"
	"weir/internal/sys/steady"
	"weir/internal/sys/syserr"
	"weir/membership/stream"
)

// The commands in this file open the storage and the streams to other nodes, but start neither the metadata
// quorum nor gossip nor the request handlers.

// awaitNodes is how long a restore waits for the other nodes, whose commands may start at the same time.
const awaitNodes = 15 * time.Second

// announcePause is the time between two calls of a standby to a node.
const announcePause = 250 * time.Millisecond

// Recover implements broker.Config.Recover.
func (c Config) Recover(ctx context.Context, o recovery.Options, confirm func(recovery.Summary) error) (err error) {
	n := newNode(c)
	defer func() { err = errors.Join(err, n.stop()) }()
	if !n.settings.HasRole("controller") {
		return errors.New("this node cannot be a voter: run the command on a node with controller in process.roles, " +
			"and add --standby here")
	}
	stored, err := n.openForRecovery(ctx, o)
	if err != nil {
		return err
	}
	cl := n.cluster
	cl.logins.SetListenerKinds(cl.storedListeners(stored, login.PendingListener)) // see askRemains
	request, err := cl.recoveryRequest(ctx, o)
	if err != nil {
		return err
	}
	var collect rpc.Handler
	collect, request.Standbys = quorum.CollectStandbys()
	cl.calls.SetHandlers(map[rpc.Kind]rpc.Handler{rpc.Status: collect})
	if err := steady.Sleep(ctx, 4*announcePause); err != nil {
		return err
	}
	asked, err := recovery.NewPlan(ctx, request)
	for began := time.Now(); errors.Is(err, recovery.ErrMissing) && time.Since(began) < awaitNodes && steady.Sleep(ctx, time.Second) == nil; {
		asked, err = recovery.NewPlan(ctx, request)
	}
	if err == nil {
		err = confirm(asked.Summary)
	}
	if err != nil {
		return err
	}
	plan, err := recovery.NewPlan(ctx, request) // the question may have been open for long
	if err != nil {
		return err
	}
	if !reflect.DeepEqual(plan.Summary, asked.Summary) {
		return errors.New("nodes started, stopped or changed in the meantime, so nothing was changed: run the command again")
	}
	return cl.carryOut(ctx, plan.Orders)
}

func (cl *cluster) carryOut(ctx context.Context, orders []recovery.Order) (err error) {
	for _, o := range orders {
		if o.Address == "" {
			err = cl.obey(o)
		} else {
			err = cl.calls.CallWithin(ctx, quorum.RecoveryTimeout, o.Address, rpc.Recover, o, new(struct{}))
		}
		if err != nil {
			return fmt.Errorf("cannot recover node %d: %w. The recovery is incomplete: start no node, and run the commands again",
				o.Node.Node, err)
		}
	}
	for _, o := range orders[:len(orders)-1] {
		// The node may exit before it responds. If it misses the call, it can simply be interrupted.
		_ = cl.calls.Call(ctx, o.Address, rpc.Recover, nil, new(struct{}))
	}
	return nil
}

// Standby implements broker.Config.Standby.
func (c Config) Standby(ctx context.Context, o recovery.Options, ready func(address string)) (err error) {
	n := newNode(c)
	defer func() { err = errors.Join(err, n.stop()) }()
	stored, err := n.openForRecovery(ctx, o)
	if err != nil {
		return err
	}
	cl := n.cluster
	waiting, release := context.WithCancel(ctx)
	defer release()
	var files slowlock.Mutex
	cl.calls.SetHandlers(map[rpc.Kind]rpc.Handler{
		rpc.Status: quorum.ServeRemains(func(image bool) (quorum.Remains, error) {
			files.Lock()
			defer files.Unlock()
			return cl.readRemains(ctx, image)
		}),
		rpc.Recover: func(dst, question []byte, _ stream.Identity) ([]byte, error) {
			files.Lock()
			defer files.Unlock()
			var order *recovery.Order // nil ends the standby
			err := json.Unmarshal(question, &order)
			if err == nil && order != nil {
				err = cl.obey(*order)
			} else if err == nil {
				release()
			}
			return append(dst, "{}"...), err
		},
	})
	ready(cl.calls.Address())
	for _, address := range cl.announceTo(stored, o) {
		n.tasks.start(func() {
			for steady.Sleep(waiting, announcePause) == nil {
				quorum.AnnounceStandby(waiting, cl.calls, address)
			}
		})
	}
	<-waiting.Done()
	return ctx.Err()
}

// newClusterName is the cluster id in the handshakes of a recovery that creates a new cluster. So its nodes accept
// only each other, even if an interruption has changed the ids of some.
const newClusterName = "--new-cluster"

// openForRecovery locks the directories, and returns the node's own metadata. It also opens the
// listeners, because a node that is only a controller may depend on brokers connecting to it.
func (n *Node) openForRecovery(ctx context.Context, o recovery.Options) (stored raft.Copy, err error) {
	defer func() {
		if errors.Is(err, replica.ErrLocked) || syserr.IsAddressInUse(err) {
			err = fmt.Errorf("%w: stop this node first", err)
		}
	}()
	n.storage.recovers, n.storage.changesCluster = true, o.NewCluster
	if err := n.openPorts(ctx); err != nil {
		return stored, err
	}
	if !n.storage.dirs.HasMetadata() && (n.clusterID == "" || !n.settings.IsSet("node.id")) {
		return stored, fmt.Errorf("%s has no metadata: specify the node's configuration with --config, or for a new "+
			"node set cluster.id, node.id and cluster.join", n.storage.dirs.MetadataDir())
	}
	n.cluster.calls.SetCluster(n.clusterID, n.nodeID)
	if o.NewCluster {
		n.cluster.calls.SetCluster(newClusterName, n.nodeID)
	}
	if err := n.storage.openReplicas(withoutCluster); err != nil {
		return stored, err
	}
	if stored, err = raft.Salvage(n.storage.dirs.MetadataPath(), true); err != nil {
		return stored, fmt.Errorf("metadata in %s: %w", n.storage.dirs.MetadataDir(), err)
	}
	img, err := stored.Image()
	n.serving.logins.SetMetadata(func() *controller.Image { return img })
	n.serving.logins.SetRecovering()
	n.serving.logins.SetListenerKinds(n.cluster.storedListeners(stored, login.UnknownListener))
	for _, s := range stored.Servers {
		if s.ID == n.nodeID && !o.NewCluster && err == nil {
			who, failure := n.cluster.calls.WhoIs(ctx, s.Address)
			if failure == nil && who.Cluster == n.clusterID && who.Node == n.nodeID && who.Incarnation != n.incarnation {
				err = fmt.Errorf("the original of this node is running at %s: add --new-cluster, or stop the original for good", s.Address)
			}
		}
	}
	return stored, err
}
