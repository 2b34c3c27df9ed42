package raft

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// MaxVoters is the largest number of voters. Further nodes replicate the log without a vote.
const MaxVoters = 5

// Server is a node in the quorum's configuration.
type Server struct {
	ID      int32
	Address string // host:port, or a name if a single node has no port
	Voter   bool
}

// Servers returns the nodes of the latest configuration that this node knows, whether committed or
// not, ordered by id.
func (n *Node) Servers() []Server { return serversOf(configuredServers(n.raft)) }

func configuredServers(r *raft.Raft) []raft.Server {
	f := r.GetConfiguration()
	if f.Error() != nil {
		return nil
	}
	return f.Configuration().Servers
}

// ServersChanged signals a single receiver that the result of Servers may be about to change: a
// configuration or a snapshot has arrived, and Raft adopts it a moment later.
func (n *Node) ServersChanged() <-chan struct{} { return n.reconfigured }

func (n *Node) noteServers() {
	select {
	case n.reconfigured <- struct{}{}:
	default:
	}
}

func serversOf(list []raft.Server) []Server {
	var out []Server
	for _, s := range list {
		if id, err := strconv.ParseInt(string(s.ID), 10, 32); err == nil {
			out = append(out, Server{int32(id), string(s.Address), s.Suffrage == raft.Voter})
		}
	}
	slices.SortFunc(out, func(a, b Server) int { return int(a.ID) - int(b.ID) })
	return out
}

// countVoters returns the number of voters.
func (n *Node) countVoters() int {
	count := 0
	for _, s := range n.Servers() {
		if s.Voter {
			count++
		}
	}
	return count
}

// Voter reports whether this node has a vote.
func (n *Node) Voter() bool {
	return slices.ContainsFunc(n.Servers(), func(s Server) bool {
		return s.ID == n.cfg.NodeID && s.Voter
	})
}

// LeaderAddress returns the id and the address of the active controller, or -1 and "" if none is
// known.
func (n *Node) LeaderAddress() (id int32, address string) {
	a, server := n.leaderWithID()
	v, err := strconv.ParseInt(string(server), 10, 32)
	if err != nil || a == "" {
		return -1, ""
	}
	if n.cfg.AddressOf != nil {
		if now, ok := n.cfg.AddressOf(int32(v)); ok {
			return int32(v), now
		}
	}
	return int32(v), string(a)
}

// Serving reports whether this node is the active controller and has applied everything that
// earlier controllers committed.
func (n *Node) Serving() bool { return n.serving.Load() }

// LastIndex returns the last entry in this node's log.
func (n *Node) LastIndex() int64 { return int64(n.raft.LastIndex()) }

// CommitIndex returns the last entry that this node knows to be committed.
func (n *Node) CommitIndex() int64 { return int64(n.raft.CommitIndex()) }

// AppliedIndex returns the last entry that this node has applied to its image.
func (n *Node) AppliedIndex() int64 { return int64(n.raft.AppliedIndex()) }

// WaitImage waits until an image with a cluster id and at least this offset is published.
func (n *Node) WaitImage(ctx context.Context, offset int64) error {
	defer context.AfterFunc(ctx, n.publisher.wakeAll)()
	if !n.publisher.waitImage(ctx, offset) {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return errors.New("the node is closed")
	}
	return nil
}

// ErrNotLeader reports that this node is not the leader.
var ErrNotLeader = raft.ErrNotLeader

// Admit adds a node to the configuration, or updates its address. It returns the node's id: a free
// one if id is -1. free reports whether an id is unused in the metadata.
//
// A known node keeps its vote. The exception is a node with an empty log (empty): it has lost its
// votes with its log, and is demoted. If another node had the address before, Admit assumes that it
// has moved; the caller must make sure of that.
//
// Only the leader can admit nodes, and calls must not overlap.
func (n *Node) Admit(
	id int32, address string, empty bool, free func(id int32) bool,
) (int32, error) {
	if n.raft.State() != raft.Leader {
		return -1, raft.ErrNotLeader
	}
	servers := n.Servers()
	find := func() int {
		return slices.IndexFunc(servers, func(s Server) bool { return s.ID == id })
	}
	if id < 0 {
		for id = 1; !free(id) || find() >= 0; id++ {
		}
	}
	at := find()
	votes := at >= 0 && servers[at].Voter
	if votes && empty {
		if err := n.Demote(id); err != nil {
			return -1, err
		}
		votes = false
	}
	if at >= 0 && servers[at].Address == address {
		return id, nil
	}
	if err := n.vacateAddress(address); err != nil {
		return -1, err
	}
	change := n.raft.AddNonvoter
	if votes {
		change = n.raft.AddVoter
	}
	n.others.Store(true)
	return id, n.setServer(change, id, raft.ServerAddress(address))
}

// vacateAddress removes an address from the node that had it, as that node has moved. A voter keeps
// its vote, but cannot be reached until it reports its new address. Other nodes are removed and
// must be admitted again.
func (n *Node) vacateAddress(address string) error {
	for _, s := range n.Servers() {
		switch {
		case s.Address != address:
		case s.Voter:
			return n.setServer(n.raft.AddVoter, s.ID, placeholderAddress(s.ID))
		default:
			return n.Remove(s.ID)
		}
	}
	return nil
}

