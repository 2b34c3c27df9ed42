package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	sharestate "weir/broker/internal/coordinator/share"
	"weir/protocol"
	"weir/security/acl"
)

// StateTopic has the fields of a topic in the requests about the state of share groups (83 to 87)
// and in their responses. kmsg has a type for each of them, which can be converted to a StateTopic.
type StateTopic[Partition any] struct {
	TopicID     [16]byte
	Partitions  []Partition
	UnknownTags kmsg.Tags
}

// IsStateTopic is the constraint for those types of kmsg.
type IsStateTopic[Partition any] interface {
	~struct {
		TopicID     [16]byte
		Partitions  []Partition
		UnknownTags kmsg.Tags
	}
}

// StateResult has the fields that a partition has in each of these responses. In the responses to
// changes (83, 85 and 86) it has no others, so a StateResult can be converted to the types of kmsg.
type StateResult struct {
	Partition    int32
	ErrorCode    int16
	ErrorMessage *string
	UnknownTags  kmsg.Tags
}

// IsStateResult is the constraint for those types of kmsg.
type IsStateResult interface {
	~struct {
		Partition    int32
		ErrorCode    int16
		ErrorMessage *string
		UnknownTags  kmsg.Tags
	}
}

// NewStateResult returns the fields for a result of the share coordinator. If the result has no
// message, the client gets the default message of the code.
func NewStateResult(partition int32, r *sharestate.Result) StateResult {
	if r.Code == protocol.None {
		return StateResult{Partition: partition}
	}
	message := r.Message
	if message == "" {
		message = r.Code.Message()
	}
	return StateResult{Partition: partition, ErrorCode: int16(r.Code), ErrorMessage: &message}
}

// stateRequest is a request of another broker to the share coordinator.
type stateRequest struct {
	blank      bool // the group has no name, or a topic no partitions
	keys       []sharestate.Key
	operations []sharestate.Operation // for each key
}

// newStateRequest calls read for each partition of a request. The function read returns the
// partition's number, and what the request asks for it.
func newStateRequest[Topic IsStateTopic[Partition], Partition any](
	group string, topics []Topic, read func(p Partition) (number int32, run sharestate.Operation),
) *stateRequest {
	q := &stateRequest{blank: group == ""}
	for i := range topics {
		topic := StateTopic[Partition](topics[i])
		q.blank = q.blank || len(topic.Partitions) == 0
		for j := range topic.Partitions {
			number, run := read(topic.Partitions[j])
			key := sharestate.Key{Group: group, Topic: topic.TopicID, Partition: number}
			q.keys = append(q.keys, key)
			q.operations = append(q.operations, run)
		}
	}
	return q
}

// stateOperationCost estimates the memory for one operation and its result.
const stateOperationCost = 512

// respond runs the operations, and calls addResults to complete the response. As in Kafka, a
// request without a group, or with a topic that has no partitions, gets an empty response.
func (q *stateRequest) respond(
	s *Server, c *Call, resp Response, addResults func(results []operationResult),
) (Response, error) {
	allowed := s.mayCluster(c.Session, acl.ClusterAction)
	if allowed && q.blank {
		return resp, nil
	}
	if err := c.reserveAnswer(len(q.keys) * stateOperationCost); err != nil {
		return nil, err
	}
	all := newCoordinatorCall(len(q.keys))
	for i := range q.keys {
		if !allowed {
			all.storeResult(i, nil, protocol.ClusterAuthorizationFailed)
			continue
		}
		key := &q.keys[i]
		s.Shares.Do(s.SharePartition(key), q.operations[i].OnPartition(key), func(reply any, err error) {
			all.storeResult(i, reply, s.CoordinatorCode(err))
		})
	}
	return all.respond(func(results []operationResult) Response {
		addResults(results)
		return resp
	}), nil
}

// stateTopics returns the topics of a response. The function build returns the response for a
// partition. Its argument reply is the coordinator's reply, or nil after an error.
func stateTopics[Topic IsStateTopic[Partition], Partition any, Reply any](
	q *stateRequest, results []operationResult, build func(r StateResult, reply *Reply) Partition,
) []Topic {
	var topics []Topic
	for i := 0; i < len(results); {
		topic := StateTopic[Partition]{TopicID: q.keys[i].Topic}
		for ; i < len(results) && q.keys[i].Topic == topic.TopicID; i++ {
			r := NewStateResult(q.keys[i].Partition, resultOf(&results[i]))
			var reply *Reply
			if r.ErrorCode == 0 {
				reply = results[i].response.(*Reply)
			}
			topic.Partitions = append(topic.Partitions, build(r, reply))
		}
		topics = append(topics, Topic(topic))
	}
	return topics
}

// changedTopics returns the topics of a response to changes.
func changedTopics[Topic IsStateTopic[Partition], Partition IsStateResult](
	q *stateRequest, results []operationResult,
) []Topic {
	return stateTopics[Topic](q, results, func(r StateResult, _ *sharestate.Result) Partition {
		return Partition(r)
	})
}

// resultOf returns the part that all replies of the share coordinator have.
func resultOf(o *operationResult) *sharestate.Result {
	switch reply := o.response.(type) {
	case *sharestate.Result:
		return reply
	case *sharestate.State:
		return &reply.Result
	case *sharestate.Summary:
		return &reply.Result
	}
	return &sharestate.Result{Code: o.code}
}
