package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/findings"
	"weir/internal/report/flow"
	"weir/internal/report/tagged"
	"weir/protocol"
	"weir/security/acl"
)

// onListGroups returns the findings about groups if the request asks for them, and otherwise nil.
func (s *Server) onListGroups(c *Call, q *kmsg.ListGroupsRequest) Response {
	return respondWithFindings(s, c, &q.UnknownTags, findings.NewGroupsResponse)
}

// onDescribeTopicPartitions returns the writers of topics or their findings if the request asks for them, and otherwise nil.
func (s *Server) onDescribeTopicPartitions(c *Call, q *kmsg.DescribeTopicPartitionsRequest) Response {
	if s.Observer != nil && tagged.Has(&q.UnknownTags, protocol.WritersTag) {
		return s.describeWriters(c)
	}
	return respondWithFindings(s, c, &q.UnknownTags, findings.NewTopicsResponse)
}

// describeWriters shows clients to the same users as the findings about their topics do.
func (s *Server) describeWriters(c *Call) Response {
	all, status := s.Observer.Writers()
	all = slices.DeleteFunc(all, func(w flow.Writer) bool { return !s.allows(c.Session, acl.Describe, acl.Topic, w.Topic) })
	for i := range all {
		if w := &all[i]; w.TransactionalID != "" && !s.allows(c.Session, acl.Describe, acl.TransactionalID, w.TransactionalID) {
			w.Client, w.IsHidden = findings.Client{}, true
		}
	}
	return flow.NewResponse(c.Header.Version, all, status)
}

// respondWithFindings responds to one of the two requests for findings. Each evaluates the rules, and
// so sends this broker's facts to the others.
func respondWithFindings[R kmsg.Response](
	s *Server, c *Call, tags *kmsg.Tags, build func(int16, []findings.Finding, findings.Status) R,
) Response {
	if s.Observer == nil || !findings.AreWanted(tags) {
		return nil
	}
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
	}}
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
