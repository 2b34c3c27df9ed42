package coordinators

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator/share"
	"weir/broker/internal/request/api"
	"weir/internal/net/peer"
	"weir/protocol"
)

// shareCall is a request to the share coordinator about one share partition. If the coordinator has
// moved or is loading, the request is repeated for a limited time.
type shareCall[R any] struct {
	shares       *Shares
	key          share.Key
	operation    share.Operation
	newRequest   func() kmsg.Request         // for a coordinator on another broker
	readResponse func(resp kmsg.Response) *R // nil if the response is not complete
	resultOf     func(r *R) *share.Result    // the code in R
	done         func(r *R)
	pause        time.Duration // before the next attempt
	pausesLeft   time.Duration // of the time for all pauses
}

// The pauses between attempts, and the total time for all pauses.
const (
	firstShareRetry = 10 * time.Millisecond
	maxShareRetry   = 500 * time.Millisecond
	// The cluster replaces a dead coordinator after broker.session.timeout.ms.
	allShareRetries = 30 * time.Second
)

func (q *shareCall[R]) send() {
	x := q.shares
	partition := x.api.SharePartition(&q.key)
	topic := x.image.Load().Topic(api.ShareTopic)
	p := topic.Partition(partition)
	switch {
	case topic == nil:
		if x.creatingTopic.CompareAndSwap(false, true) {
			go func() { // it ends after a second
				defer x.creatingTopic.Store(false)
				x.api.CreateInternal(api.ShareTopic)
			}()
		}
		q.retryOrFail(protocol.CoordinatorNotAvailable)
	case p == nil || p.Leader < 0:
		q.retryOrFail(protocol.CoordinatorNotAvailable)
	case p.Leader == x.leadership.nodeID:
		x.Do(partition, q.operation.OnPartition(&q.key), func(response any, err error) {
			switch r, ok := response.(*R); {
			case !ok || err != nil:
				q.retryOrFail(x.api.CoordinatorCode(err))
			case q.resultOf(r).Code == protocol.CoordinatorLoadInProgress:
				q.retryOrFail(protocol.CoordinatorLoadInProgress)
			default:
				q.done(r)
			}
		})
	default:
		go q.sendToBroker(p.Leader) // it ends when the pool is closed
	}
}

func (q *shareCall[R]) sendToBroker(node int32) {
	resp, err := q.shares.brokers.Request(context.Background(), node, q.newRequest())
	if err != nil {
		q.shares.api.Log.Debug("a share coordinator did not respond", "broker", node,
			"error", err.Error())
		if errors.Is(err, peer.ErrClosed) {
			q.pausesLeft = 0
		}
		q.retryOrFail(protocol.CoordinatorNotAvailable)
		return
	}
	r := q.readResponse(resp)
	if r == nil {
		q.retryOrFail(protocol.UnknownServerError)
		return
	}
	if code := q.resultOf(r).Code; q.isRetriable(code) {
		q.retryOrFail(code)
	} else {
		q.done(r)
	}
}

// isRetriable reports whether a request may succeed later. A coordinator on another broker may not
// know a new topic or partition yet.
func (q *shareCall[R]) isRetriable(code protocol.Code) bool {
	switch code {
	case protocol.NotCoordinator, protocol.CoordinatorNotAvailable, protocol.CoordinatorLoadInProgress:
		return true
	case protocol.UnknownTopicOrPartition:
		return q.shares.image.Load().TopicByID(q.key.Topic).Partition(q.key.Partition) != nil
	}
	return false
}

// retryOrFail repeats the request after a pause, or gives up.
func (q *shareCall[R]) retryOrFail(code protocol.Code) {
	if q.pause == 0 {
		q.pause = firstShareRetry
		q.pausesLeft = allShareRetries
	}
	if q.pausesLeft > 0 && q.isRetriable(code) {
		pause := q.pause
		q.pausesLeft -= pause
		q.pause = min(2*pause, maxShareRetry)
		time.AfterFunc(pause, q.send) // q belongs to the timer now
		return
	}
	r := new(R)
	q.resultOf(r).Code = code
	q.done(r)
}

