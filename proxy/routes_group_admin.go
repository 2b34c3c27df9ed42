package proxy

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
)

// A group without members can have offsets only in other clusters than the home, which then forgets
// the group. So the proxy asks the other clusters about groups that the home does not know.

// sendListGroups lists the groups of the home, and those that only other clusters know.
func (t *topicRouter) sendListGroups(request pendingRequest, q *kmsg.ListGroupsRequest, frame *heldFrame) *reply {
	frame.outdated = true
	everyGroup := *q
	everyGroup.StatesFilter = nil
	everyGroup.TypesFilter = nil
	legs := []*reply{t.router.sendRequest(request, &everyGroup, frame, true)}
	named := t.offeredSite()
	for _, r := range t.routers {
		if named == nil || named == r {
			legs = append(legs, r.sendRequest(request, q, frame, true))
		}
	}
	merge := func(all []kmsg.Response) kmsg.Response {
		atHome := map[string]bool{}
		for _, group := range all[0].(*kmsg.ListGroupsResponse).Groups {
			atHome[group.Group] = true
		}
		for i, resp := range all[1:] {
			if legs[1+i].router != t.router {
				r := resp.(*kmsg.ListGroupsResponse)
				if named == nil {
					r.ErrorCode = 0 // the groups of the home can be listed without this cluster
				}
				r.Groups = slices.DeleteFunc(r.Groups, func(g kmsg.ListGroupsResponseGroup) bool {
					return atHome[g.Group]
				})
			}
		}
		return mergeResponses(all[1:])
	}
	return t.combine(request, merge, legs...)
}

// sendDescribeGroups describes each group as the home does, or else as the first other cluster that
// knows the group.
func (t *topicRouter) sendDescribeGroups(
	request pendingRequest, q *kmsg.DescribeGroupsRequest, frame *heldFrame,
) *reply {
	frame.outdated = true
	var legs []*reply
	for _, r := range t.routers {
		legs = append(legs, r.sendRequest(request, q, frame, true))
	}
	isKnown := func(g *kmsg.DescribeGroupsResponseGroup) bool { return g.ErrorCode == 0 && g.State != "Dead" }
	merge := func(all []kmsg.Response) kmsg.Response {
		merged := all[0].(*kmsg.DescribeGroupsResponse)
		for _, resp := range all[1:] {
			for _, there := range resp.(*kmsg.DescribeGroupsResponse).Groups {
				for i := range merged.Groups {
					group := &merged.Groups[i]
					isMissing := group.State == "Dead" || group.ErrorCode == int16(protocol.GroupIDNotFound)
					if group.Group == there.Group && isMissing && isKnown(&there) {
						*group = there
					}
				}
			}
		}
		return merged
	}
	return t.combine(request, merge, legs...)
}

// sendDeleteGroups deletes groups in the home cluster first, which refuses groups with members, and
// then their offsets in the others.
func (t *topicRouter) sendDeleteGroups(request pendingRequest, q *kmsg.DeleteGroupsRequest) *reply {
	resp, err := t.router.askCluster(q)
	if err != nil {
		return t.refuse(request, q, protocol.CoordinatorNotAvailable, "")
	}
	r := resp.(*kmsg.DeleteGroupsResponse)
	rest := kmsg.NewPtrDeleteGroupsRequest()
	rest.Version = q.Version
	for _, group := range r.Groups {
		if code := protocol.Code(group.ErrorCode); code == protocol.None || code == protocol.GroupIDNotFound {
			rest.Groups = append(rest.Groups, group.Group)
		}
	}
	for _, other := range t.routers[1:] {
		if len(rest.Groups) == 0 {
			break
		}
		there := t.deleteGroupsAt(other, rest)
		for i := range r.Groups {
			group := &r.Groups[i]
			code, asked := there[group.Group]
			isGone := group.ErrorCode == int16(protocol.GroupIDNotFound)
			if asked && code != protocol.GroupIDNotFound && (isGone || group.ErrorCode == 0) {
				group.ErrorCode = int16(code)
			}
		}
	}
	return t.respondWith(request, r)
}

// deleteGroupsAt deletes groups in another cluster, and returns the results.
func (t *topicRouter) deleteGroupsAt(r *router, q *kmsg.DeleteGroupsRequest) map[string]protocol.Code {
	codes := map[string]protocol.Code{}
	resp, err := r.askCluster(q)
	if err != nil {
		resp = filter.Refusal(q, protocol.CoordinatorNotAvailable, "")
	}
	for _, group := range resp.(*kmsg.DeleteGroupsResponse).Groups {
		codes[group.Group] = protocol.Code(group.ErrorCode)
	}
	return codes
}

// sendOffsetDelete deletes each offset in the cluster of its topic, unless a member of the group
// reads the topic.
func (t *topicRouter) sendOffsetDelete(
	request pendingRequest, q *kmsg.OffsetDeleteRequest, frame *heldFrame,
) *reply {
	if site, common := t.commonSite(q, "Topics"); len(q.Topics) == 0 || common && site == homeSite {
		return t.router.sendRequest(request, q, frame, false)
	}
	frame.outdated = true
	state, err := t.groupState(q.Group)
	var legs []*reply
	for _, p := range planParts(t.splitBySite(q, "Topics")).parts {
		switch {
		case p.brokerID == homeSite:
			legs = append(legs, t.router.sendRequest(request, p.request, frame, true))
		case err != nil:
			legs = append(legs, t.refuse(request, p.request, protocol.CoordinatorNotAvailable, ""))
		case state != "Empty" && state != "Dead":
			// Kafka allows it for topics that no member reads. The home does not know which of the
			// other topics they read.
			legs = append(legs, t.refuse(request, p.request, protocol.GroupSubscribedToTopic, ""))
		default:
			legs = append(legs, t.routers[p.brokerID].sendRequest(request, p.request, frame, true))
		}
	}
	return t.combine(request, mergeDeletedOffsets, legs...)
}

// mergeDeletedOffsets merges the responses of several clusters. A group without offsets in some of
// them exists there only for the others.
func mergeDeletedOffsets(all []kmsg.Response) kmsg.Response {
	found := slices.DeleteFunc(slices.Clone(all), func(r kmsg.Response) bool {
		return r.(*kmsg.OffsetDeleteResponse).ErrorCode == int16(protocol.GroupIDNotFound)
	})
	if len(found) == 0 {
		return all[0]
	}
	return mergeResponses(found)
}
