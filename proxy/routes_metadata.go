package proxy

import (
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// firstVisit is how long the first clients wait until the proxy knows all clusters.
const firstVisit = 3 * time.Second

// sendApiVersions offers the versions that all clusters support. DescribeTopicPartitions is hidden,
// because its pages cannot be combined; clients use Metadata instead.
func (t *topicRouter) sendApiVersions(
	request pendingRequest, q *kmsg.ApiVersionsRequest, frame *heldFrame,
) *reply {
	giveUp := time.After(firstVisit)
	for _, site := range t.sites.all {
		select {
		case <-site.visited:
		case <-giveUp:
		case <-t.conn.ctx.Done():
		}
	}
	t.noteClientBroker(q)
	limit := func(all []kmsg.Response) kmsg.Response {
		r := all[0].(*kmsg.ApiVersionsResponse)
		for _, site := range t.sites.all[1:] {
			site.limitVersions(r)
		}
		r.ApiKeys = slices.DeleteFunc(r.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
			return k.ApiKey == int16(kmsg.DescribeTopicPartitions)
		})
		return r
	}
	return t.combine(request, limit, t.router.sendRequest(request, q, frame, true))
}

// latestVersions answers ApiVersions while the cluster is unavailable, as at the latest visit.
func (s *site) latestVersions(q *kmsg.ApiVersionsRequest) kmsg.Response {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.versions == nil {
		return nil
	}
	r := q.ResponseKind().(*kmsg.ApiVersionsResponse)
	for _, key := range slices.Sorted(maps.Keys(s.versions)) {
		r.ApiKeys = append(r.ApiKeys, s.versions[key])
	}
	return r
}

// sendInitProducerID gives an idempotent producer an id that no cluster gives to others. A cluster
// counts its ids from 0 on, and accepts records with any id. If the client got an id of the home
// cluster, a producer of another cluster could have the same id there. That cluster would then take
// new records for records that it already has.
func (t *topicRouter) sendInitProducerID(request pendingRequest, q kmsg.Request, frame *heldFrame) *reply {
	choose := func(all []kmsg.Response) kmsg.Response {
		r := all[0].(*kmsg.InitProducerIDResponse)
		if r.ErrorCode == 0 {
			r.ProducerID = 1<<62 | rand.Int64N(1<<62)
			r.ProducerEpoch = 0
		}
		return r
	}
	return t.combine(request, choose, t.router.sendRequest(request, q, frame, true))
}

// sendMetadata asks each cluster about its topics. Clients need the brokers of all clusters in
// every response, as they forget the others.
func (t *topicRouter) sendMetadata(request pendingRequest, q *kmsg.MetadataRequest, frame *heldFrame) *reply {
	t.findTopics(q, "Topics")
	frame.outdated = true
	all := q.Topics == nil || q.Version == 0 && len(q.Topics) == 0
	asked := make([][]kmsg.MetadataRequestTopic, len(t.routers))
	var missing []kmsg.MetadataResponseTopic
	for _, topic := range q.Topics {
		name := ""
		if topic.Topic != nil {
			name = *topic.Topic
		}
		site := t.sites.siteOfTopic(name, topic.TopicID)
		if site == nowhere {
			missing = append(missing, missingTopic(topic.TopicID))
			continue
		}
		asked[site] = append(asked[site], topic)
	}
	var legs []*reply
	for i, router := range t.routers {
		if !all && len(asked[i]) == 0 && i != homeSite {
			continue
		}
		part := *q
		part.Topics = nil
		if !all { // an empty list, as null would ask for all topics
			part.Topics = append([]kmsg.MetadataRequestTopic{}, asked[i]...)
		}
		partFrame := frame
		if q.Version == 0 { // it cannot ask for no topics
			part.Version = 1
			partFrame = t.conn.ownFrame(&part)
		}
		leg := router.sendRequest(request, &part, partFrame, true)
		leg.giveUp = time.After(slowSite)
		legs = append(legs, leg)
	}
	request.brokerID = -1
	merge := func(all []kmsg.Response) kmsg.Response {
		response := t.mergeMetadata(legs, all)
		response.Version = q.Version
		response.Topics = append(response.Topics, missing...)
		return response
	}
	return t.combine(request, merge, legs...)
}

