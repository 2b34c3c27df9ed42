package registration

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/request/api"
	"weir/internal/net/handshake"
	"weir/protocol"
)

// ISRChanges sends the changes of in-sync replicas that leaders propose to the controller. There is
// one request at a time. Proposals that arrive in the meantime are sent with the next request.
type ISRChanges struct {
	log        *slog.Logger
	timeout    time.Duration
	retryPause time.Duration
	ctx        context.Context
	cancel     context.CancelFunc
	running    sync.WaitGroup

	mu         sync.Mutex
	controller api.Controller
	nodeID     int32
	epoch      int64                      // of this broker's registration, -1 before the first
	queue      map[partition.ID]isrChange // the latest proposal of each partition
	sending    bool
	closed     bool
}

// isrChange is a proposal, with the function that handles the controller's response.
type isrChange struct {
	*partition.Proposal
	answered func(*partition.Answer)
}

// isrRetry is the pause after an error, as in Kafka.
const isrRetry = 50 * time.Millisecond

// NewISRChanges returns ISRChanges whose requests time out after timeout. Proposals wait until the
// broker is registered.
func NewISRChanges(log *slog.Logger, timeout time.Duration) *ISRChanges {
	ctx, cancel := context.WithCancel(context.Background())
	return &ISRChanges{
		log:        log,
		timeout:    timeout,
		retryPause: isrRetry,
		epoch:      -1,
		queue:      map[partition.ID]isrChange{},
		ctx:        ctx,
		cancel:     cancel,
	}
}

// brokerRegistered is called with the controller and the id and epoch of this broker. Waiting
// proposals are sent now.
func (x *ISRChanges) brokerRegistered(c api.Controller, nodeID int32, epoch int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.controller = c
	x.nodeID = nodeID
	x.epoch = epoch
	x.startSending()
}

// Propose queues a proposal; it is the function for replica.Config.AlterISR.
func (x *ISRChanges) Propose(q *partition.Proposal, answered func(*partition.Answer)) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.queue[q.ID] = isrChange{q, answered}
	x.startSending()
}

// startSending starts the goroutine that sends what is queued. x.mu is held.
func (x *ISRChanges) startSending() {
	if x.sending || x.closed || x.epoch < 0 || len(x.queue) == 0 {
		return
	}
	x.sending = true
	x.running.Add(1)
	go x.sendQueued()
}

// Close stops sending. Proposals that the controller has not answered get no response.
func (x *ISRChanges) Close() {
	x.mu.Lock()
	x.closed = true
	x.mu.Unlock()
	x.cancel()
	x.running.Wait()
}

// sendQueued sends until the queue is empty.
func (x *ISRChanges) sendQueued() {
	defer x.running.Done()
	for {
		x.mu.Lock()
		all := slices.Collect(maps.Values(x.queue))
		clear(x.queue)
		if x.sending = len(all) > 0 && !x.closed; !x.sending {
			x.mu.Unlock()
			return
		}
		x.mu.Unlock()
		unsent := x.sendProposals(all)
		if len(unsent) == 0 {
			continue
		}
		x.mu.Lock()
		for _, c := range unsent {
			if _, newer := x.queue[c.ID]; !newer {
				x.queue[c.ID] = c
			}
		}
		x.mu.Unlock()
		select {
		case <-time.After(x.retryPause):
		case <-x.ctx.Done():
		}
	}
}

// sendProposals sends one request, and passes the results to the proposals. It returns the
// proposals that have to be sent again.
func (x *ISRChanges) sendProposals(proposals []isrChange) []isrChange {
	ctx, cancel := handshake.WithTimeout(x.ctx, x.timeout)
	defer cancel()
	x.mu.Lock()
	controller := x.controller
	node := x.nodeID
	epoch := x.epoch
	x.mu.Unlock()
	resp, err := controller.Submit(ctx, newAlterPartition(node, epoch, proposals))
	if err == nil {
		code := protocol.Code(resp.(*kmsg.AlterPartitionResponse).ErrorCode)
		if code != protocol.None {
			err = code
		}
	}
	if err != nil {
		if x.ctx.Err() == nil {
			x.log.Warn("cannot send ISR changes to the controller", "partitions", len(proposals),
				"error", err.Error())
		}
		return proposals
	}
	answers := map[partition.ID]*partition.Answer{}
	for i := range resp.(*kmsg.AlterPartitionResponse).Topics {
		topic := &resp.(*kmsg.AlterPartitionResponse).Topics[i]
		for j := range topic.Partitions {
			p := &topic.Partitions[j]
			answers[partition.ID{
				Topic:     topic.TopidID,
				Partition: p.Partition,
			}] = &partition.Answer{
				Code:           protocol.Code(p.ErrorCode),
				LeaderEpoch:    p.LeaderEpoch,
				PartitionEpoch: p.PartitionEpoch,
				ISR:            p.ISR,
				Recovering:     p.LeaderRecoveryState == 1,
			}
		}
	}
	var unsent []isrChange
	for _, c := range proposals {
		switch answer := answers[c.ID]; {
		case answer == nil, isTemporary(answer.Code):
			unsent = append(unsent, c)
		default:
			c.answered(answer)
		}
	}
	return unsent
}

// isTemporary reports whether an error may be temporary. Then the proposal stands, and the
// partition waits.
func isTemporary(c protocol.Code) bool {
	switch c {
	case protocol.NotController, protocol.RequestTimedOut, protocol.UnknownServerError,
		protocol.NetworkException, protocol.KafkaStorageError:
		return true
	}
	return false
}

// newAlterPartition returns the request for some proposals.
func newAlterPartition(node int32, epoch int64, all []isrChange) *kmsg.AlterPartitionRequest {
	q := kmsg.NewPtrAlterPartitionRequest()
	q.Version = 3
	q.BrokerID = node
	q.BrokerEpoch = epoch
	topicIndex := map[protocol.UUID]int{}
	for _, c := range all {
		i, ok := topicIndex[c.ID.Topic]
		if !ok {
			i = len(q.Topics)
			topicIndex[c.ID.Topic] = i
			topic := kmsg.NewAlterPartitionRequestTopic()
			topic.TopicID = c.ID.Topic
			q.Topics = append(q.Topics, topic)
		}
		p := kmsg.NewAlterPartitionRequestTopicPartition()
		p.Partition = c.ID.Partition
		p.LeaderEpoch = c.LeaderEpoch
		p.PartitionEpoch = c.PartitionEpoch
		if c.Recovering {
			p.LeaderRecoveryState = 1
		}
		for _, m := range c.ISR {
			isr := kmsg.NewAlterPartitionRequestTopicPartitionNewEpochISR()
			isr.BrokerID, isr.BrokerEpoch = m.ID, m.Epoch
			p.NewEpochISR = append(p.NewEpochISR, isr)
		}
		q.Topics[i].Partitions = append(q.Topics[i].Partitions, p)
	}
	return q
}
