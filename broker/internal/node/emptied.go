package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"weir/broker/internal/cluster/bootstrap"
	"weir/broker/internal/cluster/lineage"
	"weir/broker/internal/cluster/quorum"
	"weir/broker/internal/cluster/recovery"
	"weir/broker/internal/cluster/rpc"
	"weir/broker/internal/request/login"
	"weir/controller"
	"weir/controller/raft"
	"weir/membership/stream"
)

// emptied is the state of an empty node that has not been admitted. If its cluster has lost its quorum, it takes part
// in an automatic recovery, or runs it. Only the start's goroutine uses it, except for remains.
type emptied struct {
	*cluster
	began, next time.Time // of the first round and the next one
	remains     atomic.Pointer[quorum.Remains]
	plan        *recovery.Plan
}

// prepare lets the nodes that have sent this one a join request reach it.
func (e *emptied) prepare() {
	e.began = time.Now()
	e.next = e.began.Add(200 * time.Millisecond) // most nodes are admitted by then
	e.remains.Store(&quorum.Remains{Node: -1, Emptied: true})
	if d := e.cfg.Rejoin; d != nil && d.Node != nil {
		e.calls.SetCluster(d.To.ID, *d.Node) // Reverse streams need a cluster
		e.logins.SetListenerKinds(func(address string) login.ListenerKind {
			if slices.Contains(d.Join, address) && d.Listener != login.UnknownListener {
				return d.Listener
			}
			return e.lineage.ListenerAt(address)
		})
	}
}

// serveRemains handles rpc.Status while any node starts.
func (e *emptied) serveRemains(dst, question []byte, from stream.Identity) ([]byte, error) {
	if r := e.remains.Load(); r != nil {
		serve := quorum.ServeRemains(func(bool) (quorum.Remains, error) { return *r, nil })
		if response, err := serve(dst, question, from); err == nil { // any error: it is another question
			return response, nil
		}
	}
	return nil, rpc.ErrStarting
}

// maxRoundPause also follows the first metadata that a node gets, which may be stale. The members that it does not list
// send a join request every second, and a recovery must not exclude them.
const maxRoundPause = 3 * time.Second

// await implements bootstrap.Config.Await.
func (e *emptied) await(ctx context.Context, seeds []string) (members []string, recovered *bootstrap.Founding, err error) {
	if time.Now().After(e.next) {
		before := e.remains.Load()
		if err = e.lineage.LookForMembers(ctx, seeds); err == nil {
			recovered, err = e.tryRecovery(ctx)
		}
		pause := min(300*time.Millisecond+time.Since(e.began)/10, maxRoundPause)
		if hasFirstMetadata := before.ClusterID != e.remains.Load().ClusterID; hasFirstMetadata {
			pause = maxRoundPause
		}
		e.next = time.Now().Add(pause)
	}
	_, members = e.lineage.Awaited()
	return members, recovered, err
}

func (e *emptied) tryRecovery(ctx context.Context) (*bootstrap.Founding, error) {
	awaited, members := e.lineage.Awaited()
	if awaited.ID == "" {
		return nil, nil
	}
	if err := e.takeBack(awaited, controller.NewImage()); err != nil {
		return nil, err
	}
	self := *e.remains.Load()
	self.Address, self.Seeds = e.calls.Address(), members
	plan, err := e.planRecovery(ctx, self, e.adopt)
	// Other nodes may be about to start, or to yield.
	if lost, ok := errors.AsType[*lineage.LostQuorumError](err); ok && time.Since(e.began) > 5*time.Second {
		e.lineage.Report(lost)
	} else if err != nil {
		e.log.Debug("cannot recover the cluster yet", "error", err.Error())
	}
	if plan == nil {
		return nil, nil
	}
	e.plan = plan
	return &bootstrap.Founding{Settings: e.settings.WithNodeID(plan.NodeID, "the cluster"), ClusterID: plan.ClusterID, How: raft.Never,
		Recovery: &plan.Orders[0].Recovery}, nil
}

// planRecovery compares the running nodes, for an emptied node or a survivor. See recovery.Automatic.
func (cl *cluster) planRecovery(
	ctx context.Context, self quorum.Remains, adopt func(raft.Copy, *controller.Image) quorum.Remains,
) (*recovery.Plan, error) {
	ask := func(logs bool) recovery.Ask {
		return func(ctx context.Context, address string, image bool) (*quorum.Remains, error) {
			r, err := quorum.PeekRemains(ctx, cl.calls, address, image, logs)
			if r != nil && r.Address == cl.calls.Address() { // this node under another name
				return nil, nil
			}
			return r, err
		}
	}
	return recovery.Automatic{
		Request:    recovery.Request{Self: self, Settings: cl.settings, NowMs: cl.cfg.Now().UnixMilli(), Ask: ask(true), Standbys: func() []string { return nil }},
		AskBriefly: ask(false), Adopt: adopt, IsFirst: self.Emptied && self.ClusterID == "",
	}.NewPlan(ctx)
}

// adopt takes this node's place in the newest metadata, whose users and ACLs let it accept the other members' calls.
func (e *emptied) adopt(stored raft.Copy, img *controller.Image) quorum.Remains {
	r := e.describeRemains()
	_, members := e.lineage.Awaited()
	r.Node, r.ClusterID, r.Seeds, r.Emptied = -1, img.ClusterID, members, true
	var others []string
	for _, s := range stored.Servers {
		if isSet := e.settings.IsSet("node.id"); isSet && s.ID == e.nodeID || !isSet && s.Address == r.Address {
			r.Node = s.ID
		} else if s.Address != r.Address {
			others = append(others, s.Address)
		}
	}
	if r.Node >= 0 {
		e.calls.SetCluster(img.ClusterID, r.Node)
		e.lineage.Expect(others)
		r.Storage = new(img.StorageInRecovery(r.Node, e.storage.view(), false))
	}
	if e.storage.dirs.LostDisk() { // elections compare them after the recovery
		r.Unreadable = []string{"its logs, which are not open yet"}
	}
	e.logins.SetMetadata(func() *controller.Image { return img })
	storedKind := e.storedListeners(stored, login.UnknownListener)
	e.logins.SetListenerKinds(func(address string) login.ListenerKind {
		return cmp.Or(storedKind(address), e.lineage.ListenerAt(address))
	})
	e.remains.Store(new(r))
	r.Stopped = true
	return r
}

// recover carries out the plan, if there is one. The directories are locked, and the quorum has not started.
func (e *emptied) recover() error {
	if e.plan == nil {
		return nil
	}
	if err := e.obey(e.plan.Orders[0]); err != nil {
		return fmt.Errorf("cannot store the recovered metadata in %s: %w", e.storage.dirs.MetadataDir(), err)
	}
	e.marks.Set(nil)
	e.log.Warn("recovered the cluster from the other nodes' metadata, because the voters have lost theirs. Changes that no "+
		"other node had received are lost, even of ACLs (docs/operate/lost-data.md)", "source", e.plan.Source, "emptied", e.plan.Automatic.Emptied,
		"partitions_with_lost_replicas", e.plan.Automatic.Partitions, "given_up", e.plan.Lost)
	return nil
}
