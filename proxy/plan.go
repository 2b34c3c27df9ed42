package proxy

import (
	"reflect"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
	"weir/proxy/internal/apis"
)

// routePlan describes how the router handles a request.
type routePlan struct {
	parts          []part
	requestChanged bool                // the request differs from what the client sent
	response       kmsg.Response       // set if the proxy answers the request itself
	learn          func(kmsg.Response) // called with the response before it is rewritten
	mustDecode     bool                // the response must be decoded
	session        *fetchSession       // the fetch session that the response may create
}

// part is a request for one broker.
type part struct {
	brokerID int32 // -1 means any broker
	// Its byte slices are valid only until the client's request is released.
	request      kmsg.Request
	noResponse   bool
	streamLarge  bool // a large response is forwarded without being held in memory
	readTogether bool // see reply.readTogether
	// It is a Produce to the broker that the client named. If that broker is lost, the client
	// connection is closed.
	namedByClient bool
	partitions    []topicPartition // the partitions of a Produce that has a response
}

// anyBroker reports whether another broker can answer the request if the first one fails. That is
// the case for requests that any broker answers itself or forwards to the controller.
func (p *part) anyBroker() bool {
	switch q := p.request.(type) {
	case nil:
		return false
	case *kmsg.ApiVersionsRequest:
		return true
	case *kmsg.InitProducerIDRequest:
		return q.TransactionalID == nil
	// The settings of a broker must be read from that broker.
	case *kmsg.DescribeConfigsRequest:
		return p.brokerID < 0
	}
	api, _ := protocol.Lookup(p.request.Key())
	return api.Answers == protocol.AnyBroker || api.Answers == protocol.Controller
}

// planFor sends a whole request to one broker.
func planFor(broker int32, req kmsg.Request) routePlan {
	return routePlan{parts: []part{{brokerID: broker, request: req}}}
}

// planParts sends a part of a request to each broker, ordered by broker id.
func planParts(parts map[int32]kmsg.Request) routePlan {
	var p routePlan
	for id, req := range parts {
		p.parts = append(p.parts, part{brokerID: id, request: req})
	}
	slices.SortFunc(p.parts, func(a, b part) int { return int(a.brokerID) - int(b.brokerID) })
	return p
}

// planRequest decides which brokers get a request.
func (r *router) planRequest(req kmsg.Request) (routePlan, error) {
	r.conn.recognizeKafkaJS(req)
	switch q := req.(type) {
	case *kmsg.ApiVersionsRequest:
		return r.planApiVersions(q), nil
	case *kmsg.MetadataRequest:
		// Ask the broker that the client named. Otherwise a client might get all its metadata
		// from a broker that lags behind.
		p := planFor(r.offeredClientBroker(), req)
		p.mustDecode = true
		p.learn = func(resp kmsg.Response) { r.metadata().learnMetadata(resp.(*kmsg.MetadataResponse)) }
		return p, nil
	case *kmsg.FindCoordinatorRequest:
		p := planFor(r.offeredClientBroker(), req)
		p.mustDecode = true
		p.learn = func(resp kmsg.Response) {
			found := resp.(*kmsg.FindCoordinatorResponse)
			r.metadata().learnCoordinators(q.CoordinatorType, q.CoordinatorKey, found)
		}
		return p, nil
	case *kmsg.SASLHandshakeRequest, *kmsg.SASLAuthenticateRequest:
		// The client would have to authenticate to every broker.
		return routePlan{response: filter.Refusal(req, protocol.UnsupportedSaslMechanism,
			"SASL cannot pass through a proxy that serves all brokers at one address.")}, nil
	case *kmsg.ProduceRequest:
		// That broker accepts the records or names the leader, as without a proxy.
		if id := r.offeredClientBroker(); id >= 0 {
			return routePlan{parts: []part{{brokerID: id, request: req, namedByClient: true}}}, nil
		}
	case *kmsg.FetchRequest:
		return r.planFetch(q)
	case *kmsg.ShareFetchRequest:
		return r.planShareSession(req, q.GroupID, q.MemberID, q.ShareSessionEpoch)
	case *kmsg.ShareAcknowledgeRequest:
		return r.planShareSession(req, q.GroupID, q.MemberID, q.ShareSessionEpoch)
	case *kmsg.TxnOffsetCommitRequest:
		return r.planForCoordinator(req, groupKey, q.Group)
	case *kmsg.InitProducerIDRequest:
		if q.TransactionalID == nil {
			return planFor(-1, req), nil
		}
	case *kmsg.DescribeConfigsRequest, *kmsg.AlterConfigsRequest, *kmsg.IncrementalAlterConfigsRequest:
		return r.planConfigs(req)
	}
	return r.planByAPI(req)
}

