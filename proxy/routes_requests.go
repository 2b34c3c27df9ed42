package proxy

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
	"weir/proxy/internal/apis"
)

// crossing says how a request is refused that only one cluster can answer, but that names a topic
// of another.
type crossing struct {
	code protocol.Code // one at which clients stop and show the error
	why  string        // %s is the topic
}

var (
	crossingTransaction = crossing{protocol.PolicyViolation,
		"Topic %s is in a different cluster than this transaction, and cannot be part of it."}
	crossingGroup = crossing{protocol.InvalidRequest,
		"Topic %s is in a different cluster than this group. Only members with group.protocol=classic can read it."}
	crossingShareGroup = crossing{protocol.InvalidRequest,
		"Topic %s is in a different cluster than this share group, which cannot read it."}
	crossingACL = crossing{protocol.InvalidRequest, "Topic %s is in another cluster: create its ACLs there."}
)

// crossings has the refusals of requests that would make a topic of another cluster a part of
// something that only the home has.
var crossings = [...]crossing{
	apis.Transaction: crossingTransaction,
	apis.Group:       crossingGroup,
	apis.ShareGroup:  crossingShareGroup,
}

// sendToSites sends a request to the clusters that have to answer it.
func (t *topicRouter) sendToSites(request pendingRequest, req kmsg.Request, frame *heldFrame) *reply {
	switch q := req.(type) {
	case *kmsg.FetchRequest:
		return t.sendFetch(request, q, frame)
	case *kmsg.ApiVersionsRequest:
		return t.sendApiVersions(request, q, frame)
	case *kmsg.MetadataRequest:
		return t.sendMetadata(request, q, frame)
	case *kmsg.InitProducerIDRequest:
		if q.TransactionalID == nil {
			return t.sendInitProducerID(request, q, frame)
		}
	case *kmsg.OffsetCommitRequest:
		return t.sendOffsetCommit(request, q, frame)
	case *kmsg.OffsetFetchRequest:
		return t.sendOffsetFetch(request, q, frame)
	case *kmsg.OffsetDeleteRequest:
		return t.sendOffsetDelete(request, q, frame)
	case *kmsg.ListGroupsRequest:
		return t.sendListGroups(request, q, frame)
	case *kmsg.DescribeGroupsRequest:
		return t.sendDescribeGroups(request, q, frame)
	case *kmsg.DeleteGroupsRequest:
		return t.sendDeleteGroups(request, q)
	case *kmsg.DescribeClusterRequest:
		return t.sendDescribeCluster(request, q, frame)
	case *kmsg.DescribeConfigsRequest, *kmsg.AlterConfigsRequest, *kmsg.IncrementalAlterConfigsRequest:
		return t.sendSplit(request, req, frame, "Resources", t.sites.siteOfResource)
	case *kmsg.ListConfigResourcesRequest:
		return t.sendListConfigResources(request, q, frame)
	case *kmsg.DescribeLogDirsRequest:
		return t.sendDescribeLogDirs(request, q, frame)
	case *kmsg.UnregisterBrokerRequest:
		return t.sendToSite(t.sites.siteOfBroker(q.BrokerID), request, q, frame)
	case *kmsg.AlterReplicaLogDirsRequest:
		return t.sendToSite(t.clientSite, request, q, frame)
	case *kmsg.CreateACLsRequest:
		if topic := t.sites.topicWithACL(q); topic != "" {
			return t.refuseCrossing(request, q, crossingACL, topic)
		}
	case *kmsg.AddRaftVoterRequest:
		q.ClusterID = nil // the client knows another id, see clusterID
		frame.outdated = true
	case *kmsg.RemoveRaftVoterRequest:
		q.ClusterID = nil
		frame.outdated = true
	case *kmsg.WriteTxnMarkersRequest:
		return t.sendMarkers(request, q, frame)
	}
	row := apis.Lookup(req.Key())
	if row.BoundTo != apis.Nothing {
		if topic := t.topicElsewhere(req); topic != "" {
			return t.refuseCrossing(request, req, crossings[row.BoundTo], topic)
		}
	}
	if q, ok := req.(*kmsg.ConsumerGroupHeartbeatRequest); ok {
		return t.sendHeartbeat(request, q)
	}
	if row.TopicList != "" {
		return t.sendByTopic(request, req, frame, row.TopicList)
	}
	return t.router.sendRequest(request, req, frame, false)
}

