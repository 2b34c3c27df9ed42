package proxy

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// The home cluster coordinates all groups. But a cluster stores offsets only for its own topics, so
// the offsets of other topics are in the cluster of the topic, in a group with the same name that
// has no members there.

// sendOffsetCommit stores each offset in the cluster of its topic. Before another cluster than the
// home stores any, the home has to confirm that the client is still a member of the group.
func (t *topicRouter) sendOffsetCommit(
	request pendingRequest, q *kmsg.OffsetCommitRequest, frame *heldFrame,
) *reply {
	if site, common := t.commonSite(q, "Topics"); len(q.Topics) == 0 || common && site == homeSite {
		return t.router.sendRequest(request, q, frame, false)
	}
	code := t.confirmMember(q)
	frame.outdated = true
	var legs []*reply
	for _, p := range planParts(t.splitBySite(q, "Topics")).parts {
		part := p.request.(*kmsg.OffsetCommitRequest)
		switch {
		case p.brokerID == homeSite || p.brokerID == nowhere:
			legs = append(legs, t.sendToSite(int(p.brokerID), request, part, frame))
		case code != 0:
			legs = append(legs, t.refuse(request, part, code, ""))
		default:
			part.Generation = -1 // as from a consumer that belongs to no group
			part.MemberID = ""
			part.InstanceID = nil
			legs = append(legs, t.sendToSite(int(p.brokerID), request, part, frame))
		}
	}
	return t.combine(request, mergeResponses, legs...)
}

// sendHeartbeat removes hidden topics from a member's assignment. The home matches regular
// expressions with all its topics, and a Java consumer takes no partition until it has the names of
// all assigned topics.
func (t *topicRouter) sendHeartbeat(request pendingRequest, q *kmsg.ConsumerGroupHeartbeatRequest) *reply {
	resp, err := t.router.askCluster(q)
	if err != nil {
		return t.refuse(request, q, protocol.CoordinatorNotAvailable, "")
	}
	if a := resp.(*kmsg.ConsumerGroupHeartbeatResponse).Assignment; a != nil {
		t.findTopicIDs(idsIn(reflect.ValueOf(a.Topics)))
		a.Topics = slices.DeleteFunc(a.Topics, func(topic kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic) bool {
			return t.metadata().topicName(topic.TopicID) != "" && t.sites.siteOfTopic("", topic.TopicID) == nowhere
		})
	}
	return t.respondWith(request, resp)
}

// confirmMember asks the home cluster whether a client may commit offsets. The result is the error
// code that the home would give.
func (t *topicRouter) confirmMember(q *kmsg.OffsetCommitRequest) protocol.Code {
	if q.Generation < 0 && q.MemberID == "" {
		state, err := t.groupState(q.Group)
		switch {
		case err != nil:
			return protocol.CoordinatorNotAvailable
		case state != "Empty" && state != "Dead":
			return protocol.UnknownMemberID
		}
		return protocol.None
	}
	beat := kmsg.NewPtrHeartbeatRequest()
	beat.Version = t.sites.all[homeSite].highestVersion(kmsg.Heartbeat, 3) // with InstanceID
	beat.Group = q.Group
	beat.Generation = q.Generation
	beat.MemberID = q.MemberID
	beat.InstanceID = q.InstanceID
	resp, err := t.router.askCluster(beat)
	if err != nil {
		return protocol.CoordinatorNotAvailable
	}
	code := protocol.Code(resp.(*kmsg.HeartbeatResponse).ErrorCode)
	if code == protocol.RebalanceInProgress { // members commit before they join again
		return protocol.None
	}
	return code
}

// groupState returns the state of a group in the home cluster, "Dead" if it does not exist.
func (t *topicRouter) groupState(group string) (string, error) {
	q := kmsg.NewPtrDescribeGroupsRequest()
	q.Groups = []string{group}
	resp, err := t.router.askCluster(q)
	if err != nil {
		return "", err
	}
	groups := resp.(*kmsg.DescribeGroupsResponse).Groups
	switch {
	case len(groups) == 0:
		return "Dead", nil
	case groups[0].ErrorCode != 0:
		return "", protocol.Code(groups[0].ErrorCode)
	}
	return groups[0].State, nil
}

// highestVersion returns the highest version of an API that the cluster supports, but at most
// limit.
func (s *site) highestVersion(key kmsg.Key, limit int16) int16 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if k, ok := s.versions[int16(key)]; ok {
		return min(k.MaxVersion, limit)
	}
	return limit
}

// sendOffsetFetch reads each offset from the cluster of its topic. The home gets all groups, as it
// decides whether the client may read them.
func (t *topicRouter) sendOffsetFetch(
	request pendingRequest, q *kmsg.OffsetFetchRequest, frame *heldFrame,
) *reply {
	frame.outdated = true
	for i := range q.Groups {
		t.findTopicIDs(idsIn(reflect.ValueOf(q.Groups[i].Topics)))
	}
	var legs []*reply
	for i, r := range t.routers {
		if part, needed := t.offsetFetchFor(i, q); needed {
			legs = append(legs, r.sendRequest(request, part, frame, true))
		}
	}
	return t.combine(request, mergeOffsets, legs...)
}

// offsetFetchFor returns the part of a request for one cluster. needed is false if that cluster has
// none of the topics. A list of topics that is nil asks for all of them.
func (t *topicRouter) offsetFetchFor(
	site int, q *kmsg.OffsetFetchRequest,
) (part *kmsg.OffsetFetchRequest, needed bool) {
	isThere := func(name string, id [16]byte) bool {
		owner := t.sites.siteOfTopic(name, id)
		return owner == site || owner == nowhere && site == homeSite
	}
	whole := *q
	part = &whole
	needed = site == homeSite || q.Version < 8 && q.Topics == nil
	if q.Topics != nil {
		part.Topics = []kmsg.OffsetFetchRequestTopic{}
	}
	for _, topic := range q.Topics {
		if isThere(topic.Topic, [16]byte{}) {
			part.Topics = append(part.Topics, topic)
			needed = true
		}
	}
	part.Groups = nil
	for _, group := range q.Groups {
		if all := group.Topics; all != nil {
			group.Topics = []kmsg.OffsetFetchRequestGroupTopic{}
			for _, topic := range all {
				if isThere(topic.Topic, topic.TopicID) {
					group.Topics = append(group.Topics, topic)
				}
			}
			if len(group.Topics) == 0 && site != homeSite {
				continue
			}
		}
		if site != homeSite { // the group has no members there
			group.MemberID = nil
			group.MemberEpoch = -1
		}
		part.Groups = append(part.Groups, group)
		needed = true
	}
	return part, needed
}

// mergeOffsets adds the offsets of other clusters to the response of the home. A group that one of
// the clusters refuses gets its error code.
func mergeOffsets(all []kmsg.Response) kmsg.Response {
	merged := all[0].(*kmsg.OffsetFetchResponse)
	for _, resp := range all[1:] {
		r := resp.(*kmsg.OffsetFetchResponse)
		merged.ErrorCode = cmp.Or(merged.ErrorCode, r.ErrorCode)
		merged.Topics = append(merged.Topics, r.Topics...)
		for _, group := range r.Groups {
			for i := range merged.Groups {
				if to := &merged.Groups[i]; to.Group == group.Group {
					to.ErrorCode = cmp.Or(to.ErrorCode, group.ErrorCode)
					to.Topics = append(to.Topics, group.Topics...)
				}
			}
		}
	}
	return merged
}
