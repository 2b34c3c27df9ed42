package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/protocol"
	"weir/security/acl"
)

// Metadata (3), v0-13. Answered by any broker.
//
// Versions: 1 null for all topics, racks, controller · 2 cluster id · 4 auto-creation can be
// declined · 5 offline replicas · 6 a listener that the leader lacks · 7 leader epochs · 8
// authorized operations · 9 flexible · 10 topic ids · 12 topics by id (KIP-516) · 13 an error for
// the whole request (KIP-1102).
// Needs: DESCRIBE on Topic; CREATE on Cluster or Topic to create one; DESCRIBE on Cluster for the
// operations on it.
// Differs from Kafka:
//   - If the request creates a topic, the response already describes it. Kafka returns
//     UNKNOWN_TOPIC_OR_PARTITION, and the client has to repeat the request.
//   - Once the broker was reset, a client that has already closed its connection creates no topic.
//   - In a cluster, the response waits up to 50 ms for a topic that this broker does not know yet,
//     because it may have just been created.
//   - Topics are in the order of the request, or sorted by name if the request is for all topics.
//   - If the topics do not fit into one response, the connection is closed. 50,000 topics with 10
//     partitions each fit.

func metadata(s *Server, c *Call, q *kmsg.MetadataRequest) (Response, error) {
	if code := metadataProblem(q); code != protocol.None {
		return metadataError(q, code), nil
	}
	hooks := s.beginHooks(c)
	w := newMetadataWork(s, c, q)
	defer func() { w.logDenials() }() // only those of the last attempt
	lacksTopics := len(w.create) == 0 && w.lacksTopics(w.img)
	if lacksTopics && s.catchUp(c, func(img *controller.Image) bool {
		return !w.lacksTopics(img)
	}) {
		w = newMetadataWork(s, c, q)
	}
	if lacksTopics {
		hooks.onTopicsMissing(w)
	}
	hooks.onTopicLookup(w, q)
	if err := c.reserveAnswer(w.estimateSize()); err != nil {
		return nil, err
	}
	if len(w.create) == 0 {
		hooks.onMetadata(w, c.Header.ClientID)
		return w.response(), nil
	}
	q, err := copyRequest(q) // the work continues after the handler has returned
	if err != nil {
		return nil, err
	}
	w = newMetadataWork(s, c, q)
	who, clientID := c.quotaClient(true), slices.Clone(c.Header.ClientID)
	respond := func() Response {
		hooks.onTopicsMissing(w)
		hooks.onMetadata(w, clientID)
		return w.response()
	}
	if !s.savesRetry(c.Session) {
		s.created.start(s, w.create, w.who, who, kafkasCreationTime)
		return respond(), nil
	}
	return respondLater(s.Log, func() Response {
		s.created.create(s, w.create, w.who, who)
		w.img = s.Image()
		return respond()
	}), nil
}

// metadataProblem returns the error that makes the whole request invalid, if there is one.
func metadataProblem(q *kmsg.MetadataRequest) protocol.Code {
	byID, nameless := false, false
	for i := range q.Topics {
		t := &q.Topics[i]
		if q.Version < 12 && (t.Topic == nil || t.TopicID != [16]byte{}) {
			return protocol.InvalidRequest
		}
		byID = byID || t.TopicID != [16]byte{}
		nameless = nameless || t.Topic == nil
	}
	if nameless && !byID {
		return protocol.UnknownServerError // neither name nor id: Kafka fails with this code
	}
	return protocol.None
}

// metadataWork is a request after authorization, without repetitions. Its strings belong to the
// request's body.
type metadataWork struct {
	s          *Server
	who        *Session
	img        *controller.Image
	resp       *kmsg.MetadataResponse
	topicOps   bool
	all        []*controller.Topic // for a request without names: what the client may describe
	names      []string            // requested topics that the client may describe
	create     []string            // those of them to create first
	denials    []topicDenial
	unknownIDs [][16]byte
	denied     []kmsg.MetadataResponseTopic
	partitions []kmsg.MetadataResponseTopicPartition // of the topic that is being encoded
}

