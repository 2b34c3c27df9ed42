package raft

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"weir/controller"
	"weir/internal/text/remedy"
)

// A restored voter has forgotten entries that it has acknowledged, so a majority of such voters would begin a
// second history. Until its first leader, a voter therefore asks its peers what is committed, and helps to elect
// nobody who lacks that. Without a restore, no such candidate could win anyway. The same keeps empty voters from
// bootstrapping a cluster while another one has metadata. Nor do they elect that one, which may lag.

// Peer is another node's response to Config.AskPeers.
type Peer struct {
	ID     int32
	Leader int32 // the active controller that it knows, or -1
	Marks  []controller.Mark
	Origin *controller.Origin `json:",omitempty"` // nil if unknown
}

// The first survey precedes the first election. A node that rejoins a running cluster has a leader by then.
const (
	firstSurvey = 100 * time.Millisecond
	surveyPause = 500 * time.Millisecond
)

// newerPeer is a node that knows of committed entries that continue this node's log.
type newerPeer struct {
	Peer
	mark controller.Mark
}

func (p *newerPeer) rollback() error {
	return &controller.RollbackError{Evidence: fmt.Sprintf("the data of node %d was written with newer metadata than the voters have", p.ID)}
}

// survey is the latest result of surveyPeers.
type survey struct {
	done  chan struct{} // closed after the first round
	newer atomic.Pointer[newerPeer]
	seen  atomic.Pointer[newerPeer] // the last of those, which may have given up waiting since
}

// findNewer returns the peer that is furthest beyond a log's last entry, or nil. Peers with another history do
// not count, or an abandoned node could block its cluster.
func findNewer(peers []Peer, last uint64, h controller.History) (newest *newerPeer) {
	for _, p := range peers {
		for _, m := range p.Marks {
			if m.Offset > int64(last) && !h.Refutes(m) && (newest == nil || m.Offset > newest.mark.Offset) {
				newest = &newerPeer{p, m}
			}
		}
	}
	return newest
}

// askPeers returns this node and the others that respond.
func (n *Node) askPeers(servers []Server) []Peer {
	peers := []Peer{{ID: n.cfg.NodeID, Leader: -1, Marks: n.Marks()}}
	if n.cfg.AskPeers != nil {
		peers = append(peers, n.cfg.AskPeers(n.streams, servers)...)
	}
	return peers
}

// checkSoleVoter runs before a node elects itself. follows means that its directory is from before the cluster
// had other voters, and that one of them leads.
func (n *Node) checkSoleVoter(s *state) (follows bool, err error) {
	peers, last := n.askPeers(serversOf(s.servers)), max(s.log.last, s.snapshot.Index)
	if slices.ContainsFunc(peers[1:], func(p Peer) bool { return p.ID == n.cfg.NodeID }) {
		return false, remedy.With(errors.New(`this is a copy of a running node: make it a separate cluster with "weir cluster recover --new-cluster"`),
			remedy.Recover{When: "To make the copy a separate cluster", NewCluster: true})
	}
	if findNewer(peers, last, nil) == nil {
		return false, nil
	}
	_, img, err := readStored(s.dir)
	if err != nil {
		return false, err
	}
	// A cluster that was bootstrapped separately with the same id is no evidence, however far ahead it is.
	peers = slices.DeleteFunc(peers, func(p Peer) bool { return p.Origin != nil && *p.Origin != img.Origin() })
	newer := findNewer(peers, last, img.History())
	if newer == nil {
		return false, nil
	}
	if slices.ContainsFunc(peers, func(p Peer) bool { return p.Leader >= 0 && p.Leader != n.cfg.NodeID }) {
		return true, nil
	}
	return false, newer.rollback()
}

// surveyPeers runs until this node has a leader.
func (n *Node) surveyPeers(surveyed func()) {
	defer surveyed()
	defer n.survey.newer.Store(nil)
	defer n.survey.seen.Store(nil)
	for round, pause := 1, firstSurvey; ; round, pause = round+1, surveyPause {
		select {
		case <-time.After(pause):
		case <-n.closing:
			return
		}
		if _, _, led := n.Leader(); led {
			return
		}
		peers := n.askPeers(n.Servers())
		h, _ := n.storedHistory()
		if n.isOutvoted(peers, h) {
			n.fail(&controller.RollbackError{Evidence: "this node has metadata that most voters do not have"})
			return
		}
		if p := n.survey.newer.Load(); p != nil && n.bootstrap && !slices.ContainsFunc(peers, func(q Peer) bool { return q.ID == p.ID }) {
			peers = append(peers, p.Peer) // one missed response must not replace its cluster
		}
		n.survey.newer.Store(findNewer(peers, n.raft.LastIndex(), h))
		if slices.ContainsFunc(peers, func(p Peer) bool { return p.Leader >= 0 && p.Leader == p.ID }) {
			n.survey.seen.Store(nil) // there is an active controller, which cannot reach this node
		} else {
			n.survey.seen.Store(cmp.Or(n.survey.newer.Load(), n.survey.seen.Load()))
		}
		surveyed()
		const patientRounds = 30
		if hint := n.WhyNoLeader(); hint != "" && round == patientRounds {
			n.cfg.Logger.Warn("metadata: no controller is elected. " + hint)
		}
	}
}

// isOutvoted reports whether most voters have committed another history. This node could still win their
// votes with a higher term, and they would all stop.
func (n *Node) isOutvoted(peers []Peer, h controller.History) bool {
	committed := h.UpTo(peers[0].Marks)
	others := 0
	for _, s := range n.Servers() {
		if s.Voter && slices.ContainsFunc(peers[1:], func(p Peer) bool {
			return p.ID == s.ID && slices.ContainsFunc(p.Marks, committed.Refutes)
		}) {
			others++
		}
	}
	return 2*others > n.countVoters()
}

// WhyNoLeader returns advice if this node has had no leader yet, and a restore may be the reason.
func (n *Node) WhyNoLeader() string {
	if p := n.survey.seen.Load(); p != nil {
		return "If all voters are running, " + p.rollback().Error()
	}
	return ""
}

// checkCandidate returns an error for a candidate whose log ends before an entry that is known to be committed.
func (n *Node) checkCandidate(last uint64) error {
	<-n.survey.done
	if p := n.survey.newer.Load(); p != nil && int64(last) < p.mark.Offset {
		return fmt.Errorf("the candidate lacks committed metadata that node %d has", p.ID)
	}
	return n.Err()
}

// checkBallot is checkCandidate for another node's request.
func (n *Node) checkBallot(command any) error {
	var last uint64
	switch q := command.(type) {
	case *raft.RequestVoteRequest:
		last = q.LastLogIndex
	case *raft.RequestPreVoteRequest:
		last = q.LastLogIndex
	default:
		return nil
	}
	err := n.checkCandidate(last)
	// An empty voter may have voted in a bootstrap whose first leader has not committed anything yet.
	if err == nil && last > 1 && n.raft.LastIndex() <= 1 && (n.raft.CurrentTerm() <= 1 || n.survey.newer.Load() != nil) {
		return errors.New("this voter is empty, so it cannot tell whether the candidate has all committed metadata")
	}
	return err
}