// mergeMetadata combines the responses of some clusters, which begin with the home. It adds the
// brokers of the others.
func (t *topicRouter) mergeMetadata(legs []*reply, all []kmsg.Response) *kmsg.MetadataResponse {
	merged := all[0].(*kmsg.MetadataResponse)
	present := map[int]bool{homeSite: true}
	for i, resp := range all[1:] {
		r := resp.(*kmsg.MetadataResponse)
		merged.Brokers = append(merged.Brokers, r.Brokers...)
		merged.Topics = append(merged.Topics, r.Topics...)
		present[legs[1+i].router.site.index] = true
	}
	for i := range t.sites.all {
		if !present[i] {
			merged.Brokers = append(merged.Brokers, t.latestBrokers(i)...)
		}
	}
	merged.ClusterID = t.sites.clusterID(merged.ClusterID)
	t.hideCopies(merged)
	return merged
}

// latestBrokers returns the brokers of a cluster at the latest visit, as clients see them.
func (t *topicRouter) latestBrokers(site int) []kmsg.MetadataResponseBroker {
	a := t.view.bootstrapAddress()
	brokers := t.sites.all[site].latestBrokers()
	for i := range brokers {
		b := &brokers[i]
		b.NodeID = t.sites.all[site].clientBrokerID(b.NodeID)
		b.Host = a.host
		b.Port = a.port
	}
	return brokers
}

func missingTopic(id [16]byte) kmsg.MetadataResponseTopic {
	topic := kmsg.NewMetadataResponseTopic()
	topic.TopicID = id
	topic.ErrorCode = int16(protocol.UnknownTopicID)
	return topic
}

// hideCopies replaces topics in a Metadata response that have the id of a topic in another cluster.
// Clients could not tell them apart.
func (t *topicRouter) hideCopies(r *kmsg.MetadataResponse) {
	for i := range r.Topics {
		topic := &r.Topics[i]
		if topic.TopicID == [16]byte{} || topic.Topic == nil || topic.ErrorCode != 0 {
			continue
		}
		name := *topic.Topic
		site, _ := t.sites.names.locate(name)
		owner := t.sites.siteOfTopic("", topic.TopicID)
		if owner == site || owner == nowhere {
			continue
		}
		there := t.sites.all[owner].cluster.metadata.topicName(topic.TopicID)
		other, _ := t.sites.names.clientName(owner, there)
		t.conn.cluster.warnLimited("copy "+name,
			"a topic is hidden from clients: it has the same id as a topic in another cluster, as after one "+
				"of them was restored from a copy",
			"topic", name, "other", other)
		hidden := kmsg.NewMetadataResponseTopic()
		hidden.Topic = &name
		hidden.ErrorCode = int16(protocol.InvalidTopicException)
		*topic = hidden
	}
}

// latestMetadata answers Metadata while the cluster is unavailable. Its topics have no leaders, as
// when Kafka's brokers are down: clients keep the topics and ask again.
func (s *site) latestMetadata(q *kmsg.MetadataRequest) kmsg.Response {
	r := q.ResponseKind().(*kmsg.MetadataResponse)
	r.ControllerID = -1
	r.Brokers = s.latestBrokers()
	r.ClusterID = s.latestID()
	if q.Topics == nil {
		for _, name := range s.cluster.metadata.topicNames() {
			r.Topics = append(r.Topics, s.cluster.metadata.leaderlessTopic(name))
		}
		return r
	}
	for _, topic := range q.Topics {
		name := s.cluster.metadata.topicName(topic.TopicID)
		if topic.Topic != nil {
			name = *topic.Topic
		}
		r.Topics = append(r.Topics, s.cluster.metadata.leaderlessTopic(name))
	}
	return r
}

// topicNames returns the names of all known topics.
func (m *metadataCache) topicNames() []string {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return slices.Sorted(maps.Keys(m.topics))
}

// leaderlessTopic returns what is known of a topic, without leaders.
func (m *metadataCache) leaderlessTopic(name string) kmsg.MetadataResponseTopic {
	m.mu.RLock()
	defer m.mu.RUnlock()
	topic := kmsg.NewMetadataResponseTopic()
	topic.Topic = &name
	known := m.topics[name]
	if known == nil {
		topic.ErrorCode = int16(protocol.LeaderNotAvailable)
		return topic
	}
	topic.TopicID = known.id
	for _, partition := range slices.Sorted(maps.Keys(known.leaders)) {
		p := kmsg.NewMetadataResponseTopicPartition()
		p.Partition = partition
		p.Leader = -1
		p.LeaderEpoch = known.leaders[partition].epoch
		p.ErrorCode = int16(protocol.LeaderNotAvailable)
		topic.Partitions = append(topic.Partitions, p)
	}
	return topic
}