func newMetadataWork(s *Server, c *Call, q *kmsg.MetadataRequest) *metadataWork {
	w := &metadataWork{
		s:        s,
		who:      c.Session,
		img:      s.Image(),
		resp:     q.ResponseKind().(*kmsg.MetadataResponse),
		topicOps: q.Version >= 8 && q.IncludeTopicAuthorizedOperations,
	}
	w.resp.AuthorizedOperations = unknownOperations
	if q.Version >= 8 && q.Version <= 10 && q.IncludeClusterAuthorizedOperations {
		w.resp.AuthorizedOperations = 0
		if s.allows(c.Session, acl.Describe, acl.Cluster, acl.ClusterName) {
			w.resp.AuthorizedOperations = s.authorizedOperations(c.Session, acl.Cluster, acl.ClusterName)
		}
	}
	if q.Topics == nil || q.Version == 0 && len(q.Topics) == 0 {
		for t := range w.img.Topics() {
			if s.allows(c.Session, acl.Describe, acl.Topic, t.Name) {
				w.all = append(w.all, t)
			}
		}
		return w
	}
	if !w.addByID(q) {
		w.addByName(q)
	}
	// Versions 0 to 3 have no field to decline the creation of topics.
	if (q.AllowAutoTopicCreation || q.Version < 4) && s.Starting == nil && s.AutoCreates() {
		w.findMissing()
	}
	return w
}

// lacksTopics reports whether an image lacks a topic that the request names.
func (w *metadataWork) lacksTopics(img *controller.Image) bool {
	return slices.ContainsFunc(w.unknownIDs, func(id [16]byte) bool {
		return img.TopicByID(id) == nil
	}) ||
		slices.ContainsFunc(w.names, func(name string) bool { return img.Topic(name) == nil })
}

// addByID resolves topic ids. It returns false if the request has none. As in Kafka, names are
// ignored if there are ids.
func (w *metadataWork) addByID(q *kmsg.MetadataRequest) bool {
	seen := make(map[[16]byte]bool, len(q.Topics))
	for i := range q.Topics {
		id := q.Topics[i].TopicID
		if id == [16]byte{} || seen[id] {
			continue
		}
		seen[id] = true
		t := w.img.TopicByID(id)
		switch {
		case t == nil:
			w.unknownIDs = append(w.unknownIDs, id)
		case w.may(acl.Describe, t.Name):
			w.names = append(w.names, t.Name)
		default: // ids are not secret, but names are
			w.deny(nil, id, false)
		}
	}
	return len(seen) > 0
}

func (w *metadataWork) addByName(q *kmsg.MetadataRequest) {
	seen := make(map[string]bool, len(q.Topics))
	for i := range q.Topics {
		name := *q.Topics[i].Topic
		if seen[name] {
			continue
		}
		seen[name] = true
		if w.may(acl.Describe, name) {
			w.names = append(w.names, name)
		} else {
			w.deny(&name, [16]byte{}, false)
		}
	}
}

// findMissing stores the topics to create in w.create. It moves topics that the client may not
// create from w.names to w.denied.
func (w *metadataWork) findMissing() {
	inCluster := w.s.allows(w.who, acl.Create, acl.Cluster, acl.ClusterName)
	kept := w.names[:0]
	for _, name := range w.names {
		if w.img.Topic(name) == nil {
			if !inCluster && !w.may(acl.Create, name) {
				w.deny(&name, [16]byte{}, isInternal(name))
				continue
			}
			if topicNameProblem(name) == "" && (isInternal(name) || !w.s.follows()) && !w.s.mayPredateReset(w.who) {
				w.create = append(w.create, name)
			}
		}
		kept = append(kept, name)
	}
	w.names = kept
}

func (w *metadataWork) deny(name *string, id [16]byte, internal bool) {
	t := kmsg.NewMetadataResponseTopic()
	t.ErrorCode = int16(protocol.TopicAuthorizationFailed)
	t.Topic = name
	t.TopicID = id
	t.IsInternal = internal
	w.denied = append(w.denied, t)
}

type topicDenial struct {
	op    acl.Operation
	topic string
}

// may is Server.mayTopic, but leaves the log to logDenials.
func (w *metadataWork) may(op acl.Operation, topic string) bool {
	allowed := w.s.allows(w.who, op, acl.Topic, topic)
	if !allowed {
		w.denials = append(w.denials, topicDenial{op, topic})
	}
	return allowed
}

func (w *metadataWork) logDenials() {
	for _, d := range w.denials {
		w.s.logDenial(w.who, d.op, acl.Topic, d.topic)
	}
}
