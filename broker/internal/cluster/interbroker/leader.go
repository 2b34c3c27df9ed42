package interbroker

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/replica"
	"weir/internal/net/peer"
	"weir/internal/sys/budget"
	"weir/protocol"
)

const (
	// of followers' Fetch requests: the newest version that differs for a follower
	fetchVersion       = 17
	listOffsetsVersion = 8 // the first version that knows the earliest local offset
	// The first version that knows the earliest offset that is not in tiered storage yet. Older
	// nodes do not serve it, so it is only used for this offset.
	listPendingVersion = 11
	pendingUpload      = -6
)

// leaderConn implements replica.Leader on a connection to the broker that leads partitions.
type leaderConn struct {
	*peer.Conn
	timeout               time.Duration
	memory, share, lender *budget.Pool      // see peer.Poll
	maxBytes              int               // of the records in a response
	fetch                 kmsg.FetchRequest // its memory is used for each request
	empty                 kmsg.FetchRequest // interrupts the preceding Fetch, and has no other effect
	self                  int32
	meter                 linkMeter
	hasResponded          bool
}

var _ replica.LinkedLeader = (*leaderConn)(nil)

// Fetch implements replica.Leader.
func (l *leaderConn) Fetch(
	q *replica.FetchRequest, each func(partition *protocol.FetchedPartition),
) (protocol.FetchedHead, error) {
	k := &l.fetch
	l.self = q.ReplicaID
	k.ReplicaState.ID = q.ReplicaID
	k.ReplicaState.Epoch = q.BrokerEpoch
	k.MaxWaitMillis = int32(q.MaxWait / time.Millisecond)
	k.MinBytes = int32(min(int(q.MinBytes), l.maxBytes))
	k.MaxBytes = int32(min(int(q.MaxBytes), l.maxBytes))
	k.SessionID = q.SessionID
	k.SessionEpoch = q.SessionEpoch
	k.Topics = k.Topics[:0]
	k.ForgottenTopics = k.ForgottenTopics[:0]
	for i := range q.Want {
		w := &q.Want[i]
		part := kmsg.NewFetchRequestTopicPartition()
		part.Partition = w.ID.Partition
		part.CurrentLeaderEpoch = w.LeaderEpoch
		part.FetchOffset = w.Offset
		part.LastFetchedEpoch = w.LastEpoch
		part.LogStartOffset = w.LogStart
		part.PartitionMaxBytes = w.MaxBytes
		protocol.SetCompacted(&part, w.Compacted)
		topic := topicOf(&k.Topics, w.ID.Topic)
		topic.Partitions = append(topic.Partitions, part)
	}
	for _, id := range q.Forget {
		forgottenTopic := kmsg.NewFetchRequestForgottenTopic()
		forgottenTopic.TopicID = id.Topic
		forgottenTopic.Partitions = []int32{id.Partition}
		k.ForgottenTopics = append(k.ForgottenTopics, forgottenTopic)
	}
	options := protocol.Interruptible
	if q.SmallestFirst {
		options |= protocol.SmallestFirst
	}
	protocol.SetFollowerOptions(k, options)
	poll := peer.Poll{Request: k, Memory: l.memory, Share: l.share, Lender: l.lender, Timeout: q.MaxWait + l.timeout}
	if q.IsResumed {
		poll.Timeout = q.MaxWait + min(l.timeout, 2*time.Second+8*l.meter.roundTrip())
	}
	if !l.hasResponded || k.MaxWaitMillis == 0 {
		// The first request does not wait, so that every connection makes progress and learns its session.
		k.MaxWaitMillis = 0
	} else {
		l.empty = kmsg.FetchRequest{Version: fetchVersion, ReplicaState: k.ReplicaState, SessionEpoch: -1}
		poll.IsOutdated, poll.Interrupter = q.IsOutdated, &l.empty
	}
	var head protocol.FetchedHead
	timing, err := l.Poll(&poll, func(body []byte) (err error) {
		head, err = protocol.ReadFetchResponse(body, each)
		return err
	})
	if err == nil {
		l.hasResponded = true
		l.meter.add(timing, head.Held, head.HasOptions || k.MaxWaitMillis == 0)
	}
	return head, err
}

// Link implements replica.LinkedLeader.
func (l *leaderConn) Link() replica.Link {
	return replica.Link{RoundTrip: l.meter.roundTrip(), Rate: l.meter.rate, MaxBytes: l.maxBytes}
}

// topicOf returns the last topic of a request if it has this id, otherwise a new topic. It reuses
// the memory of earlier requests.
func topicOf(topics *[]kmsg.FetchRequestTopic, id protocol.UUID) *kmsg.FetchRequestTopic {
	n := len(*topics)
	if n > 0 && (*topics)[n-1].TopicID == id {
		return &(*topics)[n-1]
	}
	if n < cap(*topics) {
		*topics = (*topics)[:n+1]
	} else {
		*topics = append(*topics, kmsg.FetchRequestTopic{})
	}
	t := &(*topics)[n]
	t.TopicID = id
	t.Partitions = t.Partitions[:0]
	return t
}

// ListOffset implements replica.Leader.
func (l *leaderConn) ListOffset(
	topic string, n int32, timestamp int64, leaderEpoch int32,
) (partition.OffsetResult, error) {
	q := kmsg.NewPtrListOffsetsRequest()
	q.Version = listOffsetsVersion
	if timestamp == pendingUpload {
		q.Version = listPendingVersion
	}
	q.ReplicaID = l.self
	t := kmsg.NewListOffsetsRequestTopic()
	t.Topic = topic
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition = n
	p.Timestamp = timestamp
	p.CurrentLeaderEpoch = leaderEpoch
	t.Partitions = append(t.Partitions, p)
	q.Topics = append(q.Topics, t)
	body, err := l.Exchange(q, l.timeout)
	if err != nil {
		return partition.OffsetResult{}, err
	}
	resp, err := peer.Read(q, body)
	if err != nil {
		return partition.OffsetResult{}, err
	}
	response := resp.(*kmsg.ListOffsetsResponse)
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return partition.OffsetResult{}, fmt.Errorf("%w: the partitions in the ListOffsets response do not "+
			"match the request", protocol.ErrMalformed)
	}
	part := &response.Topics[0].Partitions[0]
	return partition.OffsetResult{
		Code:        protocol.Code(part.ErrorCode),
		Offset:      part.Offset,
		TimestampMs: part.Timestamp,
		LeaderEpoch: part.LeaderEpoch,
	}, nil
}
