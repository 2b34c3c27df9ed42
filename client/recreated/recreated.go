package recreated

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Interval is how often a consumer checks its topics.
const Interval = time.Second

// Tracker remembers the ids of a consumer's topics. The zero value is ready to use.
type Tracker struct{ ids sync.Map }

// Observe notes the ids in fetched records, because a topic can be replaced before the first Check has
// found it. It returns its argument.
func (t *Tracker) Observe(fetches kgo.Fetches) kgo.Fetches {
	for _, fetch := range fetches {
		for _, topic := range fetch.Topics {
			if topic.TopicID != [16]byte{} {
				t.ids.LoadOrStore(topic.Topic, topic.TopicID)
			}
		}
	}
	return fetches
}

// Check returns the topics that have another id than in the last call that found them, and those that
// do not exist. If no broker responds, or one still has the old id, a later call finds the change.
func (t *Tracker) Check(ctx context.Context, client *kgo.Client, topics ...string) (replaced, missing []string) {
	if len(topics) == 0 {
		return nil, nil
	}
	r, err := requestMetadata(ctx, client, topics)
	if err != nil {
		return nil, nil
	}
	disputed := t.findDisputed(ctx, client, r)
	for _, topic := range r.Topics {
		switch {
		case topic.Topic == nil || disputed[*topic.Topic]:
		case topic.ErrorCode == kerr.UnknownTopicOrPartition.Code:
			missing = append(missing, *topic.Topic)
		case topic.ErrorCode == 0 && topic.TopicID != [16]byte{}:
			if id, ok := t.ids.Swap(*topic.Topic, topic.TopicID); ok && id != topic.TopicID {
				replaced = append(replaced, *topic.Topic)
			}
		}
	}
	return replaced, missing
}

// findDisputed returns the topics that have lost their known id in r, but still have it at another
// broker. Either broker may be behind, and each false change would make a consumer reread the topic.
func (t *Tracker) findDisputed(ctx context.Context, client *kgo.Client, r *kmsg.MetadataResponse) map[string]bool {
	_, changed := t.compare(r)
	if len(changed) == 0 || len(r.Brokers) < 2 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, Interval)
	defer cancel()
	results := make(chan []string)
	for _, b := range r.Brokers {
		go func() {
			var same []string
			if other, err := requestMetadata(ctx, client.Broker(int(b.NodeID)), changed); err == nil {
				same, _ = t.compare(other)
			}
			results <- same
		}()
	}
	disputed := map[string]bool{}
	for range r.Brokers {
		for _, name := range <-results {
			disputed[name] = true
		}
	}
	return disputed
}

// compare divides the known topics in r by whether they have their known id.
func (t *Tracker) compare(r *kmsg.MetadataResponse) (same, changed []string) {
	for _, topic := range r.Topics {
		if topic.Topic == nil {
			continue
		}
		if id, ok := t.ids.Load(*topic.Topic); id == topic.TopicID {
			same = append(same, *topic.Topic)
		} else if ok {
			changed = append(changed, *topic.Topic)
		}
	}
	return same, changed
}

func requestMetadata(ctx context.Context, to kmsg.Requestor, topics []string) (*kmsg.MetadataResponse, error) {
	q := kmsg.NewPtrMetadataRequest() // kadm would use cached metadata
	for _, name := range topics {
		q.Topics = append(q.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	return q.RequestWith(ctx, to)
}

// Resume makes a consumer read a new topic of the same name: the given partitions, or else all of them,
// as after its start.
func Resume(client *kgo.Client, topic string, partitions map[int32]kgo.Offset) {
	client.PurgeTopicsFromConsuming(topic)
	if len(partitions) > 0 {
		client.AddConsumePartitions(map[string]map[int32]kgo.Offset{topic: partitions})
		return
	}
	client.AddConsumeTopics(topic)
	client.ForceMetadataRefresh() // a consumer with a pattern must find the topic itself
}

// Follow checks and resumes the topics of a consumer until its client is closed. Partitions that the
// client has selected with ConsumePartitions resume at their start.
func (t *Tracker) Follow(client *kgo.Client) {
	selected, _ := client.OptValue(kgo.ConsumePartitions).(map[string]map[int32]kgo.Offset)
	starts := map[string]map[int32]kgo.Offset{}
	for topic, partitions := range selected {
		starts[topic] = map[int32]kgo.Offset{}
		for n := range partitions {
			starts[topic][n] = kgo.NewOffset().AtStart()
		}
	}
	go func() {
		for ctx := client.Context(); ctx.Err() == nil; {
			replaced, _ := t.Check(ctx, client, client.GetConsumeTopics()...)
			for _, topic := range replaced {
				Resume(client, topic, starts[topic])
			}
			select {
			case <-time.After(Interval):
			case <-ctx.Done():
			}
		}
	}()
}
