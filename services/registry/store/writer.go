package store

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol/record"
	"weir/schema/state"
)

// writer appends batches to the topic, as one idempotent producer.
//
// A batch of an earlier leader can hang in the network until another registry leads. The new leader
// therefore takes over the producer id with a higher epoch. From its first batch on, the broker
// refuses batches of earlier epochs, so that the leader knows all records before it chooses ids.
// Franz-go's producer offers no such choice.
type writer struct {
	client *kgo.Client
	topic  string
	state.Writer
	sequence int32

	leader  *kgo.Broker // of the partition, nil if unknown
	topicID [16]byte
}

const (
	writePause = 50 * time.Millisecond // before a batch is sent again
	maxEpoch   = 32_766                // as for Kafka's producers
)

// newWriter returns the writer that takes over from another, which may be nil.
func newWriter(
	ctx context.Context, client *kgo.Client, topic string, previous *state.Writer,
) (*writer, error) {
	w := &writer{client: client, topic: topic}
	w.Name = rand.Text()
	if previous != nil && previous.Epoch < maxEpoch {
		w.ProducerID = previous.ProducerID
		w.Epoch = previous.Epoch + 1
		return w, nil
	}
	resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, client)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, fmt.Errorf("get a producer id: %w", err)
	}
	w.ProducerID = resp.ProducerID
	w.Epoch = resp.ProducerEpoch
	return w, nil
}

// append appends records, and returns the offset after them. After an error, the records may still
// reach the topic, until another writer has taken over.
func (w *writer) append(ctx context.Context, records []state.Record) (end int64, err error) {
	batch := record.Builder{
		HasProducer:   true,
		ProducerID:    w.ProducerID,
		ProducerEpoch: w.Epoch,
		BaseSequence:  w.sequence,
	}
	now := time.Now().UnixMilli()
	for _, r := range records {
		batch.Add(now, r.Key, r.Value)
	}
	bytes := batch.Bytes()
	for {
		first, err := w.send(ctx, bytes)
		if err == nil {
			w.sequence += int32(len(records))
			return first + int64(len(records)), nil
		}
		var refused *kerr.Error
		if errors.As(err, &refused) && !refused.Retriable {
			return 0, err
		}
		w.leader = nil
		select {
		case <-time.After(writePause):
		case <-ctx.Done():
			return 0, err
		}
	}
}

// send sends a batch to the leader of the partition, and returns the offset of its first record.
// The broker recognizes a batch that it already has.
func (w *writer) send(ctx context.Context, batch []byte) (offset int64, err error) {
	if w.leader == nil {
		if err := w.findLeader(ctx); err != nil {
			return 0, err
		}
	}
	partition := kmsg.NewProduceRequestTopicPartition()
	partition.Records = batch
	topic := kmsg.NewProduceRequestTopic()
	topic.Topic = w.topic
	topic.TopicID = w.topicID
	topic.Partitions = append(topic.Partitions, partition)
	request := kmsg.NewPtrProduceRequest()
	request.Acks = -1 // all replicas in sync
	request.TimeoutMillis = int32(writeWithin.Milliseconds())
	request.Topics = append(request.Topics, topic)
	resp, err := w.leader.Request(ctx, request)
	if err != nil {
		return 0, err
	}
	topics := resp.(*kmsg.ProduceResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 {
		return 0, errors.New("the broker's response has no partition")
	}
	result := topics[0].Partitions[0]
	if err := kerr.ErrorForCode(result.ErrorCode); err != nil {
		return 0, describeRefusal(err, result.ErrorMessage)
	}
	return result.BaseOffset, nil
}

// isFenced reports whether the broker has refused a batch because another writer has taken over.
func isFenced(err error) bool {
	return errors.Is(err, kerr.InvalidProducerEpoch) || errors.Is(err, kerr.ProducerFenced) ||
		errors.Is(err, kerr.OutOfOrderSequenceNumber) || errors.Is(err, kerr.UnknownProducerID)
}

// describeRefusal adds the broker's message, such as that of a policy, to an error.
func describeRefusal(err error, message *string) error {
	if message == nil || *message == "" {
		return err
	}
	return fmt.Errorf("%w: %s", err, *message)
}

func (w *writer) findLeader(ctx context.Context) error {
	topic := kmsg.NewMetadataRequestTopic()
	topic.Topic = &w.topic
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = append(request.Topics, topic)
	resp, err := request.RequestWith(ctx, w.client)
	if err != nil {
		return err
	}
	if len(resp.Topics) != 1 {
		return kerr.UnknownTopicOrPartition
	}
	found := resp.Topics[0]
	if err := kerr.ErrorForCode(found.ErrorCode); err != nil {
		return err
	}
	if len(found.Partitions) == 0 || found.Partitions[0].Leader < 0 {
		return kerr.LeaderNotAvailable
	}
	w.topicID = found.TopicID
	w.leader = w.client.Broker(int(found.Partitions[0].Leader))
	return nil
}
