package requests_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/broker/internal/tests/testbed"
	"weir/protocol/record"
)

// configure sets settings of a group or a broker.
func (m *sharer) configure(typ kmsg.ConfigResourceType, name string, settings ...string) {
	m.t.Helper()
	q := kmsg.NewPtrIncrementalAlterConfigsRequest()
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: typ, ResourceName: name}
	for i := 0; i < len(settings); i += 2 {
		r.Configs = append(r.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: settings[i], Value: &settings[i+1]})
	}
	q.Resources = append(q.Resources, r)
	if r := answerTo[*kmsg.IncrementalAlterConfigsResponse](m, q); r.Resources[0].ErrorCode != 0 {
		m.t.Fatalf("%+v", r)
	}
}

// letters fetches the records of partition 0 of a topic, as "key=value" and their headers.
func (m *sharer) letters(topic string) (got []string) {
	m.t.Helper()
	p := kmsg.NewFetchRequestTopicPartition()
	p.PartitionMaxBytes = 1 << 20
	q := kmsg.NewPtrFetchRequest()
	q.Version, q.ReplicaID, q.MaxBytes = 11, -1, 1<<20
	q.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	for _, t := range answerTo[*kmsg.FetchResponse](m, q).Topics {
		for rest := t.Partitions[0].RecordBatches; len(rest) > 0; {
			b, next, err := record.Next(rest)
			if err != nil {
				m.t.Fatal(err)
			}
			rest = next
			if err := record.Records(b, func(r *record.Record) bool {
				line := fmt.Sprintf("%s=%s", r.Key, r.Value)
				r.EachHeader(func(key, value []byte) bool {
					line += fmt.Sprintf(" %s=%s", strings.TrimPrefix(string(key), "__dlq.errors."), value)
					return true
				})
				got = append(got, line)
				return true
			}); err != nil {
				m.t.Fatal(err)
			}
		}
	}
	return got
}

// Records that a member rejects are copied to the group's dead-letter topic, which is created for
// them. The headers are those of Kafka 4.4. The broker's settings apply at once.
func TestDeadLetters(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, brokertest.Set("share.coordinator.state.topic.num.partitions", "1"))
	m := newSharer(t, b.Addr(), "a")
	m.configure(kmsg.ConfigResourceTypeBroker, "", "errors.deadletterqueue.auto.create.topics.enable", "true", "errors.deadletterqueue.topic.name.prefix", "dead.")
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Version, create.Topics = 4, []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: 1, ReplicationFactor: 1}}
	answerTo[*kmsg.CreateTopicsResponse](m, create)
	m.configure(kmsg.ConfigResourceTypeGroupConfig, "g", "share.auto.offset.reset", "earliest", "errors.deadletterqueue.topic.name", "dead.g", "errors.deadletterqueue.copy.record.enable", "true")
	var batch record.Builder
	for i := range 10 {
		batch.Add(time.Now().UnixMilli(), []byte("k"), fmt.Append(nil, i), record.Header{Key: "own"})
	}
	answerTo[*kmsg.ProduceResponse](m, testbed.ProduceRequest(9, "t", batch.Bytes()))
	m.join()
	m.fetch()
	const accept, reject = 1, 3
	if request, code := m.acknowledge(m.next, acked(0, 2, accept), acked(3, 4, reject), acked(5, 8, accept), acked(9, 9, reject)); request != 0 || code != 0 {
		t.Fatalf("acknowledge: %v, %v", request, code)
	}
	var want, got []string
	for _, i := range []int{3, 4, 9} {
		want = append(want, fmt.Sprintf("k=%d topic=t partition=0 offset=%d group=g delivery.count=1 message=Offset rejected by client.", i, i))
	}
	testbed.Await(t, "not all dead letters", func() string { return strings.Join(got, "\n") }, func() bool {
		got = m.letters("dead.g")
		return len(got) >= len(want)
	})
	if !slices.Equal(got, want) {
		t.Errorf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}
