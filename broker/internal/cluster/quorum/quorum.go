package quorum

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/broker/internal/cluster/lineage"
	"weir/broker/internal/cluster/probe"
	"weir/broker/internal/cluster/rpc"
	"weir/broker/internal/request/logging"
	"weir/config"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/report/nodehealth"
	"weir/internal/report/status"
	"weir/internal/sys/slowlock"
	"weir/internal/sys/syserr"
	"weir/membership/stream"
	"weir/protocol"
	"weir/wal/vfs"
)

// Nodes knows where the nodes of the cluster are. *liveness.Watcher implements it.
type Nodes interface {
	// the current address of a node, or "" if it does not belong to the quorum
	Address(id int32) string
	HeardAt(id int32) (string, bool) // the address at which a node answers gossip
	Seeds() []string                 // the addresses of all other nodes that are known
}

// Config has the settings and dependencies of a Quorum.
type Config struct {
	Disks       nodehealth.Disks
	Settings    *config.Static
	Endpoints   []config.Listener // of this node
	NodeID      int32
	Incarnation protocol.UUID // of this process
	Directory   protocol.UUID // the id of the directory that holds the metadata
	Node        *raft.Node
	Calls       *rpc.Calls
	Nodes       Nodes
	Closed      func() bool     // reports whether no node can join now; nil for never
	Single      func() string   // why no other node can ever join, or ""; nil for a normal cluster
	Sick        func() bool     // reports whether the disk of the metadata is hung or full; may be nil
	Admitted    func()          // called after a node was admitted
	End         func(err error) // called when this process must end
	// Outdated is called when the metadata of this node becomes too old for clients, and when it is
	// current again. See WatchMetadata.
	Outdated func(outdated bool)
	Report   func() status.NodeReport         // what this node knows about itself; must not wait for a disk
	Users    func() []protocol.ConfiguredUser // those in this node's login modules; may be nil
	Log      *slog.Logger
	Now      func() time.Time

	MetadataPath string
	MetadataFS   vfs.FS   // nil means vfs.OS
	Recovery     Recovery // as stored in MetadataPath
	Remains      func(ctx context.Context, image bool) (Remains, error)
	BriefRemains func(ctx context.Context, image bool) (Remains, error) // without the logs; may be nil
	Marks        *Marks                                                 // may be nil
	Lineage      *lineage.Watch                                         // may be nil
}

// Quorum decides which nodes belong to the metadata quorum. On the leader it makes the decisions,
// and on other nodes it asks the leader.
type Quorum struct {
	cfg     Config
	ctx     context.Context // done when the broker stops
	refused logging.Repeats
	restart restartCheck
	removed func() bool // whether this node had lost its vote when it started

	toLeader    *rpc.Line   // for the periodic calls
	lostContact atomic.Bool // see MayLackMetadata

	prober      *probe.Prober
	called      sync.Map // the time of each node's last status call
	resignation resignation

	recovery atomic.Pointer[Recovery]
	adopting sync.Mutex                // held while recovery changes
	metRival atomic.Pointer[time.Time] // the first time; see checkRival

	seedRound atomic.Int64 // see nextSeeds
	reports   reports
	wake      chan struct{} // for KeepVoters

	// changing is held from the probes for a change of the voters until the change is done. Lock it
	// before mu.
	changing        slowlock.Mutex
	mu              slowlock.Mutex // held while the membership or the votes change
	removalsChecked [2]int         // the term and the number of voters when recordOldRemovals last ran
}

// New returns a Quorum that ends with ctx.
func New(ctx context.Context, c Config) *Quorum {
	c.Marks = cmp.Or(c.Marks, new(Marks))
	removed := sync.OnceValue(func() bool { return c.Node.LostVote(c.NodeID, 0) })
	q := &Quorum{cfg: c, ctx: ctx, removed: removed, wake: make(chan struct{}, 1), toLeader: c.Calls.NewLine(ctx)}
	q.prober = q.newProber()
	q.recovery.Store(&c.Recovery)
	return q
}

// Handlers returns the handlers for the calls of other nodes.
func (q *Quorum) Handlers() map[rpc.Kind]rpc.Handler {
	return map[rpc.Kind]rpc.Handler{
		rpc.Presence: func(dst, question []byte, from stream.Identity) ([]byte, error) {
			var p Presence
			if err := json.Unmarshal(question, &p); err != nil {
				return nil, err
			}
			a, err := q.answerPresence(p, from.Generation)
			if err != nil {
				return nil, err
			}
			return appendJSON(dst, a)
		},
		rpc.Status: q.handleStatus,
	}
}

