package quorum

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"weir/broker/internal/cluster/rpc"
	"weir/broker/internal/replication/replica"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/net/resolve"
	"weir/internal/sys/steady"
	"weir/internal/sys/syserr"
	"weir/membership/stream"
	"weir/protocol"
)

// Remains is what a node can contribute to a recovery.
type Remains struct {
	raft.Copy
	Node      int32
	Address   string
	Directory string
	Recovery  Recovery
	Seeds     []string // addresses of other nodes

	ClusterID          string
	Stopped            bool // it runs only the command, and can change its files
	Marks, BucketMarks []controller.Mark
	Dirs               []protocol.UUID // of its logs; nil unless it is a broker
	Advertised         []string
	Logs               []replica.FoundLog
	Unreadable         []string
	Settles            bool // it supports controller.RecoveryVersion; otherwise it is too old to take part
	KeepsTxns          bool // it keeps open transactions after a recovery that stores no ends
	HasServed          bool // its current run has had the active controller's metadata

	Storage *controller.NodeStorage `json:",omitempty"` // from an emptied node, and in brief remains
	Emptied bool                    `json:",omitempty"` // it has no metadata, and waits to join. Node is -1 unless it was a member
	// Recovers is set if the node would run the recovery of a cluster whose silent voters are given up.
	Recovers bool `json:",omitempty"`
}

// Survivor identifies the node's metadata.
func (r Remains) Survivor() Survivor { return Survivor{r.Node, r.Directory, r.Index} }

// Known returns the addresses of the other nodes that the node knows.
func (r Remains) Known() []string {
	known := slices.Clone(r.Seeds)
	for _, s := range r.Servers {
		if s.ID != r.Node {
			known = append(known, s.Address)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(known)))
}

// UseStandby is the advice for a node that cannot take part in a recovery while it runs.
const UseStandby = `stop the node, and run "weir cluster recover --standby" there`

// ServeRemains returns the handler of rpc.Status for a stopped node.
func ServeRemains(read func(image bool) (Remains, error)) rpc.Handler {
	return func(dst, question []byte, _ stream.Identity) ([]byte, error) {
		var asked statusQuestion
		if json.Unmarshal(question, &asked) != nil || !asked.Remains {
			return nil, errors.New("the node is waiting for a recovery")
		}
		r, err := read(asked.Image)
		if err != nil {
			return nil, err
		}
		return appendJSON(dst, statusResponse{Remains: &r})
	}
}

// AnnounceStandby tells the node at an address, which may run the recovery, that this node waits for it. That node
// may not know this one, or may need streams that this one has opened.
func AnnounceStandby(ctx context.Context, calls *rpc.Calls, address string) {
	_ = calls.Call(ctx, address, rpc.Status, statusQuestion{Standby: calls.Address()}, new(struct{})) // it is repeated
}

// CollectStandbys returns the handler of rpc.Status for the node that runs a recovery, and a function that returns
// the addresses from AnnounceStandby.
func CollectStandbys() (rpc.Handler, func() []string) {
	var mu sync.Mutex
	addresses := map[string]bool{}
	handle := func(_, question []byte, _ stream.Identity) ([]byte, error) {
		mu.Lock()
		defer mu.Unlock()
		var asked statusQuestion
		if json.Unmarshal(question, &asked) == nil && asked.Standby != "" {
			addresses[asked.Standby] = true
		}
		return nil, errors.New("it runs a recovery too, but all nodes except one need --standby")
	}
	return handle, func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Collect(maps.Keys(addresses))
	}
}

// answerStatus responds to rpc.Status. A node with a leader withholds its remains, which could change
// while they are read.
func (q *Quorum) answerStatus(dst []byte, asked statusQuestion) ([]byte, error) {
	self := q.currentPresence()
	resp := statusResponse{nodeStatus: q.localStatus(), Self: &self}
	if asked.Marks {
		leader, _ := q.cfg.Node.LeaderAddress()
		resp.Peer = &raft.Peer{ID: self.Node, Leader: leader, Marks: q.cfg.Node.Marks()}
		if c := q.cfg.Lineage.Cluster(); c != nil {
			resp.Peer.Origin = &c.Origin
		}
	}
	read := q.cfg.Remains
	if asked.NoLogs && q.cfg.BriefRemains != nil {
		read = q.cfg.BriefRemains
	}
	if asked.Remains && !resp.Led && read != nil {
		r, err := read(q.ctx, asked.Image)
		if err != nil {
			return nil, err
		}
		r.Seeds, resp.Remains = q.cfg.Nodes.Seeds(), &r
	}
	return appendJSON(dst, resp)
}

