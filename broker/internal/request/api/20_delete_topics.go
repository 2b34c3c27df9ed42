package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/protocol"
	"weir/security/acl"
)

// DeleteTopics (20), v1-6. Answered by the controller; every broker forwards.
//
// Versions: 3 TOPIC_DELETION_DISABLED · 4 flexible · 5 error messages · 6 by topic id (KIP-516).
// Needs: DELETE on Cluster or Topic; DESCRIBE on Topic to learn whether one exists.
// Differs from Kafka: Topics are in the order of the request. Kafka shuffles them.

func deleteTopics(s *Server, c *Call, q *kmsg.DeleteTopicsRequest) (Response, error) {
	q, err := copyRequest(q)
	if err != nil {
		return nil, err
	}
	resp := q.ResponseKind().(*kmsg.DeleteTopicsResponse)
	if q.Version < 6 {
		q.Topics = make([]kmsg.DeleteTopicsRequestTopic, len(q.TopicNames))
		for i := range q.Topics {
			q.Topics[i].Topic = &q.TopicNames[i]
		}
	}
	if !s.Config.Bool("delete.topic.enable") {
		code := protocol.TopicDeletionDisabled
		if q.Version < 3 {
			code = protocol.InvalidRequest
		}
		resp.Topics = notDeleted(q.Topics, code)
		return resp, nil
	}
	s.catchUp(c, func(img *controller.Image) bool {
		return !slices.ContainsFunc(q.Topics, func(topic kmsg.DeleteTopicsRequestTopic) bool {
			return topic.TopicID != [16]byte{} && img.TopicByID(topic.TopicID) == nil
		})
	})
	d := &deletion{s: s, who: c.Session, img: s.Image(), inCluster: s.allows(c.Session, acl.Delete, acl.Cluster, acl.ClusterName)}
	d.answers = make([]*kmsg.DeleteTopicsResponseTopic, 0, len(q.Topics))
	d.req.Topics = make([]kmsg.DeleteTopicsRequestTopic, 0, len(q.Topics))
	for i := range q.Topics {
		d.checkTopic(&q.Topics[i])
	}
	d.dropRefused()
	if len(d.req.Topics) == 0 {
		resp.Topics = d.results()
		return resp, nil
	}
	timeout := s.timeoutOf(c, q.TimeoutMillis)
	who := c.quotaClient(q.Version >= 5)
	d.req.Version = 6
	d.req.TimeoutMillis = q.TimeoutMillis
	return respondLater(s.Log, func() Response {
		throttleMs, code := d.submit(timeout, who)
		if code != protocol.None {
			resp.Topics = notDeleted(q.Topics, code)
			return resp
		}
		resp.ThrottleMillis = throttleMs
		resp.Topics = d.results()
		return resp
	}), nil
}

// notDeleted answers every topic of a request with the same code.
func notDeleted(
	topics []kmsg.DeleteTopicsRequestTopic, code protocol.Code,
) []kmsg.DeleteTopicsResponseTopic {
	out := make([]kmsg.DeleteTopicsResponseTopic, len(topics))
	for i := range topics {
		out[i].Default()
		out[i].Topic = topics[i].Topic
		out[i].TopicID = topics[i].TopicID
		out[i].ErrorCode = int16(code)
	}
	return out
}
