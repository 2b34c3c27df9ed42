package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"weir/broker/rpc"
	"weir/controller/raft"
	"weir/internal/steady"
	"weir/internal/syserr"
	"weir/protocol"
)

// Remains is what a node can contribute to a recovery.
type Remains struct {
	raft.Copy
	Node      int32
	Address   string
	Directory string
	Recovery  Recovery
	Seeds     []string // the addresses of the other nodes that it knows
}

func (r Remains) survivor() Survivor { return Survivor{r.Node, r.Directory, r.Index} }

// answerStatus responds to rpc.Status. A node with a leader withholds its remains, which could change
// while they are read.
func (q *Quorum) answerStatus(dst []byte, asked statusQuestion) ([]byte, error) {
	self := q.currentPresence()
	resp := statusResponse{nodeStatus: q.localStatus(), Self: &self}
	if asked.Marks {
		leader, _ := q.cfg.Node.LeaderAddress()
		resp.Peer = &raft.Peer{ID: self.Node, Leader: leader, Marks: q.cfg.Node.Marks()}
	}
	if asked.Remains && !resp.Led {
		stored, err := q.cfg.Node.ReadCopy(asked.Image)
		if err != nil {
			return nil, err
		}
		resp.Remains = &Remains{stored, self.Node, self.Address, self.Directory, *q.recovery.Load(), q.cfg.Nodes.Seeds()}
	}
	return appendJSON(dst, resp)
}

// Inventory is what is left of a cluster without a quorum.
type Inventory struct {
	Survivors []Remains // the first is the node that takes it
	Best      Remains   // the most complete metadata, with its image
}

// TakeInventory asks all nodes that self or any of them knows. self has its image. It fails if the
// cluster needs no recovery, or if a node runs whose metadata cannot be compared.
func TakeInventory(ctx context.Context, calls *rpc.Calls, process protocol.UUID, self Remains) (*Inventory, error) {
	s := &Inventory{Survivors: []Remains{self}}
	asked := map[string]bool{self.Address: true}
	reachedAt := map[int32]string{}
	for {
		var addresses []string
		for _, r := range s.Survivors {
			for _, address := range r.Seeds {
				if !asked[address] {
					asked[address], addresses = true, append(addresses, address)
				}
			}
		}
		if len(addresses) == 0 {
			break
		}
		found, errs := make([]*Remains, len(addresses)), make([]error, len(addresses))
		var all sync.WaitGroup
		for i, address := range addresses {
			all.Go(func() { found[i], errs[i] = askRemains(ctx, calls, process, address, false) })
		}
		all.Wait()
		if err := cmp.Or(ctx.Err(), cmp.Or(errs...)); err != nil {
			return nil, err
		}
		for i, r := range found {
			if r == nil {
				continue
			}
			if other := s.find(r.Node); other == nil {
				s.Survivors, reachedAt[r.Node] = append(s.Survivors, *r), addresses[i]
			} else if other.Address != r.Address {
				return nil, fmt.Errorf("the nodes at %s and %s both have id %d: stop one", other.Address, r.Address, r.Node)
			}
		}
	}
	slices.SortFunc(s.Survivors[1:], func(a, b Remains) int { return cmp.Compare(a.Node, b.Node) })
	if err := s.chooseBest(); err != nil || s.Best.Node == self.Node {
		return s, err
	}
	whole, err := askRemains(ctx, calls, process, reachedAt[s.Best.Node], true)
	if err == nil && (whole == nil || whole.survivor() != s.Best.survivor()) {
		err = fmt.Errorf("node %d has stopped or changed: run the command again", s.Best.Node)
	}
	if err != nil {
		return nil, err
	}
	s.Best = *whole
	return s, nil
}

func (s *Inventory) find(node int32) *Remains {
	if i := slices.IndexFunc(s.Survivors, func(r Remains) bool { return r.Node == node }); i >= 0 {
		return &s.Survivors[i]
	}
	return nil
}

// chooseBest finds the most complete metadata by Raft's rule. It has every entry that any survivor
// knows to be committed.
func (s *Inventory) chooseBest() error {
	s.Best = slices.MaxFunc(s.Survivors, func(a, b Remains) int {
		return cmp.Or(cmp.Compare(a.Term, b.Term), cmp.Compare(a.Index, b.Index))
	})
	if s.Best.Index == 0 {
		return errors.New("neither this node nor any running node has metadata: start the surviving nodes, " +
			"and specify one in cluster.join")
	}
	last := s.lastRecovery()
	for _, r := range s.Survivors {
		if r.Index > 0 && r.Recovery.Generation != last.Generation && !last.includes(r.survivor()) {
			return fmt.Errorf("node %d was excluded from an earlier recovery: stop it, and move its data "+
				"directories elsewhere", r.Node)
		}
	}
	var voters, present []int32
	for _, server := range s.Best.Servers {
		if !server.Voter {
			continue
		}
		voters = append(voters, server.ID)
		if r := s.find(server.ID); r != nil && r.Index > 0 && !r.Rejoining {
			present = append(present, server.ID)
		}
	}
	if 2*len(present) > len(voters) {
		return fmt.Errorf("the cluster needs no recovery: nodes %v are a majority of the voters %v; start this node",
			present, voters)
	}
	return nil
}

func (s *Inventory) lastRecovery() (last Recovery) {
	for _, r := range s.Survivors {
		if r.Recovery.Generation.IsAfter(last.Generation) {
			last = r.Recovery
		}
	}
	return last
}

// NextRecovery returns the recovery that continues with the survivors.
func (s *Inventory) NextRecovery(random uint32) Recovery {
	next := Recovery{Generation: s.lastRecovery().Generation.Next(random)}
	for _, r := range s.Survivors {
		next.Survivors = append(next.Survivors, r.survivor())
	}
	return next
}

// A node that is starting does not respond yet. And a controller reaches a secured broker only after
// the broker has connected to it, which takes up to a second.
const (
	askAttempts = 10
	askPause    = 300 * time.Millisecond
)

// askTimeout is the time for a node to read all its metadata from the disk, and to send it.
const askTimeout = time.Minute

// askRemains returns nil if no node with metadata is at an address. A process that accepts the
// connection may be a survivor, so any later failure is an error.
func askRemains(ctx context.Context, calls *rpc.Calls, process protocol.UUID, address string, image bool) (*Remains, error) {
	for attempt := 1; ; attempt++ {
		var st statusResponse
		err := calls.CallWithin(ctx, askTimeout, address, rpc.Status, statusQuestion{Remains: true, Image: image}, &st)
		switch op, isOp := errors.AsType[*net.OpError](err); {
		case isOp && op.Op == "dial" && !syserr.IsExhausted(err):
			return nil, nil
		case err != nil:
		case st.Led:
			return nil, fmt.Errorf("the cluster needs no recovery: the node at %s has an active controller", address)
		case st.Remains == nil:
			return nil, fmt.Errorf("the node at %s runs an older version: restart it with this version", address)
		case st.Remains.Index <= 1 && !st.Remains.Rejoining:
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
				"configuration and credentials, or stop that node to exclude it", address, err)
		}
	}
}
