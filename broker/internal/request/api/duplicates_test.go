package api

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The length of a list decides how it is searched.
func TestNamedTwice(t *testing.T) {
	for _, others := range []int{0, 100, maxPlaces} {
		q := &kmsg.ProduceRequest{}
		add := func(name string, partitions ...int32) {
			topic := kmsg.ProduceRequestTopic{Topic: name}
			for _, p := range partitions {
				topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: fmt.Appendf(nil, "%d", len(q.Topics))})
			}
			q.Topics = append(q.Topics, topic)
		}
		add("a", 0, 1)
		for i := range others {
			add(fmt.Sprint(i), 0)
		}
		add("b", 0)
		add("a", 1, 2)
		mergeProducedPartitions(q)
		a := q.Topics[0]
		if len(q.Topics) != others+2 || len(a.Partitions) != 3 {
			t.Fatalf("with %d other topics: got %d topics, and %d partitions of topic a", others, len(q.Topics), len(a.Partitions))
		}
		if string(a.Partitions[0].Records) != "0" || string(a.Partitions[1].Records) != fmt.Sprint(others+2) {
			t.Errorf("with %d other topics: got partitions %+v", others, a.Partitions)
		}
	}
}

// Clients send partitions in any order.
func many(topics, partitions int) *kmsg.ProduceRequest {
	q := &kmsg.ProduceRequest{Topics: make([]kmsg.ProduceRequestTopic, topics)}
	for i := range q.Topics {
		q.Topics[i].Topic = fmt.Sprint("topic", i)
		for p := range partitions {
			q.Topics[i].Partitions = append(q.Topics[i].Partitions, kmsg.ProduceRequestTopicPartition{Partition: int32(p * 7 % partitions)})
		}
	}
	return q
}

func TestOnceAllocatesNothing(t *testing.T) {
	for _, q := range []*kmsg.ProduceRequest{many(1, 1), many(2, maxPairs), many(1, maxPlaces/2), many(maxPlaces/2, 1)} {
		if n := testing.AllocsPerRun(100, func() { mergeProducedPartitions(q) }); n != 0 {
			t.Errorf("%d topics of %d partitions: %v allocations, want 0", len(q.Topics), len(q.Topics[0].Partitions), n)
		}
	}
}

func BenchmarkMergeProducedPartitions(b *testing.B) {
	for _, n := range []int{1, 8, 32, 500} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			q := many(1, n)
			b.ReportAllocs()
			for b.Loop() {
				mergeProducedPartitions(q)
			}
		})
	}
}
