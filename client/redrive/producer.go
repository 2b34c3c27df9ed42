package redrive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"weir/client"
	"weir/internal/sys/steady"
	"weir/protocol"
	"weir/protocol/record"
)

const (
	// transactionTimeout is how long a killed run can block read_committed consumers.
	transactionTimeout = time.Minute
	// sendTime is how long a transaction starts new batches. On a slow link, many partitions or rejected
	// records would exceed transactionTimeout, and each run would leave the same aborted records.
	sendTime = 10 * time.Second
	// retryTimeout limits the attempts of one request.
	retryTimeout = 30 * time.Second
	abortTimeout = 5 * time.Second
	// maxBatchBytes lets a request cross a slow link within its timeout.
	maxBatchBytes = 128 << 10
)

// producer writes transactions with a single producer epoch.
type producer struct {
	client    *client.Client // for metadata
	kafka     *kgo.Client
	name      string // the transactional id
	id        int64
	epoch     int16
	sequences map[client.TopicPartition]int32
	leaders   map[client.TopicPartition]int32
	sendUntil time.Time
}

// newProducer fences earlier runs, and completes or aborts their transaction.
func newProducer(ctx context.Context, c *client.Client, name string) (*producer, error) {
	// Later versions select the protocol of KIP-890, which brokers before Kafka 4.0 lack.
	versions := kversion.Stable()
	for key, v := range map[kmsg.Key]int16{kmsg.Produce: 11, kmsg.AddPartitionsToTxn: 3, kmsg.TxnOffsetCommit: 4, kmsg.EndTxn: 4} {
		versions.SetMaxKeyVersion(key.Int16(), v)
	}
	kafka, err := kgo.NewClient(append(slices.Clone(c.Client.Opts()), kgo.MaxVersions(versions),
		kgo.RequiredAcks(kgo.AllISRAcks()))...)
	if err != nil {
		return nil, err
	}
	p := &producer{client: c, kafka: kafka, name: name, sequences: map[client.TopicPartition]int32{},
		leaders: map[client.TopicPartition]int32{}}
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &name, int32(transactionTimeout.Milliseconds())
	if err := call(ctx, kafka, req, func(r *kmsg.InitProducerIDResponse) int16 {
		p.id, p.epoch = r.ProducerID, r.ProducerEpoch
		return r.ErrorCode
	}); err != nil {
		kafka.Close()
		return nil, fmt.Errorf("cannot start a transaction: %w", denied(err, "Write on transactional id "+name))
	}
	return p, nil
}

// retry repeats an idempotent request until it succeeds or a broker rejects it permanently.
func retry(ctx context.Context, attempt func(context.Context) error) error {
	limited, cancel := context.WithTimeout(ctx, retryTimeout)
	defer cancel()
	for pause := 2 * time.Millisecond; ; pause = min(2*pause, time.Second) {
		err := attempt(limited)
		if k, ok := errors.AsType[*kerr.Error](err); err == nil || ok && !k.Retriable && !errors.Is(k, kerr.ConcurrentTransactions) {
			return err
		}
		if steady.Sleep(limited, pause) != nil {
			return cmp.Or(ctx.Err(), err)
		}
	}
}

// call sends a request to its coordinator. code returns the error code of a response.
func call[R kmsg.Response](ctx context.Context, kafka *kgo.Client, req kmsg.Request, code func(R) int16) error {
	return retry(ctx, func(ctx context.Context) error {
		resp, err := kafka.Request(ctx, req)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(code(resp.(R)))
	})
}

// send adds the letters without an error to the transaction, and sets the errors of rejected ones.
// It stops after the limit, but not before it has handled a letter.
func (p *producer) send(ctx context.Context, letters []letter, limit time.Duration) error {
	p.sendUntil = time.Now().Add(limit)
	batches := map[client.TopicPartition][]*letter{}
	for i := range letters {
		if l := &letters[i]; l.err == nil {
			to := client.TopicPartition{Topic: l.out.Topic, Partition: l.out.Partition}
			batches[to] = append(batches[to], l)
		}
	}
	// All partitions are added first, so that an error here leaves no aborted records.
	if err := p.addPartitions(ctx, batches); err != nil {
		return err
	}
	for to, batch := range batches {
		if err := p.sendBatch(ctx, to, batch); err != nil {
			return fmt.Errorf("cannot write to partition %d of topic %s: %w", to.Partition, to.Topic, err)
		}
		if time.Now().After(p.sendUntil) {
			break
		}
	}
	return nil
}