// planByAPI sends a request to the brokers that answer its API key.
func (r *router) planByAPI(req kmsg.Request) (routePlan, error) {
	api, _ := protocol.Lookup(req.Key())
	hasAddresses := apis.Lookup(req.Key()).Addresses != apis.Nowhere
	switch api.Answers {
	case protocol.PartitionLeader:
		return r.planByLeader(req)
	case protocol.GroupCoordinator:
		return r.planByCoordinator(req, groupKey)
	case protocol.TxnCoordinator:
		return r.planByCoordinator(req, transactionKey)
	case protocol.ThisBroker:
		return r.planForClientBroker(req)
	case protocol.Controller:
		id, err := r.findController()
		p := planFor(id, req)
		p.mustDecode = hasAddresses
		return p, err
	}
	p := planFor(r.offeredClientBroker(), req)
	p.mustDecode = hasAddresses
	return p, nil
}

// planApiVersions sends ApiVersions to the broker that the client named (KIP-1242), so that the
// client notices if the broker hangs.
func (r *router) planApiVersions(q *kmsg.ApiVersionsRequest) routePlan {
	// A client that falls back to an older version means the same broker.
	if q.Version >= 5 {
		r.clientBroker = q.NodeID
	}
	r.conn.seesOneBroker.Store(needsOneBroker(q, r.conn.clientID))
	r.conn.isNotKafkaJS = q.Version != kafkaJSApiVersions
	removeExpectedBroker(q)
	p := planFor(r.offeredClientBroker(), q)
	p.mustDecode = true
	p.requestChanged = true
	return p
}

// offeredClientBroker returns the broker that the client named, or -1 if it named none.
func (r *router) offeredClientBroker() int32 {
	if r.clientBroker >= 0 && r.cluster.offeredBroker(r.clientBroker) != nil {
		return r.clientBroker
	}
	return -1
}

// planForClientBroker sends a request to the broker that the client named, or else to all current
// brokers. It asks for the current brokers first, as those known from earlier responses may have
// left the cluster.
func (r *router) planForClientBroker(req kmsg.Request) (routePlan, error) {
	if id := r.offeredClientBroker(); id >= 0 {
		return planFor(id, req), nil
	}
	all, err := r.requestMetadata(leastMetadataVersion, nil)
	if err != nil || len(all) == 0 {
		return planFor(-1, req), err
	}
	if _, ok := req.(*kmsg.AlterReplicaLogDirsRequest); ok && len(all) > 1 {
		// Each broker with such a directory would move its replica.
		return routePlan{response: filter.Refusal(req, protocol.InvalidRequest, "")}, nil
	}
	switch kmsg.Key(req.Key()) {
	case kmsg.ListGroups, kmsg.ListTransactions, kmsg.DescribeLogDirs:
		// Only the client knows which broker it means, and a guess could leave out a broker's part.
		if len(all) > 1 && !r.conn.seesOneBroker.Load() {
			r.cluster.warnedOfRepeats.Do(func() {
				r.cluster.log.Warn("with one address, a client that asks each broker gets groups, transactions and log directories "+
					"once for each broker; for exact totals, connect it to the cluster directly, or use another mode",
					"request", kmsg.NameForKey(req.Key()), "client", r.conn.clientID)
			})
		}
	}
	var p routePlan
	for _, id := range all {
		p.parts = append(p.parts, part{brokerID: id, request: req})
	}
	return p, nil
}

