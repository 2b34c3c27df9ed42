package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"weir/broker/internal/cluster/quorum"
	"weir/broker/internal/cluster/recovery"
	"weir/broker/internal/request/login"
	"weir/controller"
	"weir/controller/raft"
	"weir/membership/stream"
)

// storedListeners returns the kinds of listeners according to stored metadata, for a node that has neither
// Raft nor gossip. others is the kind of those that the metadata does not describe.
func (cl *cluster) storedListeners(stored raft.Copy, others login.ListenerKind) func(string) login.ListenerKind {
	img, err := stored.Image()
	if err != nil {
		img = controller.NewImage()
	}
	isDedicated := !cl.settings.HasRole("broker")
	return func(address string) login.ListenerKind {
		if kind := login.RegisteredKind(img, address); kind != login.UnknownListener {
			return kind
		}
		for _, s := range stored.Servers {
			switch {
			case s.Address != address:
			case s.Voter:
				return login.ControllerListener
			case isDedicated && img.Broker(s.ID) != nil: // it has moved, and registers again
				return login.PendingListener
			}
		}
		return others
	}
}

// listenerAt also knows the node whose join request this one has followed, which may not have registered again yet. Until the
// leader has sent the members, it does not guess for the other addresses that it has learned by joining.
func (cl *cluster) listenerAt(address string) login.ListenerKind {
	kind, d := cl.watcher.ListenerAt(address), cl.cfg.Rejoin
	switch {
	case kind != login.UnknownListener || d == nil:
	case slices.Index(d.Join, address) == 0:
		return d.Listener
	case len(cl.raft.Servers()) == 0 && !slices.Contains(d.Join, address) && !slices.Contains(cl.watcher.Seeds(), address):
		return login.PendingListener
	}
	return kind
}

// useStoredListeners serves a sole voter, which asks its peers and elects itself before Raft has started. Others
// seldom need the stored metadata.
func (cl *cluster) useStoredListeners() {
	at := sync.OnceValue(func() func(string) login.ListenerKind {
		stored, _ := raft.Salvage(cl.storage.dirs.MetadataPath(), true) // Raft reports what cannot be read
		return cl.storedListeners(stored, login.UnknownListener)
	})
	cl.logins.SetListenerKinds(func(address string) login.ListenerKind { return at()(address) })
}

// announceTo returns the addresses at which a standby looks for the node that runs the recovery.
//
// A new cluster must not contact its original, but a dedicated controller depends on its brokers. So these use their
// configured controllers if none of them is an original's.
func (cl *cluster) announceTo(stored raft.Copy, o recovery.Options) []string {
	if !o.NewCluster {
		return append(quorum.Remains{Copy: stored, Node: cl.nodeID, Seeds: cl.seeds()}.Known(), o.Nodes...)
	}
	seeds := cl.seeds()
	hasOriginal := slices.ContainsFunc(stored.Servers, func(s raft.Server) bool { return slices.Contains(seeds, s.Address) })
	// An interrupted recovery has already stored the addresses of the copies.
	isRepeated := len(cl.recovery.Clusters) > 0 && slices.Contains(stored.Servers, raft.Server{ID: cl.nodeID, Address: cl.calls.Address()})
	if cl.settings.HasRole("controller") || hasOriginal && !o.SameAddresses && !isRepeated {
		return o.Nodes
	}
	return append(seeds, o.Nodes...)
}

// reverseAttempts is how many seconds a running node gets to connect to this one.
const reverseAttempts = 5

// askRemains is quorum.AskRemains. Nodes may have moved, so this one lets the other connect first. If that
// does not know this one's address, this node's own credentials are the last resort.
func (cl *cluster) askRemains(ctx context.Context, address string, image bool) (*quorum.Remains, error) {
	isAwaited := true
	for i := 0; i < reverseAttempts && isAwaited; i++ {
		_, err := cl.calls.WhoIs(ctx, address)
		isAwaited = errors.Is(err, stream.ErrNoReverse)
	}
	if isAwaited {
		cl.logins.Guess(address)
	}
	r, err := quorum.AskRemains(ctx, cl.calls, cl.incarnation, address, image)
	if password, ok := errors.AsType[*login.RestoredPasswordError](err); ok {
		return nil, password
	}
	if err != nil && isAwaited {
		err = fmt.Errorf("the node at %s does not connect to this one: add --nodes %s to its --standby, or list that "+
			"address in its controller.quorum.* or cluster.join. Connecting to it fails too: %w", address, cl.calls.Address(), err)
	}
	return r, err
}
