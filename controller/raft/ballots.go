package raft

import (
	"cmp"
	"errors"
	"io"
	"strings"
	"time"

	"weir/internal/sys/syserr"

	"github.com/hashicorp/raft"
)

// Decision 0020 explains why this file is safe, and ballots_test.go pins the library's behaviour.

// RequestVote requests a vote without the candidate's id. The library's voters refuse a candidate
// that their latest configuration does not list as a voter, but skip this check if there is no id.
// Raft does not need the check: comparing the ends of the two logs shows whether the candidate has
// all committed entries. With the check, a cluster that grew from one voter to three could not
// elect a leader if the first voter died before both others had its last entries.
//
// A voter remembers the candidate's address, and repeats its vote for any request from that address
// in the same term without comparing the logs again. The address therefore includes the candidate's
// id.
//
// A node with a full disk requests no votes, as it could not lead.
func (t transport) RequestVote(
	id raft.ServerID, at raft.ServerAddress, q *raft.RequestVoteRequest,
	r *raft.RequestVoteResponse,
) error {
	if err := t.node.checkCandidacy(q.LastLogIndex); err != nil {
		return err
	}
	anonymous := *q
	anonymous.ID, anonymous.Addr = nil, []byte(addressWithID(raft.ServerID(q.ID),
		raft.ServerAddress(q.Addr)))
	return retryStale(func() error {
		return t.NetworkTransport.RequestVote(id, addressWithID(id, at), &anonymous, r)
	})
}

// Abstain keeps this node from campaigning for a time. A leader that has resigned has open streams to all
// voters, so on a long link it would win before its successor has connected to them.
func (n *Node) Abstain(d time.Duration) { n.abstainsUntil.Store(new(time.Now().Add(d))) }

func (n *Node) checkCandidacy(last uint64) error {
	if until := n.abstainsUntil.Load(); until != nil && time.Now().Before(*until) {
		return errors.New("this node has just resigned, and leaves the election to the other voters")
	}
	return cmp.Or(n.checkCandidate(last), n.checkSpace())
}

// DecodePeer decodes the address of another node, without the id that RequestVote adds.
func (t transport) DecodePeer(b []byte) raft.ServerAddress {
	return raft.ServerAddress(b[strings.IndexByte(string(b), '@')+1:])
}

// RequestPreVote repeats a rejected request with the other node's own id. If that node knows itself
// as a voter, the response then depends only on the terms, the logs, and whether it has a leader.
func (t transport) RequestPreVote(
	id raft.ServerID, at raft.ServerAddress, q *raft.RequestPreVoteRequest,
	r *raft.RequestPreVoteResponse,
) error {
	if err := t.node.checkCandidacy(q.LastLogIndex); err != nil {
		return err
	}
	err := retryStale(func() error {
		return t.NetworkTransport.RequestPreVote(id, addressWithID(id, at), q, r)
	})
	if err != nil || r.Granted {
		return err
	}
	known := *q
	known.ID = []byte(id)
	return t.NetworkTransport.RequestPreVote(id, addressWithID(id, at), &known, r)
}

// TimeoutNow makes another voter start an election immediately.
func (t transport) TimeoutNow(
	id raft.ServerID, at raft.ServerAddress, q *raft.TimeoutNowRequest, r *raft.TimeoutNowResponse,
) error {
	return retryStale(func() error {
		return t.NetworkTransport.TimeoutNow(id, addressWithID(id, at), q, r)
	})
}

// retryStale repeats a request if its stream had ended. The library pools streams, also to
// processes that have restarted since. If an election failed because of them, the next attempt
// would take another election timeout.
func retryStale(ask func() error) error {
	err := ask()
	for range maxPool {
		var codec interface{ Cause() error } // the errors of the library's codec have no Unwrap
		if errors.As(err, &codec) {
			err = cmp.Or(codec.Cause(), err)
		}
		if !errors.Is(err, io.EOF) && !syserr.IsReset(err) {
			break
		}
		err = ask()
	}
	return err
}
