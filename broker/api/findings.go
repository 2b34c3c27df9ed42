package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/observer"
	"weir/broker/partition"
	"weir/internal/findings"
	"weir/protocol"
	"weir/security/acl"
)

// observed returns the connection of a request for the Observer, or nil if it is not observed.
func (s *Server) observed(c *Call) *observer.Conn {
	who := c.Session
	if s.Observer == nil || who.isControl {
		return nil
	}
	who.observed.Identify(c.Header.ClientID, who.RemoteHost, who.SoftwareName, who.Peer)
	return &who.observed
}

// observedProducer is observed for a Produce. The keys that a test writes count as any client's.
func (s *Server) observedProducer(c *Call) *observer.Conn {
	if who := c.Session; s.Observer != nil && who.isControl {
		who.observed.Identify(c.Header.ClientID, "the control API", findings.ControlSoftware, nil)
		return &who.observed
	}
	return s.observed(c)
}

// observeDelivery tells the Observer about the records for a Fetch that observeFetch has seen.
func (s *Server) observeDelivery(who *Session, p *fetchPart) {
	if s.Observer != nil && !who.isControl {
		s.Observer.Delivered(&who.observed, p.id, p.name, p.req.Offset)
	}
}

// observeFetch tells the Observer about the Fetch of a consumer.
func (s *Server) observeFetch(c *Call, q *kmsg.FetchRequest) {
	if conn := s.observed(c); conn != nil {
		s.Observer.Fetched(conn, c.Received, q, func(topic string) bool { return s.allows(c.Session, acl.Read, acl.Topic, topic) })
	}
}

// observeOutOfRange tells the Observer about a partition of a Fetch that observeFetch has seen.
func (s *Server) observeOutOfRange(who *Session, id partition.ID, offset int64) {
	if s.Observer != nil && !who.isControl {
		s.Observer.OutOfRange(&who.observed, id, offset)
	}
}

// observeLookup tells the Observer about a partition of a ListOffsets, also if its result comes later.
func (s *Server) observeLookup(c *Call, topic string, timestamp int64, p *kmsg.ListOffsetsResponseTopicPartition) {
	conn, latest := s.observed(c), int64(-1)
	if timestamp == latestTimestamp {
		latest = p.Offset
	}
	if conn != nil && p.ErrorCode == int16(protocol.None) {
		s.Observer.LookedUp(conn, findings.Partition{Topic: topic, Index: p.Partition}, latest)
	}
}

// respondWithFindings responds to one of the two requests for findings. Each evaluates the rules, and
// so sends this broker's facts to the others.
func respondWithFindings[R kmsg.Response](
	s *Server, c *Call, tags *kmsg.Tags, build func(int16, []findings.Finding, findings.Status) R,
) (Response, error) {
	who, version, wantsFacts := c.Session, c.Header.Version, findings.AreFactsWanted(tags)
	return &Pending{Wait: func(ctx context.Context) (Response, error) {
		all, status := s.Findings(ctx)
		if wantsFacts {
			facts, gaps := s.Observer.Facts()
			all, status.Gaps, status.HasFacts = append(all, facts...), append(status.Gaps, gaps...), true
		}
		all = slices.DeleteFunc(all, func(f findings.Finding) bool {
			return f.Group != "" && !s.allows(who, acl.Describe, acl.Group, f.Group) ||
				f.Topic != "" && !s.allows(who, acl.Describe, acl.Topic, f.Topic)
		})
		for i := range all {
			if f := &all[i]; f.TransactionalID != "" && !s.allows(who, acl.Describe, acl.TransactionalID, f.TransactionalID) {
				f.HideTransactionalID()
			}
		}
		return build(version, all, status), nil
	}}, nil
}

// Findings evaluates the rules, and returns all findings of this broker.
func (s *Server) Findings(ctx context.Context) ([]findings.Finding, findings.Status) {
	isFresh := s.Observer.Refresh(ctx)
	all, status := s.Observer.Findings()
	if !isFresh {
		status.Gaps = append(status.Gaps, "its evaluation timed out")
	}
	return all, status
}