// Promote gives a node a vote. Only the leader can do so.
func (n *Node) Promote(id int32) error {
	for _, s := range n.Servers() {
		if s.ID == id {
			return n.setServer(n.raft.AddVoter, id, raft.ServerAddress(s.Address))
		}
	}
	return fmt.Errorf("node %d is not in the quorum", id)
}

// Demote removes the vote of a node. Only the leader can do so.
func (n *Node) Demote(id int32) error {
	return n.changeServers(func() raft.IndexFuture { return n.raft.DemoteVoter(serverID(id), 0, applyTimeout) })
}

// Remove removes a node without a vote. Only the leader can do so.
func (n *Node) Remove(id int32) error {
	return n.changeServers(func() raft.IndexFuture { return n.raft.RemoveServer(serverID(id), 0, applyTimeout) })
}

// updateAddress updates this node's address in the configuration. The address changes if the node
// had no port when it founded the cluster, or has a new one.
func (n *Node) updateAddress() error {
	servers := n.Servers()
	address := string(n.ownAddress())
	i := slices.IndexFunc(servers, func(s Server) bool { return s.ID == n.cfg.NodeID })
	if i < 0 || !servers[i].Voter || servers[i].Address == address || n.cfg.Streams == nil {
		return nil
	}
	if err := n.vacateAddress(address); err != nil {
		return err
	}
	return n.setServer(n.raft.AddVoter, n.cfg.NodeID, n.ownAddress())
}

// setServer adds or changes a node with the library's AddVoter or AddNonvoter.
func (n *Node) setServer(
	add func(raft.ServerID, raft.ServerAddress, uint64, time.Duration) raft.IndexFuture, id int32, at raft.ServerAddress,
) error {
	return n.changeServers(func() raft.IndexFuture { return add(serverID(id), at, 0, applyTimeout) })
}

// Retired reports whether this node has had a vote since its start and lost it again. Such a node
// does not request a vote again.
//
// The result is reliable as soon as AppliedIndex is beyond both changes, however close they are.
// Retired does not detect them if both arrived in one snapshot, or after a restart.
func (n *Node) Retired() bool {
	last := n.LastIndex()
	if !n.Voter() {
		return n.tenure.entry.Load() > 0
	}
	n.tenure.setEntry(last)
	return false
}

// Reinstate lets a node request a vote although it had one and lost it. last is the last entry that
// the log had when this process started. A node that got its vote later stays retired.
func (n *Node) Reinstate(last int64) {
	if entry := n.tenure.entry.Load(); entry <= last {
		n.tenure.entry.CompareAndSwap(entry, 0)
	}
}

// tenure records when a node got its vote.
type tenure struct {
	id    raft.ServerID
	since int64        // log entries up to here concern the previous node with this id
	entry atomic.Int64 // the entry that gave the node its vote; 0 if it had none
}

// saveSince records the entry at which the node was admitted. If the node has not joined again,
// since keeps its stored value.
func (t *tenure) saveSince(stable *stableStore, admitted int64) error {
	t.since = max(t.since, admitted)
	return stable.SetUint64([]byte(keySince), uint64(t.since))
}

func (t *tenure) setEntry(entry int64) {
	if entry > t.since {
		t.entry.CompareAndSwap(0, entry)
	}
}

// findVote searches newly stored entries for this node's vote.
func (t *tenure) findVote(logs []*raft.Log) {
	if int64(logs[0].Index) <= t.entry.Load() {
		// The entry that gave the vote was never committed and is replaced.
		t.entry.Store(0)
	}
	for _, l := range logs {
		if l.Type != raft.LogConfiguration {
			continue
		}
		servers, err := decodeServers(l.Data)
		if err == nil &&
			slices.ContainsFunc(servers, func(s raft.Server) bool {
				return s.ID == t.id && s.Suffrage == raft.Voter
			}) {
			t.setEntry(int64(l.Index))
		}
	}
}

// announceCommit tells the other nodes immediately that their latest entries are committed.
// Otherwise they would learn it with the next entry. During a handover, the successor would lack the
// barrier's entry.
func (n *Node) announceCommit() {
	if n.handover.isHolding() || n.announcing.Swap(true) {
		return
	}
	go func() {
		defer n.announcing.Store(false)
		select {
		case <-n.down:
		default:
			n.raft.Barrier(0)
		}
	}()
}

// finishFounding writes the first entry of a cluster if the process ended while founding it.
func (n *Node) finishFounding(log *logStore, term uint64, servers []raft.Server) error {
	if term > 1 {
		return errors.New("the log is missing: remove the directory and let the node join again")
	}
	n.bootstrap = true
	return log.StoreLog(&raft.Log{
		Index: 1,
		Term:  1,
		Type:  raft.LogConfiguration,
		Data:  raft.EncodeConfiguration(raft.Configuration{Servers: servers}),
	})
}