// sendByTopic sends the topics of a request to their clusters. A request that names no topics,
// which asks for all of them, goes to all clusters.
func (t *topicRouter) sendByTopic(request pendingRequest, req kmsg.Request, frame *heldFrame, list string) *reply {
	if kmsg.Key(req.Key()) == kmsg.DeleteTopics && req.GetVersion() < 6 {
		list = "TopicNames"
	}
	if apis.Lookup(req.Key()).NamesTopics && reflect.ValueOf(req).Elem().FieldByName(list).IsNil() {
		return t.sendToAll(request, req, frame)
	}
	site, common := t.commonSite(req, list)
	if common && !t.renamesTopicsIn(site, req) {
		return t.sendToSite(site, request, req, frame)
	}
	parts := t.splitBySite(req, list)
	if common { // the names are replaced in the copy, because filters may still use the request
		return t.sendToSite(site, request, parts[int32(site)], frame)
	}
	return t.sendParts(request, parts, frame)
}

// renamesTopicsIn reports whether a request to a cluster may contain topics that have other names
// there.
func (t *topicRouter) renamesTopicsIn(site int, req kmsg.Request) bool {
	switch kmsg.Key(req.Key()) {
	case kmsg.Produce, kmsg.Fetch:
		return t.sites.names.renames(site) && req.GetVersion() <= lastNamedTopics
	}
	return t.sites.names.renames(site)
}

// sendToAll sends a request to all clusters.
func (t *topicRouter) sendToAll(request pendingRequest, req kmsg.Request, frame *heldFrame) *reply {
	parts := map[int32]kmsg.Request{}
	for i := range t.routers {
		parts[int32(i)] = req
	}
	return t.sendParts(request, parts, frame)
}

// sendDescribeLogDirs asks the broker that the client named, or else the brokers of all clusters.
func (t *topicRouter) sendDescribeLogDirs(
	request pendingRequest, q *kmsg.DescribeLogDirsRequest, frame *heldFrame,
) *reply {
	r := t.offeredSite()
	if r == nil {
		return t.sendByTopic(request, q, frame, "Topics")
	}
	part := *q
	if q.Topics != nil {
		part.Topics = []kmsg.DescribeLogDirsRequestTopic{}
	}
	for _, topic := range q.Topics {
		if site, _ := t.sites.names.locate(topic.Topic); site == t.clientSite {
			part.Topics = append(part.Topics, topic)
		}
	}
	frame.outdated = true
	return r.sendRequest(request, &part, frame, false)
}

// sendFetch sends a Fetch to the cluster of its topics. A session belongs to one broker and thus to
// one cluster: see planFetch.
func (t *topicRouter) sendFetch(request pendingRequest, q *kmsg.FetchRequest, frame *heldFrame) *reply {
	site, common := t.commonSite(q, "Topics")
	if q.Version <= lastNamedTopics { // names are replaced in a copy, as in sendByTopic
		whole := *q
		q = &whole
		q.Topics = slices.Clone(q.Topics)
		q.ForgottenTopics = slices.Clone(q.ForgottenTopics)
	}
	if q.SessionEpoch > 0 {
		for i, r := range t.routers {
			_, ok := r.fetchSessions.get(q.SessionID)
			if ok && (len(q.Topics) == 0 || common && site == i) {
				return r.sendRequest(request, q, frame, false)
			}
		}
		resp := q.ResponseKind().(*kmsg.FetchResponse)
		resp.ErrorCode = int16(protocol.FetchSessionIDNotFound)
		return &reply{router: t.router, request: request, plan: routePlan{response: resp}}
	}
	if common {
		return t.sendToSite(site, request, q, frame)
	}
	parts := t.splitBySite(q, "Topics")
	for _, part := range parts {
		t.conn.leaveSession(part.(*kmsg.FetchRequest))
	}
	return t.sendParts(request, parts, frame)
}

// sendSplit splits a request by the cluster of each element in a list, and merges the responses.
func (t *topicRouter) sendSplit(
	request pendingRequest, req kmsg.Request, frame *heldFrame, list string, site func(reflect.Value) int32,
) *reply {
	parts := splitByElement(req, list, site)
	if len(parts) == 0 {
		return t.router.sendRequest(request, req, frame, false)
	}
	return t.sendParts(request, parts, frame)
}

// siteOfResource returns the index of the cluster that has the settings of a resource.
func (s *sites) siteOfResource(resource reflect.Value) int32 {
	name := resource.FieldByName("ResourceName").String()
	site := homeSite
	switch kmsg.ConfigResourceType(resource.FieldByName("ResourceType").Int()) {
	case kmsg.ConfigResourceTypeTopic:
		site, _ = s.names.locate(name)
	case kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeBrokerLogger:
		if id, err := strconv.ParseInt(name, 10, 32); err == nil {
			site = s.siteOfBroker(int32(id))
		}
	}
	return int32(site)
}

