package api

import (
	"context"
	"time"

	"weir/broker/explore"
	"weir/broker/fault"
	"weir/broker/internal/request/observer"
	"weir/broker/internal/request/stale"
	"weir/controller"
	"weir/internal/report/findings"
	"weir/internal/sys/steady"
)

// hooks is the state of one request for the three features that Kafka does not have: resets
// (Server.Stale), injected faults (Call.Faults, Server.Faults) and findings (Server.Observer). Only the
// files hooks*.go use them. A handler calls a method named begin..., which returns its hooks, and
// reports events to methods named on.... An event that needs no earlier state is a method of Server.
// Each hook does nothing if its features are off, so a handler never asks whether they are.
//
// Faults surround most handlers: see HandleWithFaults. Fetch, ShareFetch and ShareAcknowledge apply
// them in a hook instead, because only the handler knows the partitions of the session. A Fetch passes
// these hooks, in this order:
//
//	beginFetch       notes the generation of resets, and shows the request to the Observer
//	onFetchPlanned   fails partitions at stale offsets, then fires a fault
//	onFetchRead      reports valid positions after the first read; an injected error ends the request
//	onFetchWoken     ends a wait that a reset has overlapped; so does refetch, for a new fault
//	onFetchFinished  reports the result of a partition, or has its records withdrawn
//
// Invariants:
//
//  1. hooks is a value that does not change after it has begun, and refers to neither the Call nor its
//     frame. So it costs no allocation, a coordinator's goroutine may use it, and a parked Fetch holds
//     no request. Hooks that need the Call, or its injection, take it as an argument.
//  2. A Fetch notes the generation before it checks an offset or reads a log, and compares it again
//     before it sends records. So a tracked client gets no records that were read during a reset.
//     OffsetCommit notes it before it checks an offset, and compares it again in the coordinator.
//     OffsetFetch notes it before the coordinator reads an offset, and the tracker compares it.
//  3. Stale offsets are checked before a fault fires, and an injected error replaces the result. The
//     tracker never sees an injected error, which says nothing about the client's position.
//  4. A Fetch holds no buffers while a fault delays it, and reserves the memory for its partitions afterwards.
//  5. Hooks never release records, and never change the counters of a fetchOp. They return a decision,
//     and fetchOp.withdraw carries it out. The quota comes first, so the tracker and the Observer learn
//     only of records that are sent.
//  6. The Observer ignores a connection until one of its requests has begun its hooks. A handler whose
//     denials are findings therefore begins them before it checks permissions.
//  7. A follower's Fetch meets no hooks. Of the control API's requests, only Produce is observed, and
//     none is tracked.
type hooks struct {
	s          *Server
	observed   *observer.Conn   // nil if the Observer does not see the request
	listed     *findings.Client // see sessionHooks
	tracked    *stale.Conn      // nil if resets do not concern the request
	generation int64            // of Server.Stale when the tracking began
	// refetch is closed when a Fetch or ShareFetch must return without records: see fault.State.Refetch.
	refetch <-chan struct{}
}

// sessionHooks is what the hooks keep between the requests of a connection.
type sessionHooks struct {
	observed   observer.Conn
	tracked    *stale.Conn       // nil until a request is tracked
	subscriber *fault.Connection // nil until it is in fault.Subscriptions, which outlives the connection
	explored   *explore.Conn     // nil until the machine of hooks_explore.go sees it
	hasFetched bool              // as a consumer
	wasListed  bool              // offered to fault.Activity
	listed     *findings.Client  // nil unless fault.Activity counts the connection
}

// beginHooks returns the hooks of a request that resets do not concern, or not yet.
func (s *Server) beginHooks(c *Call) hooks {
	h := hooks{s: s, observed: s.observedConn(c)}
	h.listed = c.Session.hooks.listed
	return h
}

// noteRecords tells the control API, if there is one, that the client has written or got records.
func (h hooks) noteRecords() {
	if h.listed != nil {
		h.s.Faults.Activity.NoteClient(*h.listed, 0)
	}
}

// OnMetadataChanged tells the control API, if there is one, about new topics. It is a raft.Subscriber.
func (s *Server) OnMetadataChanged(_, _ *controller.Image, d *controller.Delta) {
	for i := 0; s.Faults != nil && i < len(d.Topics); i++ {
		// A broker that restarts sees all topics as new.
		if t := &d.Topics[i]; t.Old == nil && s.Faults.Activity.OfTopic(t.Topic.Name).IsZero() {
			s.Faults.Activity.NoteTopic(t.Topic.Name, s.Now())
		}
	}
}

// observedConn identifies the client to the Observer. It returns nil if the request is not observed.
func (s *Server) observedConn(c *Call) *observer.Conn {
	who := c.Session
	if s.Observer == nil || who.isControl {
		return nil
	}
	who.hooks.observed.Identify(c.Header.ClientID, who.RemoteHost, who.SoftwareName, who.Peer)
	if x := &who.hooks; s.Faults != nil && !x.wasListed {
		x.wasListed = true
		s.Faults.Activity.NoteConnection(x.observed.Client())
		if client := x.observed.Client(); !client.IsWeir() {
			x.listed = new(client)
			s.Faults.Activity.NoteClient(client, 1)
		}
	}
	return &who.hooks.observed
}

// withTracking returns h for a request that reads or stores offsets, which a reset can outdate.
func (h hooks) withTracking(c *Call) hooks {
	tracker, who := h.s.Stale, c.Session
	h.generation = tracker.Generation()
	if !tracker.IsEnabled() || who.isControl {
		return h
	}
	if who.hooks.tracked == nil {
		who.hooks.tracked = &stale.Conn{IsUntracked: who.hooks.hasFetched}
	}
	h.tracked = who.hooks.tracked
	tracker.Identify(h.tracked, c.Header.ClientID, h.s.NodeID, who.Peer)
	return h
}

// overlapsReset reports whether a reset has been in progress at any time since the tracking began.
func (h hooks) overlapsReset() bool {
	return h.tracked != nil && h.s.Stale.Interrupts(h.generation)
}

// mayPredateReset reports whether a request may be the last one of a client that was closed before a reset. A topic that
// it created would appear in the next test.
func (s *Server) mayPredateReset(who *Session) bool {
	return s.Stale.Generation() > 0 && who.Peer != nil && who.Peer.HasClosed()
}

// beginDelay returns a function that waits for d, and reports whether the same test still runs.
func (s *Server) beginDelay(d time.Duration) func() bool {
	generation := s.Stale.Generation()
	return func() bool {
		return d == 0 || steady.Sleep(context.Background(), d) == nil && s.Stale.Generation() == generation
	}
}

// onDisconnected ends a connection for all three features.
func (s *Server) onDisconnected(who *Session) {
	x := &who.hooks
	if x.subscriber != nil {
		x.subscriber.IsClosed.Store(true)
		s.Faults.Subscriptions.NoteReads(x.subscriber, nil)
	}
	if x.listed != nil {
		s.Faults.Activity.NoteClient(*x.listed, -1)
	}
	if x.explored != nil {
		s.explorer().Do(func(m *explore.Machine) { m.Close(x.explored) })
	}
	if x.tracked != nil {
		s.Stale.Closed(x.tracked)
	}
	if s.Observer != nil {
		s.Observer.Closed(&x.observed)
	}
}
