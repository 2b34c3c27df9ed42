package api

import (
	"bytes"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator/group"
	"weir/internal/report/audit"
	"weir/protocol"
)

// maxCommitGroups limits the groups in a commitHistory.
const maxCommitGroups = 16

// The limits for the commits that are logged because of their effect.
const (
	// followUps is how many commits are logged after a rewind, because an operator may correct it forwards.
	followUps = 3
	// After maxResetLines of a connection in one window, such commits are summarized. Two consumers that share a
	// group by mistake rewind it all the time.
	maxResetLines = 100
	resetWindowMs = 60_000
)

// commitHistory tells offset resets from the commits of a consumer that assigns its own partitions.
// The requests are the same, so a commit from outside a group is logged
//
//  1. because of its sender, if it is the connection's first for the group, or the client is an admin client;
//  2. otherwise because of its effect, if it creates an offset, moves one backwards, or follows such a rewind.
//     Only the coordinator knows the effect: others may have moved the offset since the connection's last commit.
type commitHistory struct {
	mu      sync.Mutex
	isAdmin bool     // the connection has described a group
	groups  []string // those with a successful commit in the audit trail

	followUps   int // that are left
	windowStart int64
	lines       int // since windowStart
}

func (h *commitHistory) markAdmin() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.isAdmin = true
}

func (h *commitHistory) add(group string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.groups) < maxCommitGroups && len(group) <= 255 && !slices.Contains(h.groups, group) {
		h.groups = append(h.groups, group)
	}
}

func (h *commitHistory) isRoutine(group string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return !h.isAdmin && slices.Contains(h.groups, group)
}

func mayResetOffsets(_ *Server, c *Call) bool {
	q := c.Body.(*kmsg.OffsetCommitRequest)
	return q.Generation < 0 &&
		(bytes.HasPrefix(c.Header.ClientID, []byte("adminclient-")) || !c.Session.commits.isRoutine(q.Group))
}

func auditOffsetCommit(x *changes, q *kmsg.OffsetCommitRequest) func(*kmsg.OffsetCommitResponse) {
	img := x.s.Image()
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			x.add(offsetTarget(q.Group, auditedTopic(img, t.Topic, t.TopicID), p.Partition), "offset=%d", p.Offset)
		}
	}
	return func(r *kmsg.OffsetCommitResponse) {
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				x.settle(offsetTarget(q.Group, auditedTopic(img, t.Topic, t.TopicID), p.Partition), p.ErrorCode)
				if p.ErrorCode == 0 {
					x.who.commits.add(q.Group)
				}
			}
		}
	}
}

// judge reports whether a commit is logged because of its effect, and whether only in a summary.
func (h *commitHistory) judge(m *group.Machine, now int64, q *kmsg.OffsetCommitRequest) (isLogged, isExcess bool) {
	var creates, moves, rewinds bool
	lines := 0
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			stored, exists := m.CommittedOffset(q.Group, t.Topic, p.Partition)
			creates, moves, rewinds = creates || !exists, moves || p.Offset != stored, rewinds || exists && p.Offset < stored
			lines++
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case rewinds:
		h.followUps = followUps
	case creates:
	case moves && h.followUps > 0:
		h.followUps--
	default:
		return false, false
	}
	if h.lines == 0 || now-h.windowStart >= resetWindowMs {
		h.windowStart, h.lines = now, 0
	}
	isExcess = h.lines >= maxResetLines
	h.lines += lines
	return true, isExcess
}

// commitAudit follows a commit from outside a group to the coordinator. It is nil for all other commits.
type commitAudit struct {
	changes  *changes
	isJudged bool // the commit is not logged because of its sender
}

func (s *Server) beginCommitAudit(c *Call, q *kmsg.OffsetCommitRequest) *commitAudit {
	if q.Generation >= 0 {
		return nil
	}
	x := s.beginChanges(c.Session, "OffsetCommit")
	if x == nil {
		return nil
	}
	return &commitAudit{x, !mayResetOffsets(s, c)}
}

// onCoordinator runs before the commit is applied. If its effect is to be logged, the call does so as soon as
// it has the result, even if the client has disconnected.
func (a *commitAudit) onCoordinator(m *group.Machine, now int64, q *kmsg.OffsetCommitRequest, call *coordinatorCall) {
	if a == nil {
		return
	}
	x := a.changes
	isLogged, isExcess := x.who.commits.judge(m, now, q)
	if !isLogged || !a.isJudged {
		return
	}
	if isExcess {
		x.record = func(e audit.Event) {
			e.Detail = "too many offset resets to list each"
			x.s.Audit.ExcessChange(e)
		}
	}
	settle := auditOffsetCommit(x, q)
	call.onResult = func(response any, code protocol.Code) {
		if r, ok := response.(*kmsg.OffsetCommitResponse); ok && code == protocol.None {
			settle(r)
		}
		x.end(code)
	}
}