// sendDescribeCluster adds the brokers of the other clusters to the response of the home.
func (t *topicRouter) sendDescribeCluster(
	request pendingRequest, q *kmsg.DescribeClusterRequest, frame *heldFrame,
) *reply {
	const controllers = 2 // the endpoint type
	add := func(all []kmsg.Response) kmsg.Response {
		r := all[0].(*kmsg.DescribeClusterResponse)
		if r.ErrorCode != 0 {
			return r
		}
		r.ClusterID = *t.sites.clusterID(&r.ClusterID)
		if r.EndpointType == controllers {
			return r
		}
		for i := range t.sites.all[1:] {
			for _, b := range t.latestBrokers(1 + i) {
				to := kmsg.NewDescribeClusterResponseBroker()
				to.NodeID = b.NodeID
				to.Host = b.Host
				to.Port = b.Port
				to.Rack = b.Rack
				r.Brokers = append(r.Brokers, to)
			}
		}
		return r
	}
	return t.combine(request, add, t.router.sendRequest(request, q, frame, true))
}

// sendListConfigResources asks the home for all resources, and the other clusters for topics.
func (t *topicRouter) sendListConfigResources(
	request pendingRequest, q *kmsg.ListConfigResourcesRequest, frame *heldFrame,
) *reply {
	legs := []*reply{t.router.sendRequest(request, q, frame, true)}
	topics := int8(kmsg.ConfigResourceTypeTopic)
	wanted := len(q.ResourceTypes) == 0 || slices.Contains(q.ResourceTypes, topics)
	if q.Version == 0 || !wanted { // version 0 lists only client metrics
		return legs[0]
	}
	frame.outdated = true
	for _, r := range t.routers[1:] {
		part := *q
		part.ResourceTypes = []int8{topics}
		legs = append(legs, r.sendRequest(request, &part, frame, true))
	}
	return t.combine(request, mergeResponses, legs...)
}

// sendMarkers sends the markers of a transaction, which an administrator ends, to the cluster of
// its topics.
func (t *topicRouter) sendMarkers(
	request pendingRequest, q *kmsg.WriteTxnMarkersRequest, frame *heldFrame,
) *reply {
	site := nowhere
	common := true
	eachPartition(q, func(p topicPartition) bool {
		owner, _ := t.sites.names.locate(p.topic)
		common = site == nowhere || site == owner
		site = owner
		return common
	})
	if !common {
		return t.refuse(request, q, protocol.InvalidRequest, "")
	}
	return t.sendToSite(max(site, homeSite), request, q, frame)
}

// topicElsewhere returns a topic in a request that is not in the home cluster, or "".
func (t *topicRouter) topicElsewhere(req kmsg.Request) (found string) {
	isElsewhere := func(name string) bool {
		site, _ := t.sites.names.locate(name)
		return site != homeSite
	}
	w := filter.Walker{Name: func(k filter.Kind, name *string) filter.Fate {
		switch {
		case found != "":
		case k == filter.TopicName && isElsewhere(*name):
			found = *name
		case k == filter.NameRegex && *name != "":
			found = t.matchElsewhere(*name)
		}
		return filter.Keep
	}}
	w.Walk(req)
	return found
}

// matchElsewhere returns a topic in another cluster than the home that matches a regular
// expression, or "". The home reports invalid expressions.
func (t *topicRouter) matchElsewhere(text string) string {
	re, err := regexp.Compile("^(?:" + text + ")$")
	if err != nil {
		return ""
	}
	for i, r := range t.routers[1:] {
		q := kmsg.NewPtrMetadataRequest()
		q.Version = leastMetadataVersion
		q.Topics = nil // all topics
		resp, err := r.askCluster(q)
		if err != nil {
			t.sites.all[1+i].reportFailure()
			continue
		}
		for _, topic := range resp.(*kmsg.MetadataResponse).Topics {
			if topic.Topic != nil && !topic.IsInternal && re.MatchString(*topic.Topic) {
				return *topic.Topic
			}
		}
	}
	return ""
}

// topicWithACL returns a topic for which a request creates an ACL and that is not in the home
// cluster, or "".
func (s *sites) topicWithACL(q *kmsg.CreateACLsRequest) string {
	for _, c := range q.Creations {
		site, _ := s.names.locate(c.ResourceName)
		if c.ResourceType == kmsg.ACLResourceTypeTopic && site != homeSite {
			return c.ResourceName
		}
	}
	return ""
}

// refuseCrossing refuses a request that names a topic of another cluster than the only one that can
// answer it.
func (t *topicRouter) refuseCrossing(request pendingRequest, req kmsg.Request, c crossing, topic string) *reply {
	why := fmt.Sprintf(c.why, topic)
	t.conn.cluster.warnLimited(why, "rejected a request that spans two clusters",
		"client", t.conn.client.Remote, "reason", why)
	return t.refuse(request, req, c.code, why)
}