func (p *producer) addPartitions(ctx context.Context, batches map[client.TopicPartition][]*letter) error {
	topics := map[string][]int32{}
	for to := range batches {
		topics[to.Topic] = append(topics[to.Topic], to.Partition)
	}
	for topic, partitions := range topics {
		req := &kmsg.AddPartitionsToTxnRequest{TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch,
			Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: partitions}}}
		if err := call(ctx, p.kafka, req, func(r *kmsg.AddPartitionsToTxnResponse) (code int16) {
			if len(r.Topics) != 1 || len(r.Topics[0].Partitions) != len(partitions) {
				return kerr.UnknownServerError.Code
			}
			for _, result := range r.Topics[0].Partitions {
				if code == 0 || code == kerr.OperationNotAttempted.Code {
					code = cmp.Or(result.ErrorCode, code)
				}
			}
			return code
		}); err != nil {
			return fmt.Errorf("cannot write to topic %s: %w", topic, denied(err, "Write on topic "+topic))
		}
	}
	return nil
}

// sendBatch splits a rejected batch until it has found the records that are the cause.
func (p *producer) sendBatch(ctx context.Context, to client.TopicPartition, batch []*letter) error {
	size := 0
	for _, l := range batch {
		size += sizeOf(l.out)
	}
	if size > maxBatchBytes && len(batch) > 1 {
		return p.sendHalves(ctx, to, batch)
	}
	b := record.Builder{LeaderEpoch: -1, Transactional: true, HasProducer: true, ProducerID: p.id,
		ProducerEpoch: p.epoch, BaseSequence: p.sequences[to]}
	now := time.Now().UnixMilli() // with its old timestamp, retention could delete a record immediately
	var headers []record.Header
	for _, l := range batch {
		headers = headers[:0]
		for _, h := range l.out.Headers {
			headers = append(headers, record.Header(h))
		}
		b.Add(now, l.out.Key, l.out.Value, headers...)
	}
	rejection, err := p.produce(ctx, to, b.Bytes())
	if len(batch) == 1 && client.Is(rejection, protocol.MessageTooLarge) { // the original may have been compressed
		b.Codec = record.Gzip
		rejection, err = p.produce(ctx, to, b.Bytes())
	}
	switch {
	case err != nil:
		return err
	case rejection == nil:
		p.sequences[to] = (p.sequences[to] + int32(len(batch))) & math.MaxInt32
		for _, l := range batch {
			l.isSent = true
		}
		return nil
	case len(batch) == 1 || client.Is(rejection, protocol.NotEnoughReplicas):
		for _, l := range batch {
			l.err = fmt.Errorf("topic %s rejected it: %w", to.Topic, rejection)
		}
		return nil
	}
	return p.sendHalves(ctx, to, batch)
}

func (p *producer) sendHalves(ctx context.Context, to client.TopicPartition, batch []*letter) error {
	if err := p.sendBatch(ctx, to, batch[:len(batch)/2]); err != nil || time.Now().After(p.sendUntil) {
		return err
	}
	return p.sendBatch(ctx, to, batch[len(batch)/2:])
}

// rejections are the errors with which a broker has appended nothing, and the transaction can continue.
var rejections = []protocol.Code{protocol.MessageTooLarge, protocol.RecordListTooLarge, protocol.InvalidRecord,
	protocol.CorruptMessage, protocol.InvalidTimestamp, protocol.PolicyViolation, protocol.TopicAuthorizationFailed,
	protocol.NotEnoughReplicas}

