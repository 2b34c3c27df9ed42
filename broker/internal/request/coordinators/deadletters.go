package coordinators

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	delivery "weir/broker/internal/request/share"
	"weir/controller"
	"weir/internal/net/peer"
	"weir/protocol"
	"weir/protocol/record"
)

// deadLetters copies records that are no longer delivered to the dead-letter topic of their share
// group (KIP-1191). It implements delivery.DeadLetters.
type deadLetters struct {
	shareGroups *ShareGroups
	cfg         Config
	leaders     *peer.Pool // for the leaders of dead-letter topics, which can be this broker
	ctx         context.Context
	cancel      context.CancelFunc

	mu sync.Mutex
	// waiting has the records to copy. There is a goroutine for each key as long as it has records.
	waiting map[letterSource][]letter
}

// letterSource is a partition that a group reads. Its dead letters are copied in order.
type letterSource struct {
	group string
	id    partition.ID
}

type letter struct {
	delivery.DeadLetter
	archive func()
}

func newDeadLetters(g *ShareGroups, c Config, others *peer.Pool) *deadLetters {
	x := &deadLetters{shareGroups: g, cfg: c, leaders: others, waiting: map[letterSource][]letter{}}
	x.ctx, x.cancel = context.WithCancel(context.Background())
	return x
}

// stop stops copying. The next leader of the partition copies the remaining records.
func (x *deadLetters) stop() {
	x.cancel()
	x.leaders.Close()
}

// Copy implements delivery.DeadLetters.
func (x *deadLetters) Copy(d *delivery.DeadLetter, done func()) {
	src := letterSource{d.Group, d.ID}
	x.mu.Lock()
	defer x.mu.Unlock()
	list, running := x.waiting[src]
	x.waiting[src] = append(list, letter{*d, done})
	if !running {
		go x.copyWaiting(src)
	}
}

// copyWaiting copies all waiting records of a source, and archives them. As in Kafka, records that
// cannot be copied are archived, too, because the delivery would otherwise stop at them.
func (x *deadLetters) copyWaiting(src letterSource) {
	for {
		x.mu.Lock()
		list := x.waiting[src]
		if len(list) == 0 || x.ctx.Err() != nil {
			delete(x.waiting, src)
			x.mu.Unlock()
			return
		}
		x.waiting[src] = nil // keeps the key, so that Copy does not start a second goroutine
		x.mu.Unlock()
		if isLeader := x.copyRecords(src, list); !isLeader || x.ctx.Err() != nil {
			continue // the next leader of the partition copies and archives the records
		}
		for _, l := range list {
			l.archive()
		}
	}
}

// The headers of dead letters.
const (
	headerTopic     = "__dlq.errors.topic"
	headerPartition = "__dlq.errors.partition"
	headerOffset    = "__dlq.errors.offset"
	headerGroup     = "__dlq.errors.group"
	headerCount     = "__dlq.errors.delivery.count"
	headerMessage   = "__dlq.errors.message"
)

// deadBatch is a batch of dead letters, which is sent when it is full.
type deadBatch struct {
	record.Builder
	letters     *deadLetters
	source      letterSource
	topic       string // the dead-letter topic
	sourceTopic string // the topic of the records
	maxBytes    int    // max.message.bytes
	failures    int    // failed attempts since the dead-letter topic was last available
	headers     []record.Header

	first, last int64 // the range of the records' offsets
}

