package fault

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// Fault is a Spec that was added to a Set. The exported fields do not change.
type Fault struct {
	ID         int64
	Code       protocol.Code // None if the fault is not an error
	Disconnect bool
	After      bool // the work comes first

	spec    Spec
	keys    []int16
	left    int           // requests that it can still claim, or Always; guarded by Set.mu
	removed chan struct{} // closed under Set.mu
	isReset bool          // a reset has removed it; valid when removed is closed
	hits    atomic.Int64
	matched atomic.Int64 // only exact up to spec.Skip
	missed  atomic.Int64 // requests of its types that did not match
}

// Request is a request of a client, as far as faults select it.
type Request struct {
	Body     kmsg.Request
	ClientID string
	Broker   int32
	TopicID  func(name string) protocol.UUID // zero for an unknown topic
	// Partitions has the partitions of a request in a fetch or share session, whose body can omit those
	// that the session already has. It is nil for other requests.
	Partitions iter.Seq2[string, int32]
}

// registryClientID is the client id of the schema registry in the broker's process.
const registryClientID = "schema-registry"

func (f *Fault) matches(r *Request) bool {
	s := &f.spec
	if s.ClientID != "" && s.ClientID != r.ClientID || s.Broker != nil && *s.Broker != r.Broker {
		return false
	}
	by := s.selectors()
	if by&^selectorsOf(r.Body.Key()) != 0 { // possible without Keys
		return false
	}
	if q, ok := r.Body.(*kmsg.MetadataRequest); ok && len(q.Topics) == 0 {
		if hasAll := q.Topics == nil || q.Version == 0; !hasAll {
			return by == 0 && f.Code == protocol.None // an error needs a topic
		} else if r.TopicID(s.Topic) != (protocol.UUID{}) {
			by &^= byTopic
		}
	}
	if r.Partitions != nil && (by&byTopic != 0 || f.Code != protocol.None) {
		found := false
		for topic, partition := range r.Partitions {
			found = found || f.Selects(topic, partition)
		}
		if !found {
			return false
		}
		by &^= byTopic | byPartition
	}
	selected, _ := f.split(r, by)
	return selected != nil
}

// Selects reports whether the fault concerns a partition of a request that it has matched.
func (f *Fault) Selects(topic string, partition int32) bool {
	s := &f.spec
	return (s.Topic == "" || s.Topic == topic) && (s.Partition == nil || *s.Partition == partition)
}

// Fire counts a hit, and waits until the delay has passed, the fault is removed or ctx is done. The
// hit is counted before the client can notice it. Fire reports whether to close the connection. That
// includes a delay that a reset ends, because the waiting requests belong to the previous test.
func (f *Fault) Fire(ctx context.Context) (disconnect bool) {
	f.hits.Add(1)
	if f.spec.Delay == 0 {
		return f.Disconnect
	}
	select {
	case <-time.After(f.spec.Delay):
		return f.Disconnect
	case <-f.removed:
		return f.Disconnect || f.isReset
	case <-ctx.Done():
		return true
	}
}

// IsEndedByReset reports whether a reset has removed the fault.
func (f *Fault) IsEndedByReset() bool { return f.IsRemoved() && f.isReset }

// MayPreventLeaving reports whether the fault can keep a consumer that closes from leaving its group: it
// stays until it is removed, and does not only hit fetches and commits.
func (f *Fault) MayPreventLeaving() bool {
	isOther := func(key string) bool {
		return !slices.Contains([]string{"Fetch", "ShareFetch", "OffsetCommit", "ShareAcknowledge"}, key)
	}
	return f.spec.Times == Always && (len(f.spec.Keys) == 0 || slices.ContainsFunc(f.spec.Keys, isOther))
}

// IsRemoved reports whether the fault was removed from its Set.
func (f *Fault) IsRemoved() bool {
	select {
	case <-f.removed:
		return true
	default:
		return false
	}
}

// Status is the state of a fault.
type Status struct {
	ID          int64  `json:"id"`
	Hits        int    `json:"hits"`
	Description string `json:"description"`
}

// Status returns the current state.
func (f *Fault) Status() Status {
	s := Status{ID: f.ID, Hits: int(f.hits.Load())}
	s.Description = fmt.Sprintf("fault %d (%s): hits: %d, requests of this type that did not match: %d",
		f.ID, &f.spec, s.Hits, f.missed.Load())
	if f.spec.Skip > 0 {
		s.Description += fmt.Sprint(", skipped: ", min(f.matched.Load(), int64(f.spec.Skip)))
	}
	return s
}