func appendJSON(dst []byte, v any) ([]byte, error) {
	text, err := json.Marshal(v)
	return append(dst, text...), err
}

// tooOld is the reason and the remedy for a node that controller.IsTooOld recognizes.
const tooOld = "runs a release of Weir that is too old to share a cluster with the new one: upgrade all nodes to " +
	"release 994f6ac first, or stop all nodes and start them with the new release"

// Admit admits a node to the cluster. It adds the node to the quorum's configuration, at first
// without a vote. If this node is not the leader, the response has the leader's address.
func (q *Quorum) Admit(p Presence) Admission {
	node := q.cfg.Node
	img := node.Image()
	id, address := node.LeaderAddress()
	// this node names itself: it knows no leader, and the other one asks again
	askAgain := Admission{Leader: q.cfg.Calls.Address()}
	switch {
	case id < 0:
		if q.cfg.Lineage != nil {
			askAgain.LostQuorum = q.cfg.Lineage.LostQuorum()
		}
		return askAgain
	case id != q.cfg.NodeID:
		return Admission{Leader: address}
	case !node.Serving() || img.ClusterID == "" || p.Empty && q.cfg.Closed != nil && q.cfg.Closed():
		return askAgain
	case p.Cluster != "" && p.Cluster != img.ClusterID:
		return q.refuse(p, fmt.Sprintf("this is cluster %s, not %s", img.ClusterID, p.Cluster), false)
	case p.Address == "":
		return q.refuse(p, "the node has no address", false)
	case controller.IsTooOld(p.Features):
		// It need not end. Otherwise one upgraded node would stop all others by becoming the leader.
		return q.refuse(p, "the node "+tooOld, false)
	}
	if q.cfg.Single != nil && p.Empty {
		if why := q.cfg.Single(); why != "" {
			return q.refuse(p, why, true)
		}
	}
	if f, level, bad := img.Unserved(p.Features); bad && p.Empty {
		// the node would end, and stay in the configuration
		why := fmt.Sprintf("the cluster has %s at level %d, but the node supports %d to %d", f.Name,
			level, f.Min, f.Max)
		return q.refuse(p, why, true)
	}
	why, ok := q.checkAddress(&p)
	if why != "" {
		return q.refuse(p, why, false)
	}
	if !ok {
		return askAgain
	}
	// The lock is released while the node that has the id now is asked, so that other requests need
	// not wait for its answer. If the id has moved to another address in the meantime, the node at
	// that address is asked.
	for range 3 {
		holder := q.addressOf(p.Node)
		if why := q.checkNodeID(p, holder); why != "" {
			if q.addressOf(p.Node) != holder {
				continue
			}
			return q.refuse(p, why, true)
		}
		admitted, last, err := q.addNode(p, holder)
		if err == errAddressChanged {
			continue
		}
		if err != nil {
			q.cfg.Log.Debug("a node cannot join yet", "node", p.Node, "address", p.Address,
				"error", err.Error())
			return askAgain
		}
		q.cfg.Admitted()
		q.notePresence(admitted, p)
		if p.Votes && !q.Voters()[admitted] {
			q.wakeKeeper()
		}
		return Admission{Cluster: img.ClusterID, Node: admitted, Index: last, Origin: img.Origin(), By: q.cfg.Calls.Address()}
	}
	return askAgain
}

// errAddressChanged is returned if the address of a node id has changed after the check.
var errAddressChanged = errors.New("the node id has moved to another address")

// addNode adds a node to the quorum's configuration. It returns the node's id, and the last entry of
// the log. It fails with errAddressChanged if the node id is no longer at the address holder.
func (q *Quorum) addNode(p Presence, holder string) (id int32, last int64, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.addressOf(p.Node) != holder {
		return -1, 0, errAddressChanged
	}
	node := q.cfg.Node
	if len(node.Servers()) == 1 && len(q.cfg.Settings.Voters()) == 0 &&
		node.Image().Vote(q.cfg.NodeID).State == controller.VoteUnknown {
		// Nobody has chosen the vote of a single node.
		err = q.record(controller.Vote{State: controller.VoteChosen}, q.cfg.NodeID)
	}
	emptied := p.Empty && q.Voters()[p.Node]
	if emptied && err == nil {
		err = q.recordEmptied(p.Node)
	}
	if err == nil {
		id, err = node.Admit(p.Node, p.Address, p.Empty, q.isFree)
	}
	if err != nil {
		return -1, 0, err
	}
	if emptied {
		q.logVoters("a node is no longer a voter", id, "it has lost its metadata")
	}
	if p.Empty && holder == "" && node.Image().Vote(id).State != controller.VoteUnknown {
		err = q.record(controller.Vote{}, id) // the decision was about an earlier node with this id
	}
	return id, node.LastIndex(), err
}

