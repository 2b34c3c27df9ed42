package api

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/findings"
	"weir/protocol"
	"weir/security/acl"
)

// These functions tell the Observer about requests that failed. Whoever may describe the group or
// topic sees the reason, so it must not name another resource or quote a record.

// onDenial reports a missing permission, for any request.
func (s *Server) onDenial(who *Session, op acl.Operation, r acl.Resource, name string) {
	x := findings.Rejection{Request: op.String(), Topic: name, Code: protocol.TopicAuthorizationFailed}
	if r == acl.Group {
		x.Group, x.Topic, x.Code = name, "", protocol.GroupAuthorizationFailed
	}
	if s.Observer != nil && (r == acl.Group || r == acl.Topic) {
		s.Observer.Rejected(&who.hooks.observed, x, "")
	}
}

// maxObservedNames limits the topics or groups of one request that the Observer learns. Only tools
// name more.
const maxObservedNames = 16

// onTopicsMissing reports the topics of a Metadata request that do not exist.
func (h hooks) onTopicsMissing(w *metadataWork) {
	if h.observed == nil {
		return
	}
	for i, left := 0, maxObservedNames; i < len(w.names) && left > 0; i++ {
		if name := w.names[i]; w.img.Topic(name) == nil {
			h.s.Observer.Rejected(h.observed, findings.Rejection{Topic: name, Code: protocol.UnknownTopicOrPartition}, "")
			left--
		}
	}
}

// observeFailure reports o.result, which belongs to partition j of topic i in the request.
func (h hooks) observeFailure(o *produceOp, q *kmsg.ProduceRequest, i, j int) {
	r, p := &o.result, &q.Topics[i].Partitions[j]
	topic := producedTopic(o.s.Image(), o.request.Version, &q.Topics[i])
	if topic == nil || !findings.IsRejection(r.Code) || r.Code == protocol.TopicAuthorizationFailed {
		return
	}
	reason := r.Message
	switch schemaCode, _, _ := o.schemaRefusal(i, j); {
	case o.refusal != protocol.None || o.verification.resultOf(i, j).code != protocol.None:
		reason = ""
	case schemaCode != protocol.None:
		reason = "A record failed the topic's schema validation"
	case len(r.RecordErrors) > 0:
		reason = r.RecordErrors[0].Message
	case reason == "" && r.Code == protocol.MessageTooLarge:
		reason = fmt.Sprintf("A batch of %d bytes is too large", len(p.Records))
	}
	index := strconv.Itoa(int(p.Partition))
	h.s.Observer.Rejected(h.observed, findings.Rejection{Request: kmsg.Produce.Name(), Topic: topic.Name, Code: r.Code},
		strings.ReplaceAll(reason, topic.Name+"-"+index, index)) // a proxy may rename the topic
}

// onGroupResponse reports the coordinator's response to a member. It can change a heartbeat's response.
func (h hooks) onGroupResponse(id string, q kmsg.Request, resp Response) {
	code, reason := protocol.Code(memberError(resp)), ""
	if h.tracked != nil && code == protocol.None {
		h.trackAssignment(q, resp)
	}
	if h.s.Faults != nil && h.observed != nil && code == protocol.None { // other brokers do not pay for each commit
		h.observeCommit(q)
		h.s.noteAssignment(q, resp)
	}
	if h.observed == nil || !findings.IsRejection(code) {
		return
	}
	if join, ok := q.(*kmsg.JoinGroupRequest); ok && code == protocol.InvalidSessionTimeout {
		reason = fmt.Sprintf("The session timeout of %d ms is out of range", join.SessionTimeoutMillis)
	} else if ok && code == protocol.InconsistentGroupProtocol {
		var names []string
		for _, p := range join.Protocols[:min(len(join.Protocols), 8)] {
			names = append(names, p.Name)
		}
		reason = fmt.Sprintf("The group supports none of the client's %.40s protocols %.60s", join.ProtocolType, names)
	}
	h.s.Observer.Rejected(h.observed, findings.Rejection{Request: kmsg.NameForKey(q.Key()), Group: id, Code: code}, reason)
}

// memberError returns the first error in a response to a member. Outcome is too slow for each heartbeat.
func memberError(resp Response) int16 {
	switch r := resp.(type) {
	case *kmsg.JoinGroupResponse:
		return r.ErrorCode
	case *kmsg.SyncGroupResponse:
		return r.ErrorCode
	case *kmsg.HeartbeatResponse:
		return r.ErrorCode
	case *kmsg.ConsumerGroupHeartbeatResponse:
		return r.ErrorCode
	case *kmsg.ShareGroupHeartbeatResponse:
		return r.ErrorCode
	case *kmsg.StreamsGroupHeartbeatResponse:
		return r.ErrorCode
	case *kmsg.OffsetCommitResponse:
		for i := range r.Topics {
			for j := range r.Topics[i].Partitions {
				if code := r.Topics[i].Partitions[j].ErrorCode; code != 0 {
					return code
				}
			}
		}
	case *kmsg.TxnOffsetCommitResponse:
		if len(r.Topics) > 0 && len(r.Topics[0].Partitions) > 0 { // a fenced member fails in all partitions
			return r.Topics[0].Partitions[0].ErrorCode
		}
	}
	return 0
}
