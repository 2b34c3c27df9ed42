package api

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func groupTarget(id string) target { return target{kind: "Group", name: id} }

func offsetTarget(group, topic string, partition int32) target {
	return target{"Group", group, fmt.Sprintf("topic=%.255s partition=%d", topic, partition), topic}
}

// removesOthers tells the removal of members from a member that leaves. A member's id begins with
// its instance id, or else with its client id.
func removesOthers(_ *Server, c *Call) bool {
	q := c.Body.(*kmsg.LeaveGroupRequest)
	member, own := q.MemberID, string(c.Header.ClientID)
	if q.Version >= 3 {
		if len(q.Members) != 1 {
			return true
		}
		member, own = q.Members[0].MemberID, textOr(q.Members[0].InstanceID, own)
	}
	rest, ok := strings.CutPrefix(member, own)
	return !ok || !strings.HasPrefix(rest, "-")
}

func auditLeaveGroup(x *changes, q *kmsg.LeaveGroupRequest) func(*kmsg.LeaveGroupResponse) {
	at := func(member string, instance *string) target {
		if instance != nil {
			return target{kind: "Group", name: q.Group, part: "instance=" + *instance}
		}
		return target{kind: "Group", name: q.Group, part: "member=" + member}
	}
	if q.Version < 3 {
		x.add(at(q.MemberID, nil), "")
	}
	for _, m := range q.Members {
		x.add(at(m.MemberID, m.InstanceID), "")
	}
	return func(r *kmsg.LeaveGroupResponse) {
		x.code = r.ErrorCode
		for _, m := range r.Members {
			x.settle(at(m.MemberID, m.InstanceID), cmp.Or(m.ErrorCode, r.ErrorCode))
		}
	}
}

func auditDeleteGroups(x *changes, q *kmsg.DeleteGroupsRequest) func(*kmsg.DeleteGroupsResponse) {
	for _, id := range q.Groups {
		x.add(groupTarget(id), "")
	}
	return func(r *kmsg.DeleteGroupsResponse) {
		for _, g := range r.Groups {
			x.settle(groupTarget(g.Group), g.ErrorCode)
		}
	}
}

func auditOffsetDelete(x *changes, q *kmsg.OffsetDeleteRequest) func(*kmsg.OffsetDeleteResponse) {
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			x.add(offsetTarget(q.Group, t.Topic, p.Partition), "")
		}
	}
	return func(r *kmsg.OffsetDeleteResponse) {
		x.code = r.ErrorCode
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				x.settle(offsetTarget(q.Group, t.Topic, p.Partition), cmp.Or(p.ErrorCode, r.ErrorCode))
			}
		}
	}
}

func auditAlterShareOffsets(x *changes, q *kmsg.AlterShareGroupOffsetsRequest) func(*kmsg.AlterShareGroupOffsetsResponse) {
	for _, t := range q.Topics {
		for _, p := range t.Partitions {
			x.add(offsetTarget(q.GroupID, t.Topic, p.Partition), "offset=%d", p.StartOffset)
		}
	}
	return func(r *kmsg.AlterShareGroupOffsetsResponse) {
		x.code = r.ErrorCode
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				x.settle(offsetTarget(q.GroupID, t.Topic, p.Partition), cmp.Or(p.ErrorCode, r.ErrorCode))
			}
		}
	}
}

func auditDeleteShareOffsets(x *changes, q *kmsg.DeleteShareGroupOffsetsRequest) func(*kmsg.DeleteShareGroupOffsetsResponse) {
	for _, t := range q.Topics {
		x.add(target{"Group", q.GroupID, "topic=" + t.Topic, t.Topic}, "")
	}
	return func(r *kmsg.DeleteShareGroupOffsetsResponse) {
		x.code = r.ErrorCode
		for _, t := range r.Topics {
			x.settle(target{"Group", q.GroupID, "topic=" + t.Topic, t.Topic}, cmp.Or(t.ErrorCode, r.ErrorCode))
		}
	}
}
