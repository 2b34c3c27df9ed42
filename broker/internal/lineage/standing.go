package lineage

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"slices"
	"sync"
	"time"

	"weir/broker/rpc"
	"weir/controller"
	"weir/internal/handshake"
	"weir/internal/steady"
	"weir/membership/stream"
)

// State says what a node has of any cluster's metadata.
type State string

// The states of a node.
const (
	Unknown  State = ""
	Empty    State = "empty"    // its metadata directory is new, and no cluster has admitted it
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

// Standing is what a node tells the nodes of any cluster about itself. It is sent as JSON.
type Standing struct {
	State     State
	Node      int32 // -1 unless node.id is configured: another cluster may assign other ids
	Address   string
	Cluster   Cluster // of a Member
	Led       bool    // it is the active controller, or hears from it
	OnlyJoins bool    // it may not bootstrap a cluster
}

// summons tells a node that the caller is the active controller of a cluster that has it as a member.
type summons struct {
	Cluster Cluster
	Node    int32
	Address string
	Voters  []string // their addresses
}

// question and response are optional fields of rpc.Status, which earlier versions ignore. A call of its own would
// need a feature, and nodes without a common controller cannot agree on one.
type (
	question struct {
		Standing bool
		Summons  *summons `json:",omitempty"`
	}
	response struct{ Standing Standing }
)

const askTimeout = time.Second

// ask returns the responses by address. summon may be nil.
func (w *Watch) ask(ctx context.Context, addresses []string, summon func(address string) *summons) map[string]Standing {
	ctx, cancel := handshake.WithTimeout(ctx, askTimeout)
	defer cancel()
	found := map[string]Standing{}
	var mu sync.Mutex
	var all sync.WaitGroup
	for _, address := range slices.Compact(slices.Sorted(slices.Values(addresses))) {
		q := question{Standing: true}
		if summon != nil {
			q.Summons = summon(address)
		}
		all.Go(func() {
			var r response
			if w.cfg.Calls.CallAnyCluster(ctx, address, rpc.Status, q, &r) == nil {
				mu.Lock()
				defer mu.Unlock()
				found[address] = r.Standing
			}
		})
	}
	all.Wait()
	return found
}

// Handler returns a handler of rpc.Status that passes other questions to next, which is nil while the node starts.
func (w *Watch) Handler(next rpc.Handler) rpc.Handler {
	return func(dst, text []byte, from stream.Identity) ([]byte, error) {
		var q question
		if json.Unmarshal(text, &q) != nil || !q.Standing {
			if next == nil {
				return nil, rpc.ErrStarting
			}
			return next(dst, text, from)
		}
		own := w.Standing()
		if q.Summons != nil {
			w.considerSummons(own, q.Summons)
		}
		text, err := json.Marshal(response{own})
		return append(dst, text...), err
	}
}

// startGrace is how long an empty voter waits for silent ones. Compose starts containers in no particular order.
const startGrace = 3 * time.Second

// AwaitVoters delays an empty static voter while another one is loading its metadata. That voter can then prevent
// the election of an empty one. With the policy continue, a new cluster would cost a late voter its records, so
// silent voters also get a moment.
func (w *Watch) AwaitVoters(ctx context.Context, others []string) error {
	began := time.Now()
	if controller.NewImage().LostDataPolicy(w.cfg.Settings) == controller.WaitForData {
		began = began.Add(-startGrace)
	}
	for {
		found, count := w.ask(ctx, others, nil), map[State]int{}
		for _, s := range found {
			count[s.State]++
		}
		if count[Member] > 0 || count[Starting] == 0 && (len(found) == len(others) || time.Since(began) >= startGrace) {
			return nil
		}
		if steady.Sleep(ctx, 100*time.Millisecond) != nil {
			return fmt.Errorf("the voters at %v have not loaded their metadata: %w", others, context.Cause(ctx))
		}
	}
}