// recordEmptied records whether a voter that has lost its metadata must get its vote back.
func (q *Quorum) recordEmptied(id int32) error {
	switch q.cfg.Node.Image().Vote(id).State {
	case controller.VoteChosen:
		return q.record(controller.Vote{State: controller.VoteReleased}, id)
	case controller.VoteUnknown:
		return q.record(controller.Vote{State: controller.VoteAdded}, id)
	}
	return nil
}

// refuse returns a refusal, and logs it. If a node asks repeatedly, it is logged once a minute.
func (q *Quorum) refuse(p Presence, why string, ends bool) Admission {
	if q.refused.IsNew(q.cfg.Now(), p.Address, fmt.Sprintf("%d %s", p.Node, why)) {
		q.cfg.Log.Warn("rejected a node's request to join", "node", p.Node, "address", p.Address, "reason", why)
	}
	return Admission{Refused: why, Ends: ends}
}

// checkAddress checks a node whose address the configuration gives to another node, or to the same
// node before it lost its disk. The node must answer at that address, which proves that the other
// one does not. A node without an id gets the id of the other one: it is the same node with a new
// disk, unless gossip hears the other one elsewhere.
//
// A node opens Reverse streams only after its admission, so a leader without credentials for its
// listener cannot ask it, nor can one that needs ACLs, which an empty node lacks.
// The other node is then gone if it has neither such a stream nor a session.
//
// why is the reason for a refusal. ok is false where the node has to ask again.
func (q *Quorum) checkAddress(p *Presence) (why string, ok bool) {
	for _, s := range q.cfg.Node.Servers() {
		if s.Address != p.Address || s.ID == p.Node && !p.Empty {
			continue
		}
		who, err := q.cfg.Calls.WhoIs(q.ctx, p.Address)
		switch {
		case syserr.IsRefused(err):
			return "nothing is listening on its address", true
		case errors.Is(err, stream.ErrNoReverse), errors.As(err, new(*stream.Denied)):
			if b := q.cfg.Node.Image().Broker(s.ID); b != nil && !b.Fenced {
				return "", false
			}
		case err != nil:
			return "", false
		case protocol.UUID(who.Incarnation).String() != p.Incarnation:
			return fmt.Sprintf("node %d has its address", who.Node), true
		}
		if now, known := q.cfg.Nodes.HeardAt(s.ID); p.Node < 0 && (!known || now == p.Address) {
			p.Node = s.ID
		}
		break
	}
	return "", true
}

// addressOf returns the address of a node in the quorum's configuration, or "" if the node is not
// in it.
func (q *Quorum) addressOf(node int32) string {
	for _, s := range q.cfg.Node.Servers() {
		if s.ID == node {
			return s.Address
		}
	}
	return ""
}

// checkNodeID returns the reason why a node cannot have the id that it asks for: another process
// with this id answers at the address holder. It returns "" if the node can have the id.
func (q *Quorum) checkNodeID(p Presence, holder string) string {
	incarnation, _ := protocol.ParseUUID(p.Incarnation)
	// A copy on another host may advertise its original's address.
	if holder == "" || holder == p.Address && (p.Empty || !q.cfg.Calls.IsCopy(p.Node, incarnation)) {
		return ""
	}
	if p.Node == q.cfg.NodeID {
		return fmt.Sprintf("node id %d belongs to the node at %s", p.Node, q.cfg.Calls.Address())
	}
	who, err := q.cfg.Calls.WhoIs(q.ctx, holder)
	if err == nil && who.Node == p.Node && protocol.UUID(who.Incarnation).String() != p.Incarnation {
		return fmt.Sprintf("node id %d belongs to the node at %s", p.Node, holder)
	}
	return ""
}

// isFree reports whether a node id is unused: no broker is registered with it, and no partition
// names it. The id of a node that was given up is free too, so that a new node takes over its replicas.
func (q *Quorum) isFree(id int32) bool {
	img := q.cfg.Node.Image()
	if img.Broker(id) != nil {
		return false
	}
	for t := range img.Topics() {
		for _, p := range t.Partitions {
			if slices.Contains(p.Replicas, id) {
				return img.IsGivenUp(q.cfg.Settings, id)
			}
		}
	}
	return true
}

// Voters returns the ids of the voters.
func (q *Quorum) Voters() map[int32]bool {
	votes := map[int32]bool{}
	for _, s := range q.cfg.Node.Servers() {
		if s.Voter {
			votes[s.ID] = true
		}
	}
	return votes
}
