package raft

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// LostVote reports whether the log shows that a node became a non-voter after the entry since, and
// has been one ever since. It knows nothing of entries that only a snapshot has.
func (n *Node) LostVote(id int32, since int64) bool {
	if id == n.cfg.NodeID {
		since = max(since, n.tenure.since)
	}
	demoted := false // an entry after since lists the node without a vote
	for index := n.LastIndex(); index > 0 && (demoted || index > since); index-- {
		var l raft.Log
		if n.log.read(uint64(index), &l) != nil {
			return false
		}
		if l.Type != raft.LogConfiguration {
			continue
		}
		servers, err := decodeServers(l.Data)
		i := slices.IndexFunc(servers, func(s raft.Server) bool { return s.ID == serverID(id) })
		switch {
		case err != nil || i < 0:
			return false
		case servers[i].Suffrage == raft.Voter:
			return demoted
		}
		demoted = index > since
	}
	return false
}

// HeardLeaderSince reports whether a request of the leader has arrived after t.
func (n *Node) HeardLeaderSince(t time.Time) bool { return n.raft.LastContact().After(t) }
