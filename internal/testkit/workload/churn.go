package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	churnConfig = "max.message.bytes"
	// A slower step may have been retried by a broker that forwarded it.
	promptStep = 2 * time.Second
)

// churn takes a topic through its life cycle again and again.
//
//  1. Each step is idempotent, and is retried until it is acknowledged.
//  2. Before the next step, the cluster must show all acknowledged changes. A stale broker only
//     delays that; a lost change blocks the churn, which Finish reports.
//  3. A name is reused only if no request for it can still be in flight.
type churn struct {
	w      *Workload
	prefix string
	client *kgo.Client // does not retry
	admin  *kadm.Client

	topic     incarnation
	doubtful  bool    // a request for the topic's name had an unknown outcome
	replicas  []int32 // of partition 0
	deleted   map[[16]byte]bool
	recreated int

	steps  atomic.Int64
	status atomic.Pointer[error] // why the churn has not ended
}

// incarnation is the acknowledged state of a topic between its creation and its deletion.
type incarnation struct {
	name       string
	tag        string   // the prefix of its records
	id         [16]byte // zero while the topic does not exist
	partitions int
	config     string           // the value of churnConfig, once it is altered
	start      int64            // of partition 0
	acked      map[int64]string // in partition 0
}

// startChurn starts a churn with a mean pause between steps. With mustCycle, Finish waits until it
// has written to a second incarnation.
func (w *Workload) startChurn(prefix string, pause time.Duration, mustCycle bool) {
	c := &churn{w: w, prefix: prefix, client: w.newClient(kgo.RequestRetries(0)), deleted: map[[16]byte]bool{}}
	c.admin, c.topic = kadm.NewClient(c.client), incarnation{name: prefix + "-0"}
	c.status.Store(new(errors.New("no step has ended")))
	steps := []struct {
		name string
		run  func(context.Context) error
	}{
		{"create", c.create}, {"write to", c.write}, {"add a partition to", c.grow}, {"alter", c.alter},
		{"delete records of", c.trim}, {"delete", c.remove},
	}
	w.spawn(func(random *rand.Rand) {
		defer c.client.Close()
		for n := 0; w.writing.Err() == nil; n++ {
			step, began := steps[n%len(steps)], time.Now()
			if !c.insist(step.name, step.run) {
				return
			}
			c.doubtful = c.doubtful || time.Since(began) >= promptStep
			c.steps.Add(1)
			sleep(w.writing, jitter(random, pause))
			if !c.insist("verify", c.verify) {
				return
			}
			if n%len(steps) == len(steps)-1 {
				c.chooseName()
			}
		}
		c.status.Store(new(error))
	})
	reached := func(n int) error {
		return errorIf(c.steps.Load() < int64(n), "%d steps are done: %w", c.steps.Load(), *c.status.Load())
	}
	p := part{
		name:    prefix,
		started: func(context.Context) error { return reached(1) },
		flushed: func(context.Context) error { return *c.status.Load() },
		check: func() {
			w.t.Logf("%s: %d changes; %d topics were deleted, and %d names reused", prefix, c.steps.Load(), len(c.deleted), c.recreated)
		},
	}
	if mustCycle {
		p.worked = func(context.Context) error { return reached(len(steps) + 2) }
	}
	w.parts = append(w.parts, p)
}

// insist calls try until it succeeds or the workload stops. With a retry, it takes at least promptStep.
func (c *churn) insist(what string, try func(context.Context) error) bool {
	for pause := promptStep; ; pause = min(2*pause, 15*time.Second) {
		ctx, cancel := context.WithTimeout(c.w.reading, time.Minute)
		err := try(ctx)
		cancel()
		if err == nil {
			return true
		}
		c.status.Store(new(fmt.Errorf("%s topic %s: %w", what, c.topic.name, err)))
		c.client.ForceMetadataRefresh()
		if !sleep(c.w.reading, pause) {
			return false
		}
	}
}

// chooseName keeps the deleted topic's name only if its replicas know of the deletion. Otherwise
// they could acknowledge records that are meant for its successor.
func (c *churn) chooseName() {
	for _, id := range c.replicas {
		_, err := describeTopic(c.w.reading, c.client.Broker(int(id)), c.topic.name)
		c.doubtful = c.doubtful || !errors.Is(err, kerr.UnknownTopicOrPartition)
	}
	if c.doubtful {
		c.topic.name, c.doubtful = fmt.Sprint(c.prefix, "-", len(c.deleted)), false
	} else {
		c.recreated++
	}
}