// onePartition returns the topics of a request about one share partition.
func onePartition[Topic api.IsStateTopic[Partition], Partition any](
	topic protocol.UUID, p Partition,
) []Topic {
	return []Topic{Topic(api.StateTopic[Partition]{TopicID: topic, Partitions: []Partition{p}})}
}

// onlyPartition returns the partition of a response about one share partition, or nil if the
// response is not complete.
func onlyPartition[Topic api.IsStateTopic[Partition], Partition any](topics []Topic) *Partition {
	if len(topics) != 1 {
		return nil
	}
	topic := api.StateTopic[Partition](topics[0])
	if len(topic.Partitions) != 1 {
		return nil
	}
	return &topic.Partitions[0]
}

// resultFrom returns the result that a coordinator on another broker sent.
func resultFrom(code int16, message *string) share.Result {
	r := share.Result{Code: protocol.Code(code)}
	if message != nil {
		r.Message = *message
	}
	return r
}

// Read implements the Store of package broker/internal/request/share.
func (x *Shares) Read(k *share.Key, leaderEpoch int32, done func(*share.State)) {
	q := &shareCall[share.State]{
		shares:       x,
		key:          *k,
		operation:    share.ToRead(leaderEpoch),
		readResponse: readState,
		resultOf:     func(r *share.State) *share.Result { return &r.Result },
		done:         done,
	}
	q.newRequest = func() kmsg.Request {
		request := kmsg.NewPtrReadShareGroupStateRequest()
		request.GroupID = q.key.Group
		request.Topics = onePartition[kmsg.ReadShareGroupStateRequestTopic](q.key.Topic,
			kmsg.ReadShareGroupStateRequestTopicPartition{
				Partition:   q.key.Partition,
				LeaderEpoch: leaderEpoch,
			})
		return request
	}
	q.send()
}

func readState(resp kmsg.Response) *share.State {
	r, ok := resp.(*kmsg.ReadShareGroupStateResponse)
	if !ok {
		return nil
	}
	p := onlyPartition(r.Topics)
	if p == nil {
		return nil
	}
	state := &share.State{
		Result:     resultFrom(p.ErrorCode, p.ErrorMessage),
		StateEpoch: p.StateEpoch,
		Start:      p.StartOffset,
	}
	for _, batch := range p.StateBatches {
		state.Batches = append(state.Batches, share.Batch{
			First: batch.FirstOffset,
			Last:  batch.LastOffset,
			State: batch.DeliveryState,
			Count: batch.DeliveryCount,
		})
	}
	return state
}

// Summarize implements api.ShareState.
func (x *Shares) Summarize(k *share.Key, done func(*share.Summary)) {
	q := &shareCall[share.Summary]{
		shares:       x,
		key:          *k,
		operation:    (*share.Machine).Summarize,
		readResponse: readSummary,
		resultOf:     func(r *share.Summary) *share.Result { return &r.Result },
		done:         done,
	}
	q.newRequest = func() kmsg.Request {
		request := kmsg.NewPtrReadShareGroupStateSummaryRequest()
		request.Version = request.MaxVersion()
		request.GroupID = q.key.Group
		request.Topics = onePartition[kmsg.ReadShareGroupStateSummaryRequestTopic](q.key.Topic,
			kmsg.ReadShareGroupStateSummaryRequestTopicPartition{Partition: q.key.Partition})
		return request
	}
	q.send()
}

func readSummary(resp kmsg.Response) *share.Summary {
	r, ok := resp.(*kmsg.ReadShareGroupStateSummaryResponse)
	if !ok {
		return nil
	}
	p := onlyPartition(r.Topics)
	if p == nil {
		return nil
	}
	return &share.Summary{
		Result:      resultFrom(p.ErrorCode, p.ErrorMessage),
		StateEpoch:  p.StateEpoch,
		LeaderEpoch: p.LeaderEpoch,
		Start:       p.StartOffset,
		Complete:    p.DeliveryCompleteCount,
	}
}