// produce returns a rejection if the batch was certainly not appended.
func (p *producer) produce(ctx context.Context, to client.TopicPartition, batch []byte) (rejection, err error) {
	mayBeAppended := false
	err = retry(ctx, func(ctx context.Context) error {
		leader, ok := p.leaders[to]
		if delete(p.leaders, to); !ok {
			t, err := findTopic(ctx, p.client, to.Topic)
			if err != nil {
				return err
			}
			if leader = t.Partitions[to.Partition].Leader; leader < 0 {
				return kerr.LeaderNotAvailable
			}
		}
		req := kmsg.NewPtrProduceRequest()
		req.TransactionID, req.Acks = &p.name, -1
		req.Topics = []kmsg.ProduceRequestTopic{{Topic: to.Topic,
			Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: to.Partition, Records: batch}}}}
		resp, err := req.RequestWith(ctx, p.kafka.Broker(int(leader)))
		if err != nil || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			mayBeAppended = true
			return cmp.Or[error](err, kerr.UnknownServerError)
		}
		result := &resp.Topics[0].Partitions[0]
		if code := protocol.Code(result.ErrorCode); code != protocol.None && (mayBeAppended || !slices.Contains(rejections, code)) {
			mayBeAppended = true
			return kerr.ErrorForCode(result.ErrorCode)
		}
		for _, r := range result.ErrorRecords {
			result.ErrorMessage = cmp.Or(r.ErrorMessage, result.ErrorMessage)
		}
		p.leaders[to], rejection = leader, client.Failure(result.ErrorCode, result.ErrorMessage)
		return nil
	})
	return rejection, err
}

// addProgress adds an offset and the pages of its metadata to the transaction. The last call wins.
func (p *producer) addProgress(ctx context.Context, first string, source client.TopicPartition, offset int64, pages []string) error {
	for i := range pages {
		group := groupOfPage(first, i)
		err := call(ctx, p.kafka, &kmsg.AddOffsetsToTxnRequest{TransactionalID: p.name, ProducerID: p.id,
			ProducerEpoch: p.epoch, Group: group}, func(r *kmsg.AddOffsetsToTxnResponse) int16 { return r.ErrorCode })
		if err != nil {
			return denied(err, "Read on group "+group)
		}
		req := &kmsg.TxnOffsetCommitRequest{TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch,
			Group: group, Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: source.Topic,
				Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{
					{Partition: source.Partition, Offset: offset, LeaderEpoch: -1, Metadata: &pages[i]}}}}}
		if err := call(ctx, p.kafka, req, func(r *kmsg.TxnOffsetCommitResponse) int16 {
			if len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
				return kerr.UnknownServerError.Code
			}
			return r.Topics[0].Partitions[0].ErrorCode
		}); errors.Is(err, kerr.OffsetMetadataTooLarge) {
			return fmt.Errorf("cannot commit offsets of group %s: the progress needs %d bytes of metadata; raise the "+
				"brokers' offset.metadata.max.bytes to its default of 4096: %w", group, len(pages[i]), err)
		} else if err != nil {
			return fmt.Errorf("cannot commit offsets of group %s: %w", group, denied(err, "Read on topic "+source.Topic))
		}
	}
	return nil
}

func (p *producer) end(ctx context.Context, commit bool) error {
	return call(ctx, p.kafka, &kmsg.EndTxnRequest{TransactionalID: p.name, ProducerID: p.id, ProducerEpoch: p.epoch,
		Commit: commit}, func(r *kmsg.EndTxnResponse) int16 { return r.ErrorCode })
}

var errFenced = errors.New("another run on the same source topic has taken over, or a transaction has timed out")

// abort ends a transaction that has failed, and returns the reason. If the abort fails too, the next
// run or the timeout ends the transaction.
func (p *producer) abort(ctx context.Context, cause error) error {
	ctx, cancel := context.WithTimeout(ctx, abortTimeout)
	defer cancel()
	if err := errors.Join(cause, p.end(ctx, false)); errors.Is(err, kerr.ProducerFenced) || errors.Is(err, kerr.InvalidProducerEpoch) {
		return errFenced
	}
	return cause
}