// A node that is starting does not respond yet. And a controller reaches a secured broker only after
// the broker has connected to it, which takes up to a second.
const (
	askAttempts = 10
	askPause    = 300 * time.Millisecond
)

// RecoveryTimeout is the time for a node to load all its logs, or to change its directories.
const RecoveryTimeout = 5 * time.Minute

// AskRemains returns nil if no node with metadata is at an address. A process that accepts the
// connection may be a survivor, so any later failure is an error.
func AskRemains(ctx context.Context, calls *rpc.Calls, process protocol.UUID, address string, image bool) (*Remains, error) {
	ctx = resolve.WithFullWait(ctx) // a slow lookup must not exclude a survivor
	for attempt := 1; ; attempt++ {
		var st statusResponse
		err := calls.CallWithin(ctx, RecoveryTimeout, address, rpc.Status, statusQuestion{Remains: true, Image: image}, &st)
		switch op, isOp := errors.AsType[*net.OpError](err); {
		case isOp && op.Op == "dial" && !syserr.IsExhausted(err):
			return nil, nil
		case err != nil:
		case st.Led:
			return nil, fmt.Errorf("the cluster needs no recovery: the node at %s has an active controller. To restore "+
				"the cluster anyway, %s, as on all others", address, UseStandby)
		case st.Remains != nil && st.Remains.Emptied:
			return nil, nil
		case st.Remains == nil || !st.Remains.Settles:
			return nil, fmt.Errorf("the node at %s runs a release that is too old for this recovery: restart it with this release", address)
		case st.Remains.Index <= 1 && !st.Remains.Rejoining && !st.Remains.Stopped:
			return nil, fmt.Errorf("the node at %s has lost its data: stop it until the cluster is recovered", address)
		default:
			return st.Remains, nil
		}
		if who, err := calls.WhoIs(ctx, address); err == nil && (who.Cluster == "" || who.Incarnation == process) {
			return nil, nil // it waits to join, or is this node under another name
		}
		if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
			return nil, fmt.Errorf("the node at %s accepts connections but does not respond: %w; restart it, or "+
				"stop it to exclude it", address, err)
		}
		if attempt == askAttempts || steady.Sleep(ctx, askPause) != nil {
			return nil, fmt.Errorf("cannot read the metadata of the node at %s: %w; use this node's own "+
				"configuration and credentials, and --new-cluster on all nodes or none; or stop that node to exclude it", address, err)
		}
	}
}

// ErrLed reports a node that has an active controller.
var ErrLed = errors.New("the cluster has an active controller")

// briefTimeout lets a secured broker connect to a dedicated controller.
const briefTimeout = 3 * time.Second

// PeekRemains is AskRemains for an automatic recovery. It asks once, and returns nil for a node that does not respond,
// because such a recovery waits for every member. It also returns the remains of an emptied member.
func PeekRemains(ctx context.Context, calls *rpc.Calls, address string, image, logs bool) (*Remains, error) {
	timeout := briefTimeout
	if image || logs {
		timeout = RecoveryTimeout
	}
	var st statusResponse
	err := calls.CallWithin(ctx, timeout, address, rpc.Status, statusQuestion{Remains: true, Image: image, NoLogs: !logs}, &st)
	switch r := st.Remains; {
	case err == nil && st.Led:
		return nil, ErrLed
	case err != nil || r == nil || !r.Settles || r.Node < 0 || r.Index <= 1 && !r.Emptied && !r.Rejoining && !r.Stopped:
		return nil, nil
	}
	return st.Remains, nil
}
