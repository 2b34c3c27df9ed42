package quorum

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"weir/broker/internal/cluster/rpc"
	"weir/controller"
	"weir/internal/text/remedy"
	"weir/membership/stream"
	"weir/wal/vfs"
)

// Each recovery of a lost quorum starts a new generation of the cluster. Nodes of different
// generations share neither Raft nor gossip nor requests. They only exchange a Presence, after which
// the older one adopts the newer generation if the recovery has counted on it, and stops otherwise.
// Two recoveries from the same generation are rivals: neither is newer. A starting node that meets a
// rival and finds no leader of its own stops.

// Recovery is the last recovery of the cluster. Its zero value means that there was none. Each node
// stores it as JSON beside its metadata.
type Recovery struct {
	Generation stream.Generation
	Survivors  []Survivor
	// Marks belong to the survivors whose logs stay. The recovered metadata may lack them.
	Marks    map[int32][]controller.Mark `json:",omitempty"`
	Stopped  []int32                     `json:",omitempty"` // the survivors whose directories the command changes
	Clusters []string                    `json:",omitempty"` // the ids of a new cluster and its originals
	// Contains has, for each generation that only automatic recoveries have followed, its last entry in this metadata.
	Contains map[stream.Generation]int64 `json:",omitempty"`
}

// Survivor is a node whose metadata a recovery has compared with the other nodes'.
type Survivor struct {
	Node      int32
	Directory string // the id of the directory of its metadata
	End       int64  // the last entry of its log
}

// Includes reports whether a node took part in the recovery, and has got no metadata since. The
// recovered metadata then has everything that the node has acted on.
func (r Recovery) Includes(node Survivor) bool {
	return slices.ContainsFunc(r.Survivors, func(s Survivor) bool {
		return s.Node == node.Node && s.Directory == node.Directory && node.End <= s.End
	})
}

// Admits reports whether a node of an earlier generation may adopt the recovery. Beyond Includes, that covers the volume
// of a member that ran without it at the time, if the recovered metadata is newer.
func (r Recovery) Admits(node Survivor, from stream.Generation) bool {
	end, isContained := r.Contains[from]
	return r.Includes(node) || isContained && node.End <= end && slices.ContainsFunc(r.Survivors, func(s Survivor) bool { return s.Node == node.Node })
}

const recoveryName = "recovery.json"

// LoadRecovery reads the recovery in a metadata directory.
func LoadRecovery(dir string) (r Recovery, err error) {
	path := filepath.Join(dir, recoveryName)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	if err != nil {
		return r, fmt.Errorf("cannot read %s: %w; copy the file from another node", path, err)
	}
	return r, nil
}

// Save stores the recovery in a metadata directory. A nil fsys means vfs.OS.
func (r Recovery) Save(fsys vfs.FS, dir string) error {
	if fsys == nil {
		fsys = vfs.OS
	}
	path := filepath.Join(dir, recoveryName)
	if r.Generation == 0 {
		return fsys.RemoveAll(path)
	}
	text, err := json.Marshal(r)
	if err == nil {
		err = fsys.MkdirAll(dir, vfs.PrivateDir)
	}
	if err == nil {
		err = vfs.ReplaceFile(fsys, path, text, 0o644)
	}
	if err == nil {
		err = fsys.SyncDir(filepath.Dir(dir))
	}
	return err
}

// The rejected node recognizes excludedPrefix, so it must not be reworded.
const (
	excludedPrefix = "the cluster was recovered without this node"
	oldNode        = excludedPrefix + ", according to the node at %s. If that is a copy, stop it and " +
		"start this node again. Otherwise start this node on empty directories with cluster.join, or recover the cluster " +
		"again with it to use its records (docs/operate/backup.md)"
)

// excludedError is the rejection of a node by a later generation that does not admit it.
type excludedError struct {
	error          // wraps ErrEnds
	node    int32  // that has rejected this one; -1 if unknown
	address string // of that node
}

func newExcludedError(ctx context.Context, c *rpc.Calls, address, reason string) error {
	e := &excludedError{fmt.Errorf("%w: %s", ErrEnds, reason), -1, address}
	if who, err := c.WhoIs(ctx, address); err == nil && who.Node >= 0 {
		e.node, e.error = who.Node, fmt.Errorf("%w. In that recovery, --prefer %d keeps what clients have written since", e.error, who.Node)
	}
	return e
}

func (e *excludedError) Unwrap() error { return e.error }

// Remedies implements remedy.Error. Clients have used the other node's history since the recovery, so it is preferred.
func (e *excludedError) Remedies() []remedy.Remedy {
	host, _, _ := net.SplitHostPort(e.address) // any error: the user supplies the service's name
	return []remedy.Remedy{
		remedy.Recover{When: "To bring this node back with its records, unless it or " + e.address + " is a copy of a live cluster's node",
			Prefer: &e.node, Host: host},
		remedy.StartEmpty,
	}
}

