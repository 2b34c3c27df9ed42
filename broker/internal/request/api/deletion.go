package api

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/protocol"
	"weir/security/acl"
)

// deletion is the state of one request: the result of each topic, and the request to the controller
// for those that may be deleted.
type deletion struct {
	s         *Server
	who       *Session
	img       *controller.Image
	inCluster bool
	answers   []*kmsg.DeleteTopicsResponseTopic
	names     map[string]*kmsg.DeleteTopicsResponseTopic
	ids       map[[16]byte]*kmsg.DeleteTopicsResponseTopic
	req       kmsg.DeleteTopicsRequest
}

// results returns the results in the order of the request.
func (d *deletion) results() []kmsg.DeleteTopicsResponseTopic {
	out := make([]kmsg.DeleteTopicsResponseTopic, len(d.answers))
	for i, a := range d.answers {
		out[i] = *a
	}
	return out
}

func (d *deletion) addResult(name *string, id [16]byte) *kmsg.DeleteTopicsResponseTopic {
	a := kmsg.NewDeleteTopicsResponseTopic()
	a.Topic = name
	a.TopicID = id
	d.answers = append(d.answers, &a)
	return &a
}

func refuseDeletion(a *kmsg.DeleteTopicsResponseTopic, code protocol.Code, message string) {
	a.ErrorCode = int16(code)
	a.ErrorMessage = &message
}

// checkTopic checks one topic of the request.
func (d *deletion) checkTopic(t *kmsg.DeleteTopicsRequestTopic) {
	named := t.TopicID != [16]byte{}
	switch {
	case t.Topic == nil && !named:
		refuseDeletion(d.addResult(nil, t.TopicID), protocol.InvalidRequest,
			"Neither topic name nor id were specified.")
	case t.Topic != nil && named:
		refuseDeletion(d.addResult(t.Topic, t.TopicID), protocol.InvalidRequest,
			"You may not specify both topic name and topic id.")
	case t.Topic != nil:
		if a := d.names[*t.Topic]; a != nil {
			a.TopicID = [16]byte{}
			refuseDeletion(a, protocol.InvalidRequest, "Duplicate topic name.")
			return
		}
		d.checkByName(t)
	default:
		if a := d.ids[t.TopicID]; a != nil && a.Topic == nil {
			refuseDeletion(a, protocol.InvalidRequest, "Duplicate topic id.")
			return
		}
		d.checkByID(t)
	}
}

func (d *deletion) checkByName(t *kmsg.DeleteTopicsRequestTopic) {
	a := d.addResult(t.Topic, [16]byte{})
	if d.names == nil {
		d.names = make(map[string]*kmsg.DeleteTopicsResponseTopic, cap(d.answers))
	}
	d.names[*t.Topic] = a
	switch {
	case d.inCluster:
	case !d.s.mayTopic(d.who, acl.Describe, *t.Topic):
		refuseDeletion(a, protocol.TopicAuthorizationFailed, protocol.TopicAuthorizationFailed.Message())
		return
	case !d.s.mayTopic(d.who, acl.Delete, *t.Topic):
		code := protocol.TopicAuthorizationFailed
		if d.img.Topic(*t.Topic) == nil { // a client that may describe the topic may know that
			code = protocol.UnknownTopicOrPartition
		}
		refuseDeletion(a, code, code.Message())
		return
	}
	d.req.Topics = append(d.req.Topics, *t)
}

func (d *deletion) checkByID(t *kmsg.DeleteTopicsRequestTopic) {
	a := d.addResult(nil, t.TopicID)
	if d.ids == nil {
		d.ids = make(map[[16]byte]*kmsg.DeleteTopicsResponseTopic)
	}
	d.ids[t.TopicID] = a
	topic := d.img.TopicByID(t.TopicID)
	switch {
	case topic == nil && !d.inCluster:
		refuseDeletion(a, protocol.UnknownTopicID, protocol.UnknownTopicID.Message())
	case topic != nil && !d.inCluster && !d.s.mayTopic(d.who, acl.Delete, topic.Name):
		if d.s.allows(d.who, acl.Describe, acl.Topic, topic.Name) {
			a.Topic = &topic.Name
		}
		refuseDeletion(a, protocol.TopicAuthorizationFailed, protocol.TopicAuthorizationFailed.Message())
	default: // the controller may know a topic that this broker does not know yet
		d.req.Topics = append(d.req.Topics, *t)
	}
}

// dropRefused removes the topics from the request to the controller that were refused after add had
// accepted them. It also refuses topics that the client has identified both by name and by id. They
// get a single result.
func (d *deletion) dropRefused() {
	same := map[*kmsg.DeleteTopicsResponseTopic]bool{}
	for name, a := range d.names {
		topic := d.img.Topic(name)
		if topic == nil || a.ErrorCode != 0 {
			continue
		}
		other := d.ids[topic.ID]
		if other == nil {
			continue
		}
		same[other] = other.ErrorCode == 0
		a.TopicID = topic.ID
		d.ids[topic.ID] = a
		refuseDeletion(a, protocol.InvalidRequest, "The provided topic name maps to an ID that "+
			"was already supplied.")
	}
	d.answers = slices.DeleteFunc(d.answers, func(a *kmsg.DeleteTopicsResponseTopic) bool {
		return same[a]
	})
	d.req.Topics = slices.DeleteFunc(d.req.Topics, func(t kmsg.DeleteTopicsRequestTopic) bool {
		return d.resultOf(&t).ErrorCode != 0
	})
}

// resultOf returns the result of a topic in the request to the controller.
func (d *deletion) resultOf(t *kmsg.DeleteTopicsRequestTopic) *kmsg.DeleteTopicsResponseTopic {
	if t.Topic != nil {
		return d.names[*t.Topic]
	}
	return d.ids[t.TopicID]
}

// submit sends the request to the controller for a client and stores its results. Failed topics
// that were named have no id.
func (d *deletion) submit(
	timeout time.Duration, who *controller.Client,
) (throttleMs int32, code protocol.Code) {
	got, err := submit[*kmsg.DeleteTopicsResponse](d.s.Controller, timeout, addClient(who, &d.req))
	if err != nil {
		return 0, d.s.submitErrorCode(err)
	}
	names := make(map[string]*kmsg.DeleteTopicsResponseTopic, len(d.names))
	ids := make(map[[16]byte]*kmsg.DeleteTopicsResponseTopic, len(d.ids))
	for i := range got.Topics {
		r := &got.Topics[i]
		if r.Topic != nil {
			names[*r.Topic] = r
		}
		if r.TopicID != [16]byte{} {
			ids[r.TopicID] = r
		}
	}
	for i := range d.req.Topics {
		t := &d.req.Topics[i]
		topic := d.resultOf(t)
		r := ids[t.TopicID]
		if t.Topic != nil {
			r = names[*t.Topic]
		}
		if r == nil {
			refuseDeletion(topic, protocol.UnknownServerError, "")
			continue
		}
		*topic = *r
	}
	return got.ThrottleMillis, protocol.None
}
