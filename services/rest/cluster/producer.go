package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client/producer"
	"weir/internal/sys/steady"
	"weir/internal/text/repeats"
)

const (
	retryPause = 100 * time.Millisecond
	maxRetries = 50
	// creationTime is how long a record waits for a missing topic. Kafka reports a topic as unknown while it creates it.
	creationTime = time.Second
)

// Producer writes the records of clients that wait for the answer.
type Producer struct {
	// Client is the Kafka client. It can send other requests, too. Closing it closes the producer.
	Client *kgo.Client
	// Within limits how long a record waits for the cluster.
	Within time.Duration
	// Log gets a warning for a topic whose keys contradict the partitioner. It may be nil.
	Log      *slog.Logger
	sampled  repeats.Filter // topics
	patience patience
	sizes    topicSizes

	lock   sync.Mutex
	sender *sender // guarded by lock
}

// NewProducer returns a producer with these options of the Kafka client. It does not connect yet.
func NewProducer(options []kgo.Opt) (*Producer, error) {
	p := &Producer{Within: Within}
	client, err := kgo.NewClient(slices.Concat(producerOptions(), options, []kgo.Opt{
		kgo.RecordDeliveryTimeout(0), // counts from the timestamp; see patience
		kgo.WithHooks(&p.patience),
	})...)
	if err != nil {
		return nil, err
	}
	p.Client = client
	p.sender = &sender{client: client, close: func() {}} // other requests still need this client
	return p, nil
}

// Delivery is a record on its way to the cluster. When Wait has returned, the fields say where the
// record is stored.
type Delivery struct {
	Partition int32
	Offset    int64
	Timestamp time.Time

	sent    time.Time
	topic   string
	wanted  int32       // the partition that the client has chosen, or AnyPartition
	record  *kgo.Record // nil if it is not needed anymore
	err     error
	done    chan struct{}
	renewal sync.Once

	// The first attempt. These fields do not change after done is closed.
	ctx            context.Context // also limits a renewal by the sequence
	sender         *sender
	wasTooLarge    bool
	firstPartition int32

	sequence  *Sequence // or nil
	size      int       // guarded by the sequence's lock
	isSettled bool      // likewise
}

func (d *Delivery) isDone() bool {
	select {
	case <-d.done:
		return true
	default:
		return false
	}
}

// Done is closed when the cluster has answered.
func (d *Delivery) Done() <-chan struct{} { return d.done }

// Send gives a record to the Kafka client. It goes to the partition in the record, or if that is
// AnyPartition, where Kafka's producer would write it.
func (p *Producer) Send(r *kgo.Record) *Delivery { return p.send(r, nil, p.acquire()) }

// send releases the sender when the record has its answer.
func (p *Producer) send(r *kgo.Record, s *Sequence, via *sender) *Delivery {
	p.checkKeys(r)
	d := &Delivery{sent: time.Now(), topic: r.Topic, wanted: r.Partition, record: r, done: make(chan struct{}), sequence: s, sender: via}
	d.ctx = p.patience.context(p.Within)
	via.client.Produce(d.ctx, r, func(_ *kgo.Record, err error) {
		p.sizes.note(r, err)
		d.wasTooLarge, d.firstPartition = producer.IsTooLarge(err), r.Partition
		d.finish(withCode(err))
		close(d.done)
		via.users.Done()
	})
	return d
}

// finish notes what the Kafka client says of the record. The data is kept only for another attempt.
func (d *Delivery) finish(err error) {
	r := d.record
	d.Partition = r.Partition
	d.Offset = r.Offset
	d.Timestamp = r.Timestamp
	d.err = err
	if errors.Is(err, context.Canceled) {
		d.err = cmp.Or(context.Cause(r.Context), err)
	}
	if r.Partition == missingPartition {
		d.err = errNoPartition
	}
	if !d.isStale() && !d.wasTooLarge {
		d.record = nil
	}
}

// errNoPartition is the error for a partition that the topic does not have.
var errNoPartition = errors.New("the topic does not have this partition")

// isStale reports whether the record has failed because of what the Kafka client knows of its
// topic.
func (d *Delivery) isStale() bool {
	return errors.Is(d.err, errNoPartition) || errors.Is(d.err, kerr.UnknownTopicOrPartition) ||
		errors.Is(d.err, kerr.UnknownTopicID)
}

// Wait waits until the cluster has answered. The error is one for the client of the REST proxy.
func (p *Producer) Wait(ctx context.Context, d *Delivery) error {
	<-d.done
	if d.wasTooLarge && d.sequence != nil {
		d.sequence.settle(p, d)
	}
	p.renewIfStale(ctx, d)
	return d.explain()
}

// renewIfStale gives an answered record its final result. Wait and the record's sequence both call it.
func (p *Producer) renewIfStale(ctx context.Context, d *Delivery) {
	d.renewal.Do(func() {
		if d.err != nil && d.isStale() {
			p.renew(ctx, d)
		}
	})
}

// renew gives a stale record another chance if the cluster does have its partition. The Kafka
// client learns late that a topic has new partitions, or that a topic was deleted and created
// again.
func (p *Producer) renew(ctx context.Context, d *Delivery) {
	ctx, cancel := context.WithTimeout(ctx, p.Within)
	defer cancel()
	q := kmsg.NewPtrMetadataRequest() // kadm could respond from the client's cache
	q.Topics = []kmsg.MetadataRequestTopic{{Topic: &d.topic}}
	q.AllowAutoTopicCreation = false
	partitions := 0 // also if there is no such topic
	for {
		found, err := q.RequestWith(ctx, p.Client)
		if err != nil || len(found.Topics) == 0 {
			return
		}
		partitions = len(found.Topics[0].Partitions)
		if partitions > 0 || time.Since(d.sent) > creationTime || steady.Sleep(ctx, retryPause) != nil {
			break
		}
	}
	if partitions > 0 && int(d.wanted) < partitions {
		p.sendAgain(ctx, d)
	} else if d.sender.misses.Add(1) >= maxMisses {
		p.replace(d.sender)
	}
}

// sendAgain repeats a record until the Kafka client knows its partition.
func (p *Producer) sendAgain(ctx context.Context, d *Delivery) {
	via := d.sender
	for range maxRetries {
		if errors.Is(d.err, errNoPartition) {
			p.RefreshMetadata()
		} else {
			p.replace(via)
		}
		via = p.acquire()
		d.record.Partition = d.wanted
		d.finish(via.client.ProduceSync(ctx, d.record).FirstErr())
		via.users.Done()
		if !d.isStale() {
			return
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return
		}
	}
}

// explain returns the error for a record that was not stored, or nil.
func (d *Delivery) explain() error {
	switch {
	case d.err == nil:
		return nil
	case errors.Is(d.err, errNoPartition):
		return &Error{http.StatusNotFound, CodeNoTopic,
			fmt.Sprintf("Topic %s does not have the partition %d.", d.topic, d.wanted)}
	case d.isStale():
		return &Error{http.StatusNotFound, CodeNoTopic,
			"Topic " + d.topic + " does not exist, and the brokers do not create it."}
	case errors.Is(d.err, kerr.InvalidTopicException):
		return &Error{http.StatusBadRequest, CodeInvalid, "Invalid topics: [" + d.topic + "]"}
	}
	return Explain(d.err)
}
