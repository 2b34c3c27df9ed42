package quorum

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"weir/broker/internal/cluster/lineage"
	"weir/broker/internal/cluster/rpc"
	"weir/config"
	"weir/controller"
	"weir/protocol"
)

// Presence is a node's message to the leader. The node sends it to join the cluster, and regularly
// afterwards. It is sent as JSON, and the nodes may have different versions.
type Presence struct {
	Cluster     string // "" for any cluster
	Node        int32  // -1 if the node needs a free id
	Address     string // where other nodes reach the node
	Incarnation string // of its process
	Votes       bool   // whether the node may have a vote (process.roles)
	Ready       bool   // whether the node has all metadata that it knows to be committed
	Index       int64  // the last entry of the metadata log that it has applied
	Empty       bool   // whether the node has no log at all
	// Features are the feature levels that the node supports.
	Features []controller.FeatureRange `json:",omitempty"`

	// Complete is like Ready, but also set if the node has lost a vote.
	Complete bool    `json:",omitempty"`
	Unfit    bool    `json:",omitempty"` // its metadata disk is hung or full, or its metadata was corrupt
	Rack     string  `json:",omitempty"`
	Static   []int32 `json:",omitempty"` // the ids in its controller.quorum.voters
	// Directory and End identify its metadata, as in Survivor.
	Directory string `json:",omitempty"`
	End       int64  `json:",omitempty"`
}

// Admission is the response to a Presence. If the node is not admitted, Refused is the reason. If
// another node is the leader, Leader is its address.
type Admission struct {
	Cluster string
	Node    int32
	Leader  string `json:",omitempty"`
	Refused string `json:",omitempty"`
	// Ends is set if the process must end: another process has its node id, or it cannot read the
	// metadata.
	Ends bool `json:"Taken,omitempty"`
	// Index is the last entry of the leader's log before it gave the node a vote. So a node can
	// tell such a vote from those that it had before its start.
	Index int64 `json:",omitempty"`
	// Origin is the cluster's origin, and By is the leader's address. An earlier release sends neither.
	Origin controller.Origin `json:",omitzero"`
	By     string            `json:",omitempty"`
	// Recovery is the last recovery of the cluster, or nil.
	Recovery *Recovery `json:",omitempty"`
	// LostQuorum says why there is no leader, if that is known.
	LostQuorum *lineage.LostQuorumError `json:",omitempty"`
}

// NewPresence returns the Presence of an empty node. cluster is the id that its settings or its
// data directories name, "" for none.
func NewPresence(
	s *config.Static, c *rpc.Calls, cluster string, incarnation protocol.UUID,
) Presence {
	p := Presence{
		Cluster:     cluster,
		Node:        -1,
		Address:     c.Address(),
		Incarnation: incarnation.String(),
		Votes:       s.HasRole("controller"),
		Features:    controller.SupportedFeatures,
		Empty:       true,
		Rack:        s.String("broker.rack"),
	}
	for _, v := range s.Voters() {
		p.Static = append(p.Static, v.ID)
	}
	if known, _, ok := c.Cluster(); ok {
		p.Cluster = known
	}
	if s.IsSet("node.id") {
		p.Node = s.NodeID()
	}
	return p
}

// ErrNotAdmitted is a refusal that will not change.
var ErrNotAdmitted = errors.New("refused")

// ErrEnds is a refusal after which this process must end.
var ErrEnds = fmt.Errorf("%w", ErrNotAdmitted)

var errNoLeader = errors.New("the cluster has no leader yet")

// maxRedirects limits the nodes that SendPresence tries in a row to find the leader.
const maxRedirects = 3

// SendPresence sends a Presence to the node at an address. If that node names another leader,
// SendPresence sends the Presence to the leader.
func SendPresence(ctx context.Context, c *rpc.Calls, address string, p Presence) (Admission, error) {
	return sendPresenceBy(ctx, c.Call, c, address, p)
}

// caller is rpc.Calls.Call or rpc.Line.Call.
type caller func(ctx context.Context, address string, kind rpc.Kind, question, answer any) error

func sendPresenceBy(ctx context.Context, call caller, c *rpc.Calls, address string, p Presence) (Admission, error) {
	for range maxRedirects {
		var a Admission
		if err := call(ctx, address, rpc.Presence, p, &a); err != nil {
			return a, err
		}
		switch {
		case a.Recovery == nil && c.Generation() != 0:
			return Admission{}, fmt.Errorf("the node at %s predates the cluster's recovery", address)
		case a.Ends && strings.HasPrefix(a.Refused, excludedPrefix):
			return a, newExcludedError(ctx, c, address, a.Refused)
		case a.Ends:
			return a, fmt.Errorf("%w: %s", ErrEnds, a.Refused)
		case a.Refused != "":
			return a, fmt.Errorf("%w: %s", ErrNotAdmitted, a.Refused)
		case a.LostQuorum != nil:
			return a, a.LostQuorum
		case a.Leader == "":
			return a, nil
		case a.Leader == address:
			return a, errNoLeader
		}
		c.NoteRedirect(address, a.Leader)
		address = a.Leader
	}
	return Admission{}, errNoLeader
}