func (c *churn) create(ctx context.Context) error {
	created, err := c.admin.CreateTopic(ctx, 1, c.w.cfg.Replicas, c.w.topicConfigs(nil), c.topic.name)
	if errors.Is(err, kerr.TopicAlreadyExists) {
		var topic kmsg.MetadataResponseTopic
		topic, err = describeTopic(ctx, c.client, c.topic.name)
		created.ID, c.doubtful = topic.TopicID, true
	}
	c.topic = incarnation{name: c.topic.name, tag: fmt.Sprint(len(c.deleted), ":"), id: created.ID, partitions: 1, acked: map[int64]string{}}
	return cmp.Or(err, errorIf(c.deleted[created.ID], "the deleted topic still exists"))
}

// write uses a new client, because a producer keeps the id of a deleted topic.
func (c *churn) write(ctx context.Context) error {
	client, err := kgo.NewClient(c.w.options(kgo.WithContext(ctx), kgo.DefaultProduceTopic(c.topic.name))...)
	if err != nil {
		return err
	}
	defer client.Close()
	for n := range 4 {
		r, done := kgo.StringRecord(fmt.Sprint(c.topic.tag, n)), make(chan error, 1)
		client.Produce(ctx, r, func(_ *kgo.Record, err error) { done <- err })
		select {
		case err = <-done:
		case <-ctx.Done():
			err = ctx.Err()
		}
		if err != nil {
			return err
		}
		c.topic.acked[r.Offset] = string(r.Value)
	}
	return nil
}

func (c *churn) grow(ctx context.Context) error {
	c.topic.partitions = 2
	grown, err := c.admin.UpdatePartitions(ctx, c.topic.partitions, c.topic.name)
	return ignore(cmp.Or(err, grown.Error()), kerr.InvalidPartitions)
}

func (c *churn) alter(ctx context.Context) error {
	c.topic.config = fmt.Sprint(2<<20 + len(c.deleted))
	altered, err := c.admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: churnConfig, Value: new(c.topic.config)}}, c.topic.name)
	if err != nil {
		return err
	}
	return altered[0].Err
}

func (c *churn) trim(ctx context.Context) error {
	c.topic.start = 2
	var before kadm.Offsets
	before.AddOffset(c.topic.name, 0, c.topic.start, -1)
	trimmed, err := c.admin.DeleteRecords(ctx, before)
	return cmp.Or(err, trimmed.Error())
}

func (c *churn) remove(ctx context.Context) error {
	request := kmsg.NewPtrDeleteTopicsRequest()
	request.Topics = []kmsg.DeleteTopicsRequestTopic{{TopicID: c.topic.id}}
	response, err := request.RequestWith(ctx, c.client)
	if err == nil {
		err = ignore(kerr.ErrorForCode(response.Topics[0].ErrorCode), kerr.UnknownTopicID)
	}
	if err == nil {
		c.deleted[c.topic.id] = true
		c.topic = incarnation{name: c.topic.name}
	}
	return err
}

// verify returns nil if the cluster shows all acknowledged changes.
func (c *churn) verify(ctx context.Context) error {
	all, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, c.client)
	if err != nil {
		return err
	}
	for _, topic := range all.Topics {
		if c.deleted[topic.TopicID] {
			return fmt.Errorf("the deleted topic %s exists", *topic.Topic)
		}
	}
	if c.topic.id == [16]byte{} {
		return nil
	}
	topic, err := describeTopic(ctx, c.client, c.topic.name)
	if err != nil {
		return err
	}
	if topic.TopicID != c.topic.id {
		return fmt.Errorf("its id is %x, want %x", topic.TopicID, c.topic.id)
	}
	configs, err := describeConfigs(ctx, c.client, c.topic.name)
	if err != nil {
		return err
	}
	c.replicas = topic.Partitions[0].Replicas
	leader, err := fetchReplica(ctx, c.client, topic.Partitions[0].Leader, topic, 0, 0)
	if err != nil {
		return err
	}
	return c.topic.compare(c.w.reporter, len(topic.Partitions), configs[churnConfig], leader)
}

// compare reports what no stale broker can explain, and returns any other difference.
func (in incarnation) compare(r *reporter, partitions int, config string, leader replica) error {
	contents := leader.contents()
	for offset, value := range contents {
		if !strings.HasPrefix(value, in.tag) {
			r.failf("a recreated topic has an old record", "%q at offset %d of %s on broker %d", value, offset, in.name, leader.broker)
		}
	}
	for offset, value := range in.acked {
		if offset >= in.start && contents[offset] != value {
			return fmt.Errorf("an acknowledged record is lost: offset %d was %q and is %q", offset, value, contents[offset])
		}
	}
	return cmp.Or(
		errorIf(partitions != in.partitions, "it has %d partitions, want %d", partitions, in.partitions),
		errorIf(in.config != "" && config != in.config, "%s is %s, want %s", churnConfig, config, in.config),
		errorIf(leader.start != in.start, "its start offset on broker %d is %d, want %d", leader.broker, leader.start, in.start))
}
