package coordinators

import (
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/share"
	"weir/broker/internal/request/api"
)

// newChange returns a call that changes the state of one share partition.
func newChange(
	x *Shares, k share.Key, operation share.Operation, done func(*share.Result),
) *shareCall[share.Result] {
	return &shareCall[share.Result]{
		shares:       x,
		key:          k,
		operation:    operation,
		readResponse: readResult,
		resultOf:     func(r *share.Result) *share.Result { return r },
		done:         done,
	}
}

// readResult reads the response to a change.
func readResult(resp kmsg.Response) *share.Result {
	var p *api.StateResult
	switch resp := resp.(type) {
	case *kmsg.InitializeShareGroupStateResponse:
		p = (*api.StateResult)(onlyPartition(resp.Topics))
	case *kmsg.WriteShareGroupStateResponse:
		p = (*api.StateResult)(onlyPartition(resp.Topics))
	case *kmsg.DeleteShareGroupStateResponse:
		p = (*api.StateResult)(onlyPartition(resp.Topics))
	}
	if p == nil {
		return nil
	}
	r := resultFrom(p.ErrorCode, p.ErrorMessage)
	return &r
}

// Write implements the Store of package broker/internal/request/share.
func (x *Shares) Write(k *share.Key, w *share.Write, done func(*share.Result)) {
	q := newChange(x, *k, share.ToWrite(w), done)
	q.newRequest = func() kmsg.Request {
		request := kmsg.NewPtrWriteShareGroupStateRequest()
		request.Version = request.MaxVersion()
		request.GroupID = q.key.Group
		p := kmsg.WriteShareGroupStateRequestTopicPartition{
			Partition:             q.key.Partition,
			StateEpoch:            w.StateEpoch,
			LeaderEpoch:           w.LeaderEpoch,
			StartOffset:           w.Start,
			DeliveryCompleteCount: w.Complete,
		}
		for _, batch := range w.Batches {
			p.StateBatches = append(p.StateBatches,
				kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch{
					FirstOffset:   batch.First,
					LastOffset:    batch.Last,
					DeliveryState: batch.State,
					DeliveryCount: batch.Count,
				})
		}
		request.Topics = onePartition[kmsg.WriteShareGroupStateRequestTopic](q.key.Topic, p)
		return request
	}
	q.send()
}

// sendForGroups sends a request of the group coordinator's machine to the share coordinators.
func (x *Shares) sendForGroups(s coordinator.Send, answered func(answer any, err error)) {
	switch q := s.Request.(type) {
	case *kmsg.InitializeShareGroupStateRequest:
		type topic = kmsg.InitializeShareGroupStateRequestTopic
		type partition = kmsg.InitializeShareGroupStateRequestTopicPartition
		changeStates(x, q.GroupID, q.Topics, func(p partition) (int32, share.Operation) {
			return p.Partition, share.ToInitialize(p.StateEpoch, p.StartOffset)
		}, func(topics []topic) kmsg.Request {
			return &kmsg.InitializeShareGroupStateRequest{GroupID: q.GroupID, Topics: topics}
		}, func(topics []kmsg.InitializeShareGroupStateResponseTopic) {
			answered(&kmsg.InitializeShareGroupStateResponse{Topics: topics}, nil)
		})
	case *kmsg.DeleteShareGroupStateRequest:
		type topic = kmsg.DeleteShareGroupStateRequestTopic
		type partition = kmsg.DeleteShareGroupStateRequestTopicPartition
		changeStates(x, q.GroupID, q.Topics, func(p partition) (int32, share.Operation) {
			return p.Partition, (*share.Machine).Delete
		}, func(topics []topic) kmsg.Request {
			return &kmsg.DeleteShareGroupStateRequest{GroupID: q.GroupID, Topics: topics}
		}, func(topics []kmsg.DeleteShareGroupStateResponseTopic) {
			answered(&kmsg.DeleteShareGroupStateResponse{Topics: topics}, nil)
		})
	default:
		answered(nil, coordinator.ErrNotCoordinator)
	}
}

// changeStates splits a request for a group into a request for each partition, because the
// partitions may have different coordinators. The function read returns a partition's number and
// its change. The function done gets the topics of a response to the whole request.
func changeStates[
	AskedTopic api.IsStateTopic[Asked], Topic api.IsStateTopic[Partition],
	Asked any, Partition api.IsStateResult,
](
	x *Shares, group string, asked []AskedTopic,
	read func(p Asked) (number int32, operation share.Operation),
	newRequest func(topics []AskedTopic) kmsg.Request, done func(topics []Topic),
) {
	topics := make([]Topic, len(asked))
	var left atomic.Int64
	left.Store(1) // for this function, which may still be sending when the first results come
	finishOne := func() {
		if left.Add(-1) == 0 {
			done(topics)
		}
	}
	for i := range asked {
		topic := api.StateTopic[Asked](asked[i])
		results := make([]Partition, len(topic.Partitions))
		topics[i] = Topic(api.StateTopic[Partition]{TopicID: topic.TopicID, Partitions: results})
		left.Add(int64(len(results)))
		for j, p := range topic.Partitions {
			number, operation := read(p)
			key := share.Key{Group: group, Topic: topic.TopicID, Partition: number}
			call := newChange(x, key, operation, func(r *share.Result) {
				results[j] = Partition(api.NewStateResult(number, r))
				finishOne()
			})
			call.newRequest = func() kmsg.Request {
				return newRequest(onePartition[AskedTopic](topic.TopicID, p))
			}
			call.send()
		}
	}
	finishOne()
}
