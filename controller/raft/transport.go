package raft

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"weir/internal/sys/syserr"

	"github.com/hashicorp/raft"
)

// newTransport connects the node to the others. A node without a port gets a transport that reaches
// no other node.
//
// Only one request at a time is sent to each node. With more, the library's sender sometimes blocks
// forever if a response is late. The follower then gets no more entries while this node leads, and
// Raft cannot be shut down.
func (n *Node) newTransport() (raft.Transport, error) {
	if n.cfg.Streams == nil {
		_, t := raft.NewInmemTransport(placeholderAddress(n.cfg.NodeID))
		return t, nil
	}
	n.inbound = make(chan raft.RPC)
	return transport{raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:          layer{n.cfg.Streams, n},
		MaxPool:         maxPool,
		Timeout:         streamTimeout,
		MaxRPCsInFlight: 1,
		Logger:          newRaftLogger(n.cfg.Logger, false),
	}), n}, nil
}

// Limits for streams: the timeout for Raft's requests, the timeout for opening a stream, and the
// first and the longest pause between a leader's attempts to open one.
const (
	streamTimeout = 10 * time.Second
	openTimeout   = time.Second
	openPause     = 25 * time.Millisecond
	maxOpenPause  = 500 * time.Millisecond
	maxPool       = 3 // idle streams kept for each node
)

// transport makes the library name the node to which it opens a stream, and not only its address.
// Another node may have taken over the address, and its responses would count for the intended
// node: two of five voters could elect a leader that way. ballots.go implements the requests for
// votes.
type transport struct {
	*raft.NetworkTransport
	node *Node
}

// addressWithID returns an address with the id of the intended node: "3@host:port".
func addressWithID(id raft.ServerID, address raft.ServerAddress) raft.ServerAddress {
	return raft.ServerAddress(string(id) + "@" + string(address))
}

// AppendEntries sends entries, or a heartbeat without entries.
func (t transport) AppendEntries(
	id raft.ServerID, at raft.ServerAddress, q *raft.AppendEntriesRequest,
	r *raft.AppendEntriesResponse,
) error {
	if !isHeartbeat(q) { // heartbeats have their own goroutine
		t.node.confirmations.end(id)
	}
	if slices.ContainsFunc(q.Entries, func(l *raft.Log) bool { return l.Type == snapshotEnd }) {
		return errSnapshotEnd // the log was shortened just now, and the next attempt sends the snapshot
	}
	err := t.sendWhenDue(id, at, q, r)
	for tries := 0; err == nil && notStored(q, r); tries++ {
		if tries == storeTries {
			return errNotStored
		}
		select {
		case <-time.After(storePause):
		case <-t.node.closing:
			return nil
		}
		if t.node.raft.State() != raft.Leader {
			return nil
		}
		*r = raft.AppendEntriesResponse{}
		err = t.sendEntries(id, at, q, r)
	}
	readsRecord := len(q.Entries) > 0 || r.Term > q.Term && !isHeartbeat(q) // see address_change.go
	if err != nil || !readsRecord || !t.node.log.running.Load() {
		return err
	}
	return t.node.confirm(id, at)
}

// sendEntries sends one request, with the history unless it is a heartbeat.
func (t transport) sendEntries(
	id raft.ServerID, at raft.ServerAddress, q *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse,
) error {
	send := func(sent *raft.AppendEntriesRequest) error {
		err := t.redial(id, at, func() error { return t.NetworkTransport.AppendEntries(id, addressWithID(id, at), sent, r) })
		if err == nil {
			t.node.handover.noteResponse(id, q, r)
		}
		return err
	}
	if isHeartbeat(q) || len(q.Addr) == 0 { // without Addr, the follower needs Leader
		return send(q)
	}
	return t.node.sendHistory(id, q.Term, func(history []byte) error {
		sent := *q
		sent.Leader = history //nolint:staticcheck // see history.go
		return send(&sent)
	})
}

// A node with a full disk gets the same entries again after a short pause. The library would double
// its pauses to ten seconds, and the node would get new metadata that late after there is space.
const (
	storePause = 250 * time.Millisecond
	storeTries = 40
)