// planByLeader splits a request by the leaders of its partitions.
func (r *router) planByLeader(req kmsg.Request) (routePlan, error) {
	if err := r.findLeaders(req); err != nil {
		return routePlan{}, err
	}
	_, produces := req.(*kmsg.ProduceRequest)
	leader := func(p topicPartition) int32 {
		if produces {
			if id, ok := r.produceOrder.brokerOf(p); ok {
				return id
			}
		}
		id, known := r.metadata().leaderOf(p)
		switch {
		case id >= 0 && r.cluster.offeredBroker(id) != nil:
			return id
		case known && produces:
			// By the time of the request, any broker that is asked may have become the
			// leader. It would then accept these records but not earlier ones.
			return noBroker
		}
		return -1 // any broker can report that a partition has no leader
	}
	id, common := r.commonLeader(req, leader)
	if _, markers := req.(*kmsg.WriteTxnMarkersRequest); markers && !common {
		// Admin clients send a marker for a single partition.
		return planFor(r.offeredClientBroker(), req), nil
	}
	if common {
		return planFor(id, req), nil
	}
	return planParts(splitByPartition(req, leader)), nil
}

// commonLeader returns the leader of all partitions in a request if they have the same one. A
// request without partitions goes to the broker that the client named.
func (r *router) commonLeader(req kmsg.Request, leader func(topicPartition) int32) (id int32, common bool) {
	id = r.offeredClientBroker()
	common = true
	found := false
	eachPartition(req, func(p topicPartition) bool {
		l := leader(p)
		if !found {
			id = l
			found = true
		}
		common = l == id
		return common
	})
	return id, common
}

// planByCoordinator splits a request by the coordinators of the groups or transactions that it
// lists. A request for a single group or transaction goes to its coordinator.
func (r *router) planByCoordinator(req kmsg.Request, keyType int8) (routePlan, error) {
	row := apis.Lookup(req.Key())
	list := row.GroupList
	if list == "" || req.GetVersion() < row.GroupListSince {
		if f := coordinatorField(reflect.ValueOf(req).Elem()); f.IsValid() {
			return r.planForCoordinator(req, keyType, coordinatorKey(f))
		}
		return planFor(-1, req), nil
	}
	var failed error
	parts := splitByElement(req, list, func(e reflect.Value) int32 {
		id, err := r.findCoordinator(keyType, coordinatorKey(e))
		if err != nil {
			failed = err
		}
		return id
	})
	if failed != nil {
		return routePlan{}, failed
	}
	if len(parts) >= 2 {
		return planParts(parts), nil
	}
	for id := range parts {
		return planFor(id, req), nil
	}
	return planFor(-1, req), nil
}

// planForCoordinator sends a request to the coordinator of a group or transactional id.
func (r *router) planForCoordinator(req kmsg.Request, keyType int8, key string) (routePlan, error) {
	id, err := r.findCoordinator(keyType, key)
	return planFor(id, req), err
}

// coordinatorField returns the field of a message that holds a group or transactional id, or the
// zero Value.
func coordinatorField(v reflect.Value) reflect.Value {
	for _, name := range []string{"TransactionalID", "Group", "GroupID"} {
		if f := v.FieldByName(name); f.IsValid() {
			return f
		}
	}
	return reflect.Value{}
}

// coordinatorKey returns the group or transactional id in a value, which is a string or a struct
// with such a field.
func coordinatorKey(v reflect.Value) string {
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			return ""
		}
		return coordinatorKey(v.Elem())
	case reflect.Struct:
		f := coordinatorField(v)
		if !f.IsValid() {
			return ""
		}
		return coordinatorKey(f)
	}
	return v.String()
}

// planConfigs sends the settings of each broker to that broker. Other settings are read from any
// broker and altered by the controller.
func (r *router) planConfigs(req kmsg.Request) (routePlan, error) {
	others := int32(-1)
	if req.Key() != int16(kmsg.DescribeConfigs) {
		var err error
		others, err = r.findController()
		if err != nil {
			return routePlan{}, err
		}
	}
	parts := splitByElement(req, "Resources", func(e reflect.Value) int32 {
		switch kmsg.ConfigResourceType(e.FieldByName("ResourceType").Int()) {
		case kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeBrokerLogger:
			id, err := strconv.ParseInt(e.FieldByName("ResourceName").String(), 10, 32)
			if err == nil && r.cluster.offeredBroker(int32(id)) != nil {
				return int32(id)
			}
		}
		return others
	})
	p := planParts(parts)
	if len(parts) == 0 {
		p = planFor(others, req)
	}
	p.mustDecode = req.Key() == int16(kmsg.DescribeConfigs)
	return p, nil
}