// copyRecords copies records in batches. A batch that cannot be copied does not keep the others
// from being copied. copyRecords returns false if this broker no longer leads the partition: the
// new leader copies the records.
func (x *deadLetters) copyRecords(src letterSource, list []letter) (isLeader bool) {
	topic, err := x.topicFor(src.group)
	if err != nil {
		x.logLost(src, list[0].First, list[len(list)-1].Last, err)
		return true
	}
	img := x.shareGroups.image.Load()
	batch := &deadBatch{letters: x, source: src, topic: topic, sourceTopic: src.id.Topic.String()}
	if t := img.TopicByID(src.id.Topic); t != nil {
		batch.sourceTopic = t.Name
	}
	layers := img.Layers(x.cfg.Settings, x.cfg.NodeID)
	layers.Topic = img.Config(controller.TopicConfig, topic)
	batch.maxBytes = int(layers.TopicConfig().MaxMessageBytes)
	withContent := strings.EqualFold(strings.TrimSpace(img.Config(controller.GroupConfig,
		src.group)["errors.deadletterqueue.copy.record.enable"]), "true")
	for i := range list {
		d := &list[i]
		next := list[i].First
		if withContent {
			err := x.shareGroups.ReadRecords(src.id, d.First, d.Last, func(r *record.Record) {
				for ; next < r.Offset; next++ {
					batch.addLetter(d, next, nil, nil)
				}
				next++
				batch.addLetter(d, r.Offset, r.Key, r.Value)
			})
			if errors.Is(err, protocol.NotLeaderOrFollower) {
				return false
			}
			if err != nil {
				x.cfg.Log.Warn("cannot read records of a share group, so their dead-letter records have no "+
					"key or value", "group", src.group,
					"partition", src.id.Partition, "first", next, "last", d.Last, "error", err.Error())
			}
		}
		for ; next <= d.Last; next++ {
			batch.addLetter(d, next, nil, nil)
		}
	}
	batch.flush()
	return true
}

// logLost logs that records were not copied.
func (x *deadLetters) logLost(src letterSource, first, last int64, err error) {
	if x.ctx.Err() == nil { // otherwise the next leader of the partition copies them
		x.cfg.Log.Error("records of a share group were not copied to its dead-letter topic",
			"group", src.group, "partition", src.id.Partition,
			"first", first, "last", last, "error", err.Error())
	}
}

// maxRecordOverhead is an upper limit for the size of a record without its key, value and headers.
const maxRecordOverhead = 64

// addLetter adds a dead letter. A letter that alone exceeds max.message.bytes is compressed with gzip,
// which every client reads. If it still does not fit, its key and value are left out.
func (b *deadBatch) addLetter(d *letter, offset int64, key, value []byte) {
	addHeader := func(name, value string) {
		b.headers = append(b.headers, record.Header{Key: name, Value: []byte(value)})
	}
	b.headers = b.headers[:0]
	addHeader(headerTopic, b.sourceTopic)
	addHeader(headerPartition, strconv.Itoa(int(d.ID.Partition)))
	addHeader(headerOffset, strconv.FormatInt(offset, 10))
	addHeader(headerGroup, d.Group)
	addHeader(headerCount, strconv.Itoa(int(d.Count)))
	if d.Rejected {
		addHeader(headerMessage, "Offset rejected by client.")
	} else {
		addHeader(headerMessage, "Offset delivery count exceeded the threshold.")
	}
	size := maxRecordOverhead + len(key) + len(value)
	for _, h := range b.headers {
		size += len(h.Key) + len(h.Value) + 4
	}
	if b.Count() > 0 && b.Size()+size > b.maxBytes {
		b.flush()
	}
	if b.Count() == 0 {
		b.first, b.last = offset, offset
	}
	b.first = min(b.first, offset)
	b.last = max(b.last, offset)
	now := b.letters.cfg.Now().UnixMilli()
	b.Add(now, key, value, b.headers...)
	if b.Count() == 1 && b.Size() > b.maxBytes {
		b.Codec = record.Gzip
		if len(b.Bytes()) <= b.maxBytes {
			b.flush()
		} else {
			b.Reset()
			b.Add(now, nil, nil, b.headers...)
		}
		b.Codec = record.Uncompressed
	}
}

// The number of attempts to send a batch, and the pause after the first attempt. Each further pause
// is twice as long as the one before. If all attempts have failed, each further batch has only one
// attempt until the dead-letter topic is available again.
const (
	maxAttempts = 5
	firstPause  = time.Second
)

// flush sends the batch to the dead-letter topic. It repeats the request after errors that may be
// temporary.
func (b *deadBatch) flush() {
	if b.Count() == 0 {
		return
	}
	records := b.Bytes()
	b.Reset()
	for {
		code := b.letters.sendBatch(b.topic, b.source.id.Partition, records)
		if code == protocol.None {
			b.failures = 0
			return
		}
		b.failures++
		if b.failures >= maxAttempts || !code.Retriable() {
			b.letters.logLost(b.source, b.first, b.last, fmt.Errorf("topic %s: %w", b.topic, code))
			return
		}
		select {
		case <-time.After(firstPause << (b.failures - 1)):
		case <-b.letters.ctx.Done():
			return
		}
	}
}

