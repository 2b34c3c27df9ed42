package lineage

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"slices"
	"sync"
	"time"

	"weir/broker/internal/cluster/liveness"
	"weir/broker/internal/cluster/rpc"
	"weir/broker/internal/request/login"
	"weir/controller"
	"weir/internal/net/handshake"
	"weir/membership/stream"
	"weir/protocol"
)

// State says what a node has of any cluster's metadata.
type State string

// The states of a node.
const (
	Unknown  State = ""
	Empty    State = "empty"    // it has no metadata
	Starting State = "starting" // it has metadata, but does not take part in elections yet
	Member   State = "member"   // it has committed metadata
)

// Cluster identifies a cluster together with its copies and backups.
type Cluster struct {
	ID     string
	Origin controller.Origin
}

// Key returns a short name for directories.
func (c Cluster) Key() string {
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE(fmt.Append(nil, c.ID, c.Origin.ID)))
}

// IsSameCluster compares two cluster ids. Kafka writes an id in another way than the settings have
// it if the last character has bits that the id does not need, as in many compose files.
func IsSameCluster(a, b string) bool {
	x, err := protocol.ParseUUID(a)
	if err != nil {
		return a == b
	}
	y, err := protocol.ParseUUID(b)
	return err == nil && x == y
}

// NodeStatus is what a node tells the nodes of any cluster about itself. It is sent as JSON.
type NodeStatus struct {
	State   State
	Node    int32 // -1 unless node.id is configured: another cluster may assign other ids
	Address string
	Cluster Cluster // of a Member, or the one that an Empty node waits for
	Led     bool    // it is the active controller, or hears from it

	Members []string         `json:",omitempty"` // the addresses of the nodes that an Empty node waits for
	Lost    *LostQuorumError `json:",omitempty"` // why an Empty node does not recover its Cluster
	Needs   []string         `json:",omitempty"` // the directories that it must give up to join the sender's cluster
}

// joinRequest tells a node that the caller's cluster has it as a member.
type joinRequest struct {
	Cluster Cluster
	Node    int32
	Address string
	Voters  []string // addresses of members, beginning with the caller's

	NoQuorum  bool               `json:",omitempty"`
	ZooKeeper string             `json:",omitempty"` // the caller's zookeeper.connect
	Listener  login.ListenerKind `json:",omitempty"` // the caller's, unless it is a broker's that is not registered
	Dirs      []string           `json:",omitempty"` // the ids of the directories that the node has had
}

// question and response are optional fields of rpc.Status.
type (
	question struct {
		WantsStatus bool         `json:"Standing"`
		Join        *joinRequest `json:"Recall,omitempty"`
		// Emptied is the caller's address if it is Empty. A dedicated controller cannot ask a secured broker.
		Emptied string `json:",omitempty"`
	}
	response struct {
		Status NodeStatus `json:"Standing"`
	}
)

const askTimeout = time.Second

// ask returns the responses by address. A node that rejects the call is Unknown. requestFor may be nil, or return nil.
func (w *Watch) ask(ctx context.Context, addresses []string, requestFor func(address string) *joinRequest) map[string]NodeStatus {
	ctx, cancel := handshake.WithTimeout(ctx, askTimeout)
	defer cancel()
	found := map[string]NodeStatus{}
	var mu sync.Mutex
	var all sync.WaitGroup
	for _, address := range slices.Compact(slices.Sorted(slices.Values(addresses))) {
		q := question{WantsStatus: true}
		if requestFor != nil {
			q.Join = requestFor(address)
		} else if w.cfg.State == Empty {
			q.Emptied = w.cfg.Calls.Address()
		}
		all.Go(func() {
			var r response
			if err := w.cfg.Calls.CallAnyCluster(ctx, address, rpc.Status, q, &r); err == nil || liveness.ProvesLife(err) {
				mu.Lock()
				defer mu.Unlock()
				found[address] = r.Status
			}
		})
	}
	all.Wait()
	return found
}

// Handler returns a handler of rpc.Status that passes other questions to next.
func (w *Watch) Handler(next rpc.Handler) rpc.Handler {
	return func(dst, text []byte, from stream.Identity) ([]byte, error) {
		var q question
		if json.Unmarshal(text, &q) != nil || !q.WantsStatus {
			return next(dst, text, from)
		}
		own := w.NodeStatus()
		if q.Join != nil {
			own.Needs = w.handleJoinRequest(own, q.Join)
		}
		w.awaited.note(q.Emptied, NodeStatus{State: Empty})
		text, err := json.Marshal(response{Status: own})
		return append(dst, text...), err
	}
}
