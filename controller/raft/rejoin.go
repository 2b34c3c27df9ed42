package raft

import (
	"errors"
	"io/fs"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"weir/wal/vfs"
)

// A node that has lost entries may have acknowledged them. Its vote could elect a leader that lacks
// committed metadata, so it neither votes nor campaigns until a leader has sent it the whole log.
// Other nodes need to know nothing about this: to them it is a follower that lags.
//
// A file marks this state across restarts. It is stored among the snapshots, so that the directory
// still counts as one that holds the metadata of a cluster.
const (
	rejoinName   = "rejoining"
	rejoinReason = "the node has quarantined damaged metadata, and has not received it again yet"
)

func rejoinPath(dir string) string { return filepath.Join(dir, snapshotsName, rejoinName) }

func markRejoining(dir string, disk disk) error {
	snapshots := filepath.Dir(rejoinPath(dir))
	if err := disk.files().MkdirAll(snapshots, vfs.PrivateDir); err != nil {
		return err
	}
	if err := disk.replaceFile(snapshots, rejoinName, []byte(rejoinReason+"\n")); err != nil {
		return err
	}
	return disk.syncDir(dir)
}

// canRejoin reports whether a node that has lost metadata can get it from the other voters. It must
// still know its term, or it would follow a deposed leader.
func canRejoin(s *state, id int32) bool {
	if s.durableKnown {
		return s.rejoining || s.durable.Replaceable
	}
	return s.stableDamage == nil && (s.rejoining || replaceable(s.servers, id))
}

// Rejoining reports whether a node has quarantined damaged metadata and still waits for a leader's.
// Meanwhile Servers may be empty or outdated.
func (n *Node) Rejoining() bool { return n.rejoin.active.Load() }

// rejoin keeps a node out of elections until it has the metadata again.
type rejoin struct {
	active   atomic.Bool
	fullSize int // of an AppendEntries request that more entries may follow
}

var errRejoining = errors.New("the node does not vote until it has the metadata again")

// never is the election timeout of a node that rejoins. The log that it receives may begin with a
// configuration in which it is the only voter and could elect itself without any request.
const never = 10 * 365 * 24 * time.Hour

// begin changes Raft's configuration.
func (r *rejoin) begin(n *Node, c *raft.Config) {
	n.cfg.Logger.Warn("metadata: waiting for the active controller to send the metadata again; " +
		"the other voters must elect one without this node")
	r.active.Store(true)
	c.HeartbeatTimeout, c.ElectionTimeout = never, never
	r.fullSize = c.MaxAppendEntries
}

// handle passes only entries to Raft.
func (r *rejoin) handle(n *Node, rpc raft.RPC) {
	q, ok := rpc.Command.(*raft.AppendEntriesRequest)
	if !ok {
		rpc.Respond(nil, errRejoining)
		return
	}
	response := n.askRaft(rpc)
	if a, ok := response.Response.(*raft.AppendEntriesResponse); ok && a.Success && r.endsLog(q) {
		r.finish(n, q.Term)
	}
	rpc.RespChan <- response
}

// endsLog reports whether a request reaches the end of the leader's log. That includes whatever
// this node has acknowledged and the leader may still count; the commit index would not. A
// heartbeat refers to no entry.
//
// The library does not promise to fill its requests, so the commit index is a second condition.
func (r *rejoin) endsLog(q *raft.AppendEntriesRequest) bool {
	last := q.PrevLogEntry + uint64(len(q.Entries))
	return len(q.Entries) < r.fullSize && last > 0 && last >= q.LeaderCommitIndex
}

// finish lets the node take part in the elections after term, which has a leader already. If a step
// fails, the next request of the leader repeats it.
func (r *rejoin) finish(n *Node, term uint64) {
	if vote, _ := n.stable.GetUint64([]byte(keyLastVoteTerm)); vote < term {
		if n.stable.SetUint64([]byte(keyLastVoteTerm), term) != nil ||
			n.stable.Set([]byte(keyLastVoteCand), []byte(unknownCandidate)) != nil {
			return
		}
	}
	path := rejoinPath(n.cfg.Dir)
	if err := n.stable.disk.files().Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return
	}
	c := n.raft.ReloadableConfig()
	c.HeartbeatTimeout, c.ElectionTimeout = heartbeatTimeout, electionTimeout
	if n.stable.disk.syncDir(filepath.Dir(path)) != nil || n.raft.ReloadConfig(c) != nil {
		return
	}
	r.active.Store(false)
	n.cfg.Logger.Info("metadata: this node has the metadata again", "entries", n.LastIndex())
}