// topicFor returns the dead-letter topic of a group. It may not exist yet.
func (x *deadLetters) topicFor(group string) (string, error) {
	img := x.shareGroups.image.Load()
	l := img.Layers(x.cfg.Settings, x.cfg.NodeID)
	name := strings.TrimSpace(img.Config(controller.GroupConfig, group)[deadLetterTopic])
	l.Topic = img.Config(controller.TopicConfig, name)
	prefix := l.String("errors.deadletterqueue.topic.name.prefix")
	switch exists := img.Topic(name) != nil; {
	case name == "":
		return "", errors.New("the group has no " + deadLetterTopic)
	case exists && !l.TopicConfig().DeadLetters:
		return "", fmt.Errorf("topic %s does not have %s=true", name, deadLettersAllowed)
	case !exists && !l.Bool("errors.deadletterqueue.auto.create.topics.enable"):
		return "", fmt.Errorf("topic %s does not exist, and "+
			"errors.deadletterqueue.auto.create.topics.enable is false", name)
	case !strings.HasPrefix(name, prefix):
		return "", fmt.Errorf("the name of topic %s does not begin with "+
			"errors.deadletterqueue.topic.name.prefix, which is %s", name, prefix)
	}
	return name, nil
}

const (
	deadLetterTopic    = "errors.deadletterqueue.topic.name"   // of a group
	deadLettersAllowed = "errors.deadletterqueue.group.enable" // of a topic
)

// sendBatch sends a batch to the leader of a partition of the topic. It creates the topic if
// necessary.
func (x *deadLetters) sendBatch(
	topic string, sourcePartition int32, records record.Batch,
) protocol.Code {
	t := x.shareGroups.image.Load().Topic(topic)
	if t == nil {
		if code := x.createTopic(topic); code != protocol.None {
			return code
		}
		if t = x.shareGroups.image.Load().Topic(topic); t == nil {
			return protocol.UnknownTopicOrPartition // until this broker knows it
		}
	}
	p := t.Partition(sourcePartition % int32(len(t.Partitions)))
	if p == nil || p.Leader < 0 {
		return protocol.LeaderNotAvailable
	}
	q := kmsg.NewPtrProduceRequest()
	q.Version = q.MaxVersion()
	q.Acks = -1
	q.TimeoutMillis = 30_000
	q.Topics = []kmsg.ProduceRequestTopic{{
		Topic:   topic,
		TopicID: t.ID,
		Partitions: []kmsg.ProduceRequestTopicPartition{{
			Partition: sourcePartition % int32(len(t.Partitions)), Records: records,
		}},
	}}
	resp, err := x.leaders.Request(x.ctx, p.Leader, q)
	if err != nil {
		return protocol.NetworkException
	}
	r, ok := resp.(*kmsg.ProduceResponse)
	if !ok || len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
		return protocol.UnknownServerError
	}
	return protocol.Code(r.Topics[0].Partitions[0].ErrorCode)
}

// createTopic creates a dead-letter topic with the broker's defaults.
func (x *deadLetters) createTopic(topic string) protocol.Code {
	yes := "true"
	createTime := "CreateTime"
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic = topic
	t.NumPartitions = -1
	t.ReplicationFactor = -1
	t.Configs = []kmsg.CreateTopicsRequestTopicConfig{
		{Name: deadLettersAllowed, Value: &yes},
		{Name: "message.timestamp.type", Value: &createTime},
	}
	q := kmsg.NewPtrCreateTopicsRequest()
	q.Version = 7
	q.TimeoutMillis = 30_000
	q.Topics = append(q.Topics, t)
	resp, err := x.cfg.API.Controller.Submit(x.ctx, q)
	if err != nil {
		return x.cfg.API.CoordinatorCode(err)
	}
	r, ok := resp.(*kmsg.CreateTopicsResponse)
	if !ok || len(r.Topics) != 1 {
		return protocol.UnknownServerError
	}
	if code := protocol.Code(r.Topics[0].ErrorCode); code != protocol.TopicAlreadyExists {
		return code
	}
	return protocol.None
}
