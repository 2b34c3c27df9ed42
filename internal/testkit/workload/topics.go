package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type partition struct {
	topic string
	index int32
}

func (p partition) String() string { return fmt.Sprintf("%s-%d", p.topic, p.index) }

// place is the position of a record.
type place struct {
	partition
	offset int64
}

func placeOf(r *kgo.Record) place { return place{partition{r.Topic, r.Partition}, r.Offset} }

func (p place) String() string { return fmt.Sprintf("%v@%d", p.partition, p.offset) }

// parsePlace returns the place with which a text begins. That of another text is in no topic.
func parsePlace(text string) (at place) {
	name, offset, _ := strings.Cut(text, "@")
	if i := strings.LastIndexByte(name, '-'); i >= 0 {
		if _, err := fmt.Sscan(name[i+1:]+" "+offset, &at.index, &at.offset); err == nil {
			at.topic = name[:i]
		}
	}
	return at
}

// records are values by position.
type records map[place]string

// places returns the positions in a topic, ordered by offset.
func (r records) places(topic string) []place {
	places := slices.DeleteFunc(slices.Collect(maps.Keys(r)), func(at place) bool { return at.topic != topic })
	slices.SortFunc(places, func(a, b place) int { return cmp.Compare(a.offset, b.offset) })
	return places
}

func millis(d time.Duration) string { return fmt.Sprint(d.Milliseconds()) }

func (w *Workload) topicConfigs(own map[string]string) map[string]*string {
	configs := map[string]*string{"retention.ms": new("-1"), "segment.ms": new(millis(5 * w.cfg.Roll))}
	if w.cfg.Replicas >= 3 {
		configs["min.insync.replicas"] = new("2")
	}
	for _, more := range []map[string]string{own, w.cfg.TopicConfigs} {
		for name, value := range more {
			configs[name] = &value
		}
	}
	return configs
}

// createTopic creates a topic and waits until all brokers know it.
func (w *Workload) createTopic(name string, configs map[string]string) {
	w.t.Helper()
	admin := kadm.NewClient(w.admin)
	w.must("create topic "+name, w.retry(w.cfg.Timeout, func(ctx context.Context) error {
		_, err := admin.CreateTopic(ctx, w.cfg.Partitions, w.cfg.Replicas, w.topicConfigs(configs), name)
		if err := ignore(err, kerr.TopicAlreadyExists); err != nil {
			return err
		}
		for _, broker := range w.admin.DiscoveredBrokers() {
			if _, err := describeTopic(ctx, broker, name); err != nil {
				return err
			}
		}
		return nil
	}))
}

func ignore(err, harmless error) error {
	if errors.Is(err, harmless) {
		return nil
	}
	return err
}

// describeTopic bypasses the client's metadata cache.
func describeTopic(ctx context.Context, from kmsg.Requestor, name string) (kmsg.MetadataResponseTopic, error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
	response, err := request.RequestWith(ctx, from)
	if err != nil {
		return kmsg.MetadataResponseTopic{}, err
	}
	topic := response.Topics[0]
	slices.SortFunc(topic.Partitions, func(a, b kmsg.MetadataResponseTopicPartition) int { return cmp.Compare(a.Partition, b.Partition) })
	return topic, kerr.ErrorForCode(topic.ErrorCode)
}

func describeConfigs(ctx context.Context, client *kgo.Client, name string) (map[string]string, error) {
	described, err := kadm.NewClient(client).DescribeTopicConfigs(ctx, name)
	configs := map[string]string{}
	for _, topic := range described {
		err = cmp.Or(err, topic.Err)
		for _, c := range topic.Configs {
			configs[c.Key] = c.MaybeValue()
		}
	}
	return configs, err
}

// offsets returns the positive offsets of a listing.
func offsets(listed kadm.ListedOffsets, err error) (map[partition]int64, error) {
	positive := map[partition]int64{}
	listed.Each(func(o kadm.ListedOffset) {
		if o.Offset > 0 {
			positive[partition{o.Topic, o.Partition}] = o.Offset
		}
	})
	return positive, cmp.Or(err, listed.Error())
}

// Count reads a topic to its end and returns the number of records. Call it before Finish.
func (w *Workload) Count(topic string) int { return len(w.readAll(kgo.ReadUncommitted(), topic)) }

// readAll reads topics to their ends. The time for that grows with the length of the run, so only
// the time without records is limited.
func (w *Workload) readAll(isolation kgo.IsolationLevel, topics ...string) records {
	w.t.Helper()
	client := w.newClient(kgo.ConsumeTopics(topics...), kgo.FetchIsolationLevel(isolation), kgo.KeepControlRecords())
	defer client.Close()
	var left map[partition]int64
	w.must("list the end offsets", w.retry(w.cfg.Timeout, func(ctx context.Context) (err error) {
		left, err = offsets(kadm.NewClient(client).ListEndOffsets(ctx, topics...))
		return err
	}))
	ctx, cancel := context.WithCancel(w.alive)
	defer cancel()
	stalled := time.AfterFunc(w.cfg.Timeout, cancel)
	defer stalled.Stop()
	all := records{}
	for len(left) > 0 && ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			stalled.Reset(w.cfg.Timeout)
			at := placeOf(r)
			if !r.Attrs.IsControl() && !w.isEarlier(at) {
				all[at] = string(r.Value)
			}
			if at.offset+1 >= left[at.partition] {
				delete(left, at.partition)
			}
		})
	}
	w.must("read all records", errorIf(len(left) > 0, "these end offsets were not reached: %v", left))
	return all
}
