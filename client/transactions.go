package client

import (
	"context"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// Transaction is a transactional id with the state of its transaction.
type Transaction struct {
	ID, State     string
	Coordinator   int32
	Producer      int64
	ProducerEpoch int16
	TimeoutMillis int32
	Started       int64 // milliseconds since 1970, negative if no transaction is open
	Partitions    []TopicPartition
}

// TransactionFilter limits the result of ListTransactions.
type TransactionFilter struct {
	Producers []int64
	Duration  int64   // in milliseconds; negative for all
	Pattern   *string // a regular expression for transactional ids
}

// ListTransactions returns the transactions of all coordinators.
func (c *Client) ListTransactions(ctx context.Context, f TransactionFilter) ([]Transaction, error) {
	brokers, err := c.Brokers(ctx)
	if err != nil {
		return nil, err
	}
	var all []Transaction
	for _, b := range brokers {
		req := kmsg.NewPtrListTransactionsRequest()
		req.ProducerIDFilters = f.Producers
		req.DurationFilterMillis = f.Duration
		req.TransactionalIDPattern = f.Pattern
		answer, err := c.callLoaded(ctx, b.ID, "listTransactions", req, func(r kmsg.Response) int16 {
			code := r.(*kmsg.ListTransactionsResponse).ErrorCode
			if code == int16(protocol.CoordinatorNotAvailable) {
				return 0 // the broker shuts down, so Kafka's client does not wait for it
			}
			return code
		})
		if err != nil {
			return nil, err
		}
		if f.Duration >= 0 && req.Version < 1 {
			return nil, tooOld("Duration filter can be set only when using API version 1 or higher. If client is " +
				"connected to an older broker, do not specify duration filter or set duration filter to -1.")
		}
		if f.Pattern != nil && req.Version < 2 {
			return nil, tooOld("Transactional ID pattern filter can be set only when using API version 2 or higher. " +
				"If client is connected to an older broker, do not specify the pattern filter.")
		}
		resp := answer.(*kmsg.ListTransactionsResponse)
		if err := Failure(resp.ErrorCode, nil); err != nil {
			return nil, &Exception{Class: kafkaException, Cause: err,
				Message: "ListTransactions request sent to broker " + itoa(b.ID) +
					" failed with an unexpected exception"}
		}
		for _, t := range resp.TransactionStates {
			all = append(all, Transaction{ID: t.TransactionalID, State: t.TransactionState, Coordinator: b.ID,
				Producer: t.ProducerID})
		}
	}
	return all, nil
}

// DescribeTransaction returns the state of a transactional id.
func (c *Client) DescribeTransaction(ctx context.Context, id string) (*Transaction, error) {
	req := kmsg.NewPtrDescribeTransactionsRequest()
	req.TransactionalIDs = []string{id}
	var coordinator int32
	answer, err := c.retry(ctx, "describeTransactions", func(ctx context.Context) (kmsg.Response, error) {
		var err error
		if coordinator, err = c.txnCoordinator(ctx, id); err != nil {
			return nil, err
		}
		resp, err := c.Broker(int(coordinator)).RetriableRequest(ctx, req)
		if err != nil {
			return nil, err
		}
		for _, t := range resp.(*kmsg.DescribeTransactionsResponse).TransactionStates {
			if moved(protocol.Code(t.ErrorCode)) {
				return nil, protocol.Code(t.ErrorCode)
			}
		}
		return resp, nil
	})
	if err != nil {
		return nil, err
	}
	states := answer.(*kmsg.DescribeTransactionsResponse).TransactionStates
	if len(states) == 0 {
		return nil, Failure(int16(protocol.TransactionalIDNotFound), nil)
	}
	t := &states[0]
	err = Failure(t.ErrorCode, nil)
	if e, ok := err.(*Exception); ok && e.Code == protocol.TransactionalIDNotFound {
		e.Message = "DescribeTransactions request for transactionalId `" + id +
			"` failed because the ID could not be found"
	}
	if err != nil {
		return nil, err
	}
	out := &Transaction{
		ID:            id,
		State:         t.State,
		Coordinator:   coordinator,
		Producer:      t.ProducerID,
		ProducerEpoch: t.ProducerEpoch,
		TimeoutMillis: t.TimeoutMillis,
		Started:       t.StartTimestamp,
		Partitions:    nil,
	}
	for _, topic := range t.Topics {
		for _, p := range topic.Partitions {
			out.Partitions = append(out.Partitions, TopicPartition{topic.Topic, p})
		}
	}
	HashOrderFunc(out.Partitions, 0, TopicPartition.HashCode)
	return out, nil
}

// txnCoordinator returns the broker that coordinates the transactions of an id.
func (c *Client) txnCoordinator(ctx context.Context, id string) (int32, error) {
	req := kmsg.NewPtrFindCoordinatorRequest()
	req.CoordinatorKey = id
	req.CoordinatorKeys = []string{id}
	req.CoordinatorType = 1
	answer, err := c.Request(ctx, req)
	if err != nil {
		return 0, err
	}
	resp := answer.(*kmsg.FindCoordinatorResponse)
	node, code := resp.NodeID, resp.ErrorCode
	for _, k := range resp.Coordinators {
		node = k.NodeID
		code = k.ErrorCode
	}
	if code != 0 {
		return 0, kerr.ErrorForCode(code)
	}
	return node, nil
}

// Producer is a producer that has written to a partition.
type Producer = kmsg.DescribeProducersResponseTopicPartitionActiveProducer

// DescribeProducers returns the producers that are active in partitions. It asks the leaders of the
// partitions, or the given broker.
func (c *Client) DescribeProducers(
	ctx context.Context, partitions []TopicPartition, broker *int32,
) (map[TopicPartition][]Producer, error) {
	if len(partitions) == 0 {
		return nil, nil
	}
	req := kmsg.NewPtrDescribeProducersRequest()
	for topic, ids := range ByTopic(partitions) {
		requestTopic := kmsg.NewDescribeProducersRequestTopic()
		requestTopic.Topic = topic
		requestTopic.Partitions = ids
		req.Topics = append(req.Topics, requestTopic)
	}
	answer, err := c.retry(ctx, "describeProducers", func(ctx context.Context) (kmsg.Response, error) {
		if broker != nil {
			return c.Broker(int(*broker)).RetriableRequest(ctx, req)
		}
		return c.Request(ctx, req) // each leader is asked once
	})
	if err != nil {
		return nil, err
	}
	all := map[TopicPartition][]Producer{}
	for _, responseTopic := range answer.(*kmsg.DescribeProducersResponse).Topics {
		for _, r := range responseTopic.Partitions {
			p := TopicPartition{responseTopic.Topic, r.Partition}
			if err := Failure(r.ErrorCode, r.ErrorMessage); err != nil && broker != nil {
				c.log.fail("DescribeProducers request for partition "+p.String()+" failed",
					err, "org.apache.kafka.clients.admin.internals.DescribeProducersHandler")
				return nil, &Exception{Class: kafkaException, Cause: err,
					Message: "Failed to describe active producers for partition " + p.String() + " on brokerId " +
						itoa(*broker)}
			} else if err != nil {
				return nil, err
			}
			all[p] = r.ActiveProducers
		}
	}
	for _, p := range partitions {
		if _, ok := all[p]; !ok {
			return nil, Failure(int16(protocol.UnknownTopicOrPartition), nil)
		}
	}
	return all, nil
}

// Abort is a transaction to abort in one partition.
type Abort struct {
	At               TopicPartition
	Producer         int64
	ProducerEpoch    int16
	CoordinatorEpoch int32
}

// String returns what Java prints for it.
func (a Abort) String() string {
	return "AbortTransactionSpec(topicPartition=" + a.At.String() + ", producerId=" +
		strconv.FormatInt(a.Producer, 10) +
		", producerEpoch=" + itoa(int32(a.ProducerEpoch)) + ", coordinatorEpoch=" + itoa(a.CoordinatorEpoch) + ")"
}

// AbortTransaction writes the marker that aborts a transaction to a partition.
func (c *Client) AbortTransaction(ctx context.Context, a Abort) error {
	topic := kmsg.NewWriteTxnMarkersRequestMarkerTopic()
	topic.Topic = a.At.Topic
	topic.Partitions = []int32{a.At.Partition}
	marker := kmsg.NewWriteTxnMarkersRequestMarker()
	marker.ProducerID, marker.ProducerEpoch, marker.CoordinatorEpoch = a.Producer, a.ProducerEpoch, a.CoordinatorEpoch
	marker.Topics = append(marker.Topics, topic)
	req := kmsg.NewPtrWriteTxnMarkersRequest()
	req.Markers = append(req.Markers, marker)
	answer, err := c.Call(ctx, "abortTransaction", req)
	if err != nil {
		return err
	}
	for _, responseMarker := range answer.(*kmsg.WriteTxnMarkersResponse).Markers {
		for _, markerTopic := range responseMarker.Topics {
			for _, p := range markerTopic.Partitions {
				if err := Failure(p.ErrorCode, nil); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// TerminateTransaction aborts the transaction of a transactional id, and fences its producer.
func (c *Client) TerminateTransaction(ctx context.Context, id string) error {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID = &id
	req.TransactionTimeoutMillis = 30000
	req.ProducerID = -1
	req.ProducerEpoch = -1
	answer, err := c.retry(ctx, "fenceProducer", func(ctx context.Context) (kmsg.Response, error) {
		resp, err := c.Request(ctx, req)
		if err == nil {
			code := protocol.Code(resp.(*kmsg.InitProducerIDResponse).ErrorCode)
			if code == protocol.ConcurrentTransactions {
				return nil, code // the broker is aborting the transaction
			}
		}
		return resp, err
	})
	if err != nil {
		return err
	}
	return Failure(answer.(*kmsg.InitProducerIDResponse).ErrorCode, nil)
}