// answerPresence responds to the Presence of a node of any generation.
func (q *Quorum) answerPresence(p Presence, from stream.Generation) (Admission, error) {
	own := *q.recovery.Load()
	var a Admission
	switch {
	case p.Empty || from == own.Generation:
		a = q.Admit(p)
	case areRivals(own.Generation, from):
		q.cfg.Calls.NoteOtherGeneration(p.Address)
		a.Leader = q.cfg.Calls.Address() // neither admits nor rejects it; see checkRival
	case !own.Generation.IsAfter(from):
		q.cfg.Calls.NoteOtherGeneration(p.Address)
		return a, errors.New("the two nodes are not from the same recovery of the cluster")
	case own.Admits(Survivor{p.Node, p.Directory, p.End}, from):
		a.Leader = q.cfg.Calls.Address() // it asks again, in the new generation
	default:
		a = q.refuse(p, fmt.Sprintf(oldNode, q.cfg.Calls.Address()), true)
	}
	if own.Generation != 0 {
		a.Recovery = &own
	}
	return a, nil
}

// sendPresence is SendPresence for a node with metadata. It adopts a recovery that includes this node.
func (q *Quorum) sendPresence(ctx context.Context, address string, p Presence) (Admission, error) {
	a, err := sendPresenceBy(ctx, q.toLeader.Call, q.cfg.Calls, address, p)
	if a.Recovery != nil && areRivals(a.Recovery.Generation, q.cfg.Calls.Generation()) {
		return a, q.checkRival(address)
	}
	if a.Recovery == nil || !a.Recovery.Admits(Survivor{p.Node, p.Directory, p.End}, q.cfg.Calls.Generation()) {
		return a, err
	}
	q.adopting.Lock()
	defer q.adopting.Unlock()
	if a.Recovery.Generation.IsAfter(q.cfg.Calls.Generation()) {
		if err := a.Recovery.Save(q.cfg.MetadataFS, q.cfg.MetadataPath); err != nil {
			q.cfg.Log.Warn("cannot save the cluster's recovery state", "error", err.Error())
			return a, err
		}
		q.recovery.Store(a.Recovery)
		q.cfg.Marks.Settle(*a.Recovery, p.Node)
		q.cfg.Calls.SetGeneration(a.Recovery.Generation)
		q.cfg.Log.Warn("the cluster was recovered; this node continues with the recovered metadata", "by", address)
	}
	return a, err
}

func areRivals(a, b stream.Generation) bool { return a != b && !a.IsAfter(b) && !b.IsAfter(a) }

// rivalGrace is how long a starting node looks for its own leader after it has met a rival. It keeps a
// wrongly restored node from stopping the nodes of a working quorum when they restart.
const rivalGrace = 20 * time.Second

// checkRival returns the result of a Presence to a rival. It is ErrEnds if this node must stop.
func (q *Quorum) checkRival(address string) error {
	now := q.cfg.Now()
	q.metRival.CompareAndSwap(nil, &now)
	evidence := "this node and the node at " + address + " come from different recoveries of the cluster"
	if id, _ := q.cfg.Node.LeaderAddress(); id >= 0 || q.restart.hasMetLeader() || now.Sub(*q.metRival.Load()) < rivalGrace {
		return errors.New(evidence)
	}
	// A wrapped RollbackError would be stored, but this node may start again once its own quorum runs.
	advice := controller.RollbackError{Evidence: evidence}
	return fmt.Errorf("%w: %s. If most voters come from one recovery, you can instead stop the other nodes and start those voters. "+
		"Only after they have elected a controller, and if you do not need the other nodes' records, "+
		"start the other nodes on empty directories with cluster.join", ErrEnds, advice.Error())
}

// meetOtherGenerations sends a Presence to the nodes of another generation that this node has met.
func (q *Quorum) meetOtherGenerations(ctx context.Context) {
	for _, address := range q.cfg.Calls.TakeOtherGenerations() {
		if _, err := q.sendPresence(ctx, address, q.currentPresence()); errors.Is(err, ErrEnds) {
			q.end(ctx, err)
		}
	}
}

// end ends the run after a rejection with ErrEnds. A recovery excludes only data, so a node without any starts over.
func (q *Quorum) end(ctx context.Context, err error) {
	if e, ok := errors.AsType[*excludedError](err); ok && q.cfg.Lineage.HasNoData() {
		q.cfg.Lineage.StartOver(ctx, e.address)
	} else {
		q.cfg.End(err)
	}
}
