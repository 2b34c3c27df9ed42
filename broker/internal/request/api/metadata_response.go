package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/protocol"
	"weir/security/acl"
)

// metadataError answers every topic with the same code. From version 13 on, the response as a whole
// has it too.
func metadataError(q *kmsg.MetadataRequest, code protocol.Code) Response {
	resp := q.ResponseKind().(*kmsg.MetadataResponse)
	resp.ControllerID = -1
	resp.ErrorCode = int16(code)
	for i := range q.Topics {
		t := kmsg.NewMetadataResponseTopic()
		name := ""
		if q.Topics[i].Topic != nil {
			name = *q.Topics[i].Topic
		}
		t.ErrorCode = int16(code)
		t.Topic = &name
		t.TopicID = q.Topics[i].TopicID
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}

// metadataAnswer is a Metadata response that describes its topics while it is encoded. All
// descriptions together would take twice as much memory as the encoded response, which can have
// every topic of the cluster.
type metadataAnswer struct {
	*kmsg.MetadataResponse // without topics
	work                   *metadataWork
}

// AppendTo implements kmsg.Response.
func (a *metadataAnswer) AppendTo(dst []byte) []byte {
	empty := kmsg.MetadataResponse{Version: a.Version}
	single := empty
	single.Topics = make([]kmsg.MetadataResponseTopic, 1)
	return appendOneByOne(dst, a.MetadataResponse, &empty, &single, a.work.count(), func(add func()) {
		a.work.topics(func(t kmsg.MetadataResponseTopic) {
			single.Topics[0] = t
			add()
		})
	})
}

func (a *metadataAnswer) decoded() kmsg.Response {
	all := *a.MetadataResponse
	a.work.topics(func(t kmsg.MetadataResponseTopic) {
		if len(all.Topics) < maxOutcome {
			t.Partitions = slices.Clone(t.Partitions)
		} else {
			t.Partitions = nil // no trace looks at them, and they could take much memory
		}
		all.Topics = append(all.Topics, t)
	})
	return &all
}

// response builds the response from the image.
func (w *metadataWork) response() Response {
	resp := w.resp
	alive := w.s.listedNodes(w.img, w.who.ListenerName, false)
	resp.Brokers = make([]kmsg.MetadataResponseBroker, 0, len(alive))
	for _, n := range alive {
		b := kmsg.NewMetadataResponseBroker()
		b.NodeID = n.ID
		b.Host = n.host
		b.Port = n.port
		b.Rack = text(n.Rack)
		resp.Brokers = append(resp.Brokers, b)
	}
	resp.ClusterID = text(w.s.ClusterID)
	resp.ControllerID = w.s.controllerID(alive)
	return &metadataAnswer{resp, w}
}

// count returns the number of topics in the response.
func (w *metadataWork) count() int {
	return len(w.unknownIDs) + len(w.all) + len(w.names) + len(w.denied)
}

// topics calls add for each topic of the response. Existing topics come before unknown ones. The
// partitions are valid until add returns.
func (w *metadataWork) topics(add func(t kmsg.MetadataResponseTopic)) {
	if w.s.Starting != nil {
		add = withoutLeaders(w.s.NodeID, add)
	}
	for _, id := range w.unknownIDs {
		t := kmsg.NewMetadataResponseTopic()
		t.ErrorCode = int16(protocol.UnknownTopicID)
		t.TopicID = id
		add(t)
	}
	for _, t := range w.all {
		add(w.topic(t))
	}
	var missing []string
	for _, name := range w.names {
		if t := w.img.Topic(name); t != nil {
			add(w.topic(t))
		} else {
			missing = append(missing, name)
		}
	}
	for _, name := range missing {
		add(w.missing(name))
	}
	for _, t := range w.denied {
		add(t)
	}
}

// missing returns the entry of a topic that does not exist, or not yet.
func (w *metadataWork) missing(name string) kmsg.MetadataResponseTopic {
	t := kmsg.NewMetadataResponseTopic()
	t.Topic = &name
	t.IsInternal = isInternal(name)
	t.ErrorCode = int16(protocol.UnknownTopicOrPartition)
	if topicNameProblem(name) != "" {
		t.ErrorCode = int16(protocol.InvalidTopicException)
	}
	if w.topicOps {
		t.AuthorizedOperations = w.s.authorizedOperations(w.who, acl.Topic, name)
	}
	return t
}

// topic describes a topic. Its partitions are valid until the next call. They share the replica
// lists of the image, so do not modify them.
func (w *metadataWork) topic(t *controller.Topic) kmsg.MetadataResponseTopic {
	rt := kmsg.NewMetadataResponseTopic()
	rt.Topic = &t.Name
	rt.TopicID = t.ID
	rt.IsInternal = isInternal(t.Name)
	if w.topicOps {
		rt.AuthorizedOperations = w.s.authorizedOperations(w.who, acl.Topic, t.Name)
	}
	listener := w.who.ListenerName
	w.partitions = slices.Grow(w.partitions[:0], len(t.Partitions))[:len(t.Partitions)]
	rt.Partitions = w.partitions
	for i, p := range t.Partitions {
		rp := &rt.Partitions[i]
		*rp = kmsg.NewMetadataResponseTopicPartition()
		rp.Partition = int32(i)
		rp.LeaderEpoch = p.LeaderEpoch
		rp.Leader = -1
		rp.Replicas = p.Replicas
		rp.ISR = p.ISR
		rp.OfflineReplicas = offlineReplicas(w.img, listener, p)
		leader := w.img.Broker(p.Leader)
		if leader == nil {
			rp.ErrorCode = int16(protocol.LeaderNotAvailable)
		} else if _, ok := leader.Endpoint(listener); ok {
			rp.Leader = p.Leader
		} else if w.resp.Version >= 6 {
			rp.ErrorCode = int16(protocol.ListenerNotFound)
		} else {
			rp.ErrorCode = int16(protocol.LeaderNotAvailable)
		}
		if w.resp.Version == 0 {
			w.onlyAlive(rp)
		}
	}
	return rt
}

// onlyAlive converts a partition for version 0, which omits unavailable brokers and reports them as
// an error of the partition.
func (w *metadataWork) onlyAlive(rp *kmsg.MetadataResponseTopicPartition) {
	alive := func(ids []int32) []int32 {
		unreachable := func(id int32) bool {
			b := w.img.Broker(id)
			if b == nil || b.Fenced {
				return true
			}
			_, ok := b.Endpoint(w.who.ListenerName)
			return !ok
		}
		if !slices.ContainsFunc(ids, unreachable) {
			return ids
		}
		return slices.DeleteFunc(slices.Clone(ids), unreachable)
	}
	replicas := len(rp.Replicas)
	isr := len(rp.ISR)
	rp.Replicas = alive(rp.Replicas)
	rp.ISR = alive(rp.ISR)
	if rp.ErrorCode == 0 && (len(rp.Replicas) < replicas || len(rp.ISR) < isr) {
		rp.ErrorCode = int16(protocol.ReplicaNotAvailable)
	}
}
