package proxy

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// The router learns which broker is responsible for what from the responses that it forwards
// (metadata_cache.go). It asks a broker for what it does not know yet, or what an error has put in doubt.

const (
	// The first Metadata version in which a request can forbid that it creates topics.
	leastMetadataVersion = 4
	// The first Metadata version that accepts topic ids.
	topicIDMetadataVersion = 12
)

// Kafka's types of coordinator keys.
const (
	groupKey       int8 = 0
	transactionKey int8 = 1
)

func (r *router) metadata() *metadataCache { return r.cluster.metadata }

// learnFromErrors notices that a broker is no longer responsible for a request. The client's own lookup does
// not correct the cache, if it goes through another proxy. A large response is not examined: when the records
// of the other partitions end, a small one repeats the error.
func (r *router) learnFromErrors(call *brokerCall) {
	if call.brokerID < 0 || call.namedByClient || call.frame == nil || len(call.frame) > freeBytes {
		return
	}
	switch api, _ := protocol.Lookup(call.key); api.Answers {
	case protocol.PartitionLeader, protocol.GroupCoordinator, protocol.TxnCoordinator, protocol.Controller:
		// The usual response has none of these codes at any position, and is forwarded without being decoded.
		if !slices.ContainsFunc(misdirected, func(code protocol.Code) bool { return bytes.Contains(call.frame, []byte{0, byte(code)}) }) {
			return
		}
		resp, _, err := decodeResponse(call.key, call.version, call.frame, call)
		if err == nil && hasCode(reflect.ValueOf(resp).Elem(), misdirected) {
			r.metadata().doubt(call.brokerID)
		}
	}
}

// misdirected are the errors of a broker that is not responsible for a request.
var misdirected = []protocol.Code{protocol.NotLeaderOrFollower, protocol.NotCoordinator, protocol.NotController}

// hasCode reports whether a response has one of the error codes, at any depth.
func hasCode(v reflect.Value, codes []protocol.Code) bool {
	switch v.Kind() {
	case reflect.Slice:
		for i := 0; i < v.Len() && v.Type().Elem().Kind() == reflect.Struct; i++ {
			if hasCode(v.Index(i), codes) {
				return true
			}
		}
	case reflect.Struct:
		if f := v.FieldByName("ErrorCode"); f.Kind() == reflect.Int16 && slices.Contains(codes, protocol.Code(f.Int())) {
			return true
		}
		for i := range v.NumField() {
			if f := v.Field(i); f.Kind() == reflect.Slice && hasCode(f, codes) {
				return true
			}
		}
	}
	return false
}

// findLeaders asks for the leaders of the request's partitions that are not known yet.
func (r *router) findLeaders(req kmsg.Request) error {
	var names map[string]bool
	var ids map[[16]byte]bool
	eachPartition(req, func(p topicPartition) bool {
		if r.metadata().isCurrent(p) {
			return true
		}
		if names == nil {
			names = map[string]bool{}
			ids = map[[16]byte]bool{}
		}
		if p.topic != "" {
			names[p.topic] = true
		} else {
			ids[p.id] = true
		}
		return true
	})
	var byName, byID []kmsg.MetadataRequestTopic
	for name := range names {
		byName = append(byName, kmsg.MetadataRequestTopic{Topic: &name})
	}
	for id := range ids {
		byID = append(byID, kmsg.MetadataRequestTopic{TopicID: id})
	}
	if len(byName) > 0 {
		if _, err := r.requestMetadata(r.metadata().versionForNames(), byName); err != nil {
			return err
		}
	}
	if len(byID) > 0 {
		if _, err := r.requestMetadata(topicIDMetadataVersion, byID); err != nil {
			return err
		}
	}
	return nil
}

// requestMetadata asks a broker about topics, remembers the response, and returns the ids of the
// current brokers.
func (r *router) requestMetadata(version int16, topics []kmsg.MetadataRequestTopic) ([]int32, error) {
	q := kmsg.NewPtrMetadataRequest()
	q.Version = version
	q.Topics = topics
	if topics == nil {
		q.Topics = []kmsg.MetadataRequestTopic{} // null would ask for all topics
	}
	resp, err := r.askBroker(q)
	if err != nil {
		return nil, err
	}
	m := resp.(*kmsg.MetadataResponse)
	r.metadata().learnMetadata(m)
	var ids []int32
	for _, b := range m.Brokers {
		if err := r.learnBroker(b.NodeID, address{b.Host, b.Port}); err != nil {
			r.cluster.warnLimited(fmt.Sprint("offer ",
				b.NodeID), "upstream broker cannot be used",
				"broker", b.NodeID, "error", err.Error())
			continue
		}
		ids = append(ids, b.NodeID)
	}
	return ids, nil
}

// learnBroker records the address of a broker from a response to the router.
func (r *router) learnBroker(id int32, upstream address) error {
	_, err := r.cluster.learnBroker(r.view.generation, id, upstream)
	return err
}

// findController returns the id of the controller, or -1 if it is unknown.
func (r *router) findController() (int32, error) {
	if id := r.metadata().controllerID(); r.isOffered(id) && r.metadata().isControllerCurrent() {
		return id, nil
	}
	if _, err := r.requestMetadata(leastMetadataVersion, nil); err != nil {
		return -1, err
	}
	if id := r.metadata().controllerID(); r.isOffered(id) {
		return id, nil
	}
	return -1, nil
}

// isOffered reports whether clients can reach a broker. It returns false for -1.
func (r *router) isOffered(id int32) bool {
	return id >= 0 && r.cluster.offeredBroker(id) != nil
}

// findCoordinator returns the coordinator of a group or transactional id. It returns -1 if there is
// none; any broker can report that to the client.
func (r *router) findCoordinator(keyType int8, key string) (int32, error) {
	if id, known := r.metadata().coordinatorOf(keyType, key); known && r.isOffered(id) {
		return id, nil
	}
	q := kmsg.NewPtrFindCoordinatorRequest()
	q.Version = 1
	q.CoordinatorType = keyType
	q.CoordinatorKey = key
	resp, err := r.askBroker(q)
	if err != nil {
		return -1, err
	}
	found := resp.(*kmsg.FindCoordinatorResponse)
	r.metadata().learnCoordinators(keyType, key, found)
	if found.ErrorCode != 0 {
		return -1, nil
	}
	if r.learnBroker(found.NodeID, address{found.Host, found.Port}) != nil {
		return -1, nil
	}
	return found.NodeID, nil
}
