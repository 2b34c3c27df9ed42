package raft

import (
	"errors"

	"github.com/hashicorp/raft"
)

// Consumer implements raft.Transport. Raft gets only the requests that filterRequests passes on.
func (t transport) Consumer() <-chan raft.RPC { return t.node.inbound }

// filterRequests handles the requests of other nodes one at a time, until Raft has stopped. Heartbeats
// do not wait for it: see heartbeats.go.
func (n *Node) filterRequests(requests <-chan raft.RPC) {
	for {
		select {
		case rpc := <-requests:
			n.handleRequest(rpc)
		case <-n.down:
			return
		}
	}
}

func (n *Node) handleRequest(rpc raft.RPC) {
	snapshot, isSnapshot := rpc.Command.(*raft.InstallSnapshotRequest)
	err := n.Err()
	if err == nil {
		err = errors.Join(n.checkHistory(rpc.Command), n.checkBallot(rpc.Command))
	}
	switch {
	case err != nil:
		rpc.Respond(nil, err)
	case isSnapshot:
		n.installSnapshot(rpc, snapshot)
	case n.rejoin.active.Load():
		n.rejoin.handle(n, rpc)
	default:
		rpc.RespChan <- n.askRaft(rpc)
	}
}

// askRaft returns Raft's response to a request.
func (n *Node) askRaft(rpc raft.RPC) raft.RPCResponse {
	responses := make(chan raft.RPCResponse, 1)
	rpc.RespChan = responses
	for inbound := n.inbound; ; inbound = nil {
		select {
		case inbound <- rpc:
		case response := <-responses:
			return response
		case <-n.down:
			return raft.RPCResponse{Error: raft.ErrRaftShutdown}
		}
	}
}