// notStored reports whether a node had the entries before those in q, but could not store q's own.
func notStored(q *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse) bool {
	return len(q.Entries) > 0 && !r.Success && !r.NoRetryBackoff && r.Term == q.Term
}

// errNotStored replaces a rejection, after which the library would send earlier entries. The node may
// have those only in a snapshot that is newer than the leader's, and would then reject all requests.
var errNotStored = errors.New("the node cannot store the entries; its disk may be full")

// configuredAddress returns the address of a node in the latest configuration, or "" if it is not
// listed.
func configuredAddress(r *raft.Raft, id raft.ServerID) raft.ServerAddress {
	return configuredServer(r, id).Address
}

func configuredServer(r *raft.Raft, id raft.ServerID) raft.Server {
	for _, s := range configuredServers(r) {
		if s.ID == id {
			return s
		}
	}
	return raft.Server{}
}

// InstallSnapshot sends a snapshot to a node that is too far behind.
func (t transport) InstallSnapshot(
	id raft.ServerID, at raft.ServerAddress, q *raft.InstallSnapshotRequest,
	r *raft.InstallSnapshotResponse, data io.Reader,
) error {
	t.node.confirmations.end(id)
	return t.node.sendHistory(id, q.Term, func(history []byte) error {
		sent := *q
		sent.Leader = history
		return t.redial(id, at, func() error {
			return t.NetworkTransport.InstallSnapshot(id, addressWithID(id, at), &sent, r, data)
		})
	})
}

// dialError means that no stream could be opened, so nothing was sent.
type dialError struct{ error }

func (e dialError) Unwrap() error { return e.error }

// redial repeats a leader's request until a stream opens. After an error, the library would pause for
// up to ten seconds, and a returning node would wait that long for missing entries. If the address in the
// configuration has changed, redial returns the error, so that the library uses the new one.
//
// Only replication waits like this. A request to campaign must not reach a node that returns much later.
func (t transport) redial(id raft.ServerID, at raft.ServerAddress, send func() error) error {
	n, err := t.node, send()
	if !errors.As(err, new(dialError)) {
		return err
	}
	n.quiet.countDials(id, 1)
	defer n.quiet.countDials(id, -1)
	for pause := openPause; errors.As(err, new(dialError)); err = send() {
		if !n.log.running.Load() || n.raft.State() != raft.Leader || configuredAddress(n.raft, id) != at {
			break
		}
		// The host or its name is unreachable; such attempts take longer and load other systems.
		if !syserr.IsRefused(err) {
			pause = min(2*pause, maxOpenPause)
		}
		select {
		case <-time.After(pause):
		case <-n.closing:
			return err
		}
	}
	return err
}

// layer adapts Streams to raft.StreamLayer.
type layer struct {
	Streams
	node *Node
}

// Dial implements raft.StreamLayer. The address must be a result of addressWithID.
func (l layer) Dial(whom raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	name, address, _ := strings.Cut(string(whom), "@")
	id, err := strconv.ParseInt(name, 10, 32)
	if err != nil {
		return nil, fmt.Errorf("invalid node address %q: want ID@host:port", whom)
	}
	l.node.quiet.countDials(raft.ServerID(name), 1)
	defer l.node.quiet.countDials(raft.ServerID(name), -1)
	nc, err := l.dialOnce(int32(id), address, min(timeout, openTimeout))
	if err != nil {
		return nil, dialError{err}
	}
	return &trackedConn{nc, context.AfterFunc(l.node.streams, func() { nc.Close() })}, nil
}

// trackedConn is a stream that is closed when the node stops.
type trackedConn struct {
	net.Conn
	forget func() bool
}

// Close closes the stream.
func (o *trackedConn) Close() error {
	o.forget()
	return o.Conn.Close()
}

// dialOnce tries the address from AddressOf first, and then the one in the log. They differ if the
// node has just moved.
func (l layer) dialOnce(id int32, address string, timeout time.Duration) (net.Conn, error) {
	if l.node.cfg.AddressOf != nil {
		if now, ok := l.node.cfg.AddressOf(id); ok && now != address {
			if nc, err := l.DialNode(id, now, timeout); err == nil {
				return nc, nil
			}
		}
	}
	return l.DialNode(id, address, timeout)
}
