package api

import (
	"hash/maphash"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Kafka reads the partitions of some requests into a map. If a request names a partition twice, the
// last one counts, and a topic that is named twice has one entry in the response. The functions
// below convert requests to that form. Real clients do not send such requests, so only the search
// for duplicates is fast.

// Up to maxPairs elements, all pairs are compared. Up to maxPlaces / 2, the search needs no
// allocation.
const (
	maxPairs  = 8
	maxPlaces = 1024
)

func hasDuplicates[T any, K comparable](all []T, key func(*T) K) bool {
	if len(all) > maxPairs {
		return len(all) > maxPlaces/2 || hasManyDuplicates(all, key)
	}
	for i := 1; i < len(all); i++ {
		k := key(&all[i])
		for j := range i {
			if key(&all[j]) == k {
				return true
			}
		}
	}
	return false
}

var placeSeed = maphash.MakeSeed()

// hasManyDuplicates does the same with a hash table on the stack. A place in the table has the
// index of an element plus one, or 0.
func hasManyDuplicates[T any, K comparable](all []T, key func(*T) K) bool {
	var places [maxPlaces]uint16
	for i := range all {
		k := key(&all[i])
		place := maphash.Comparable(placeSeed, k) % maxPlaces
		for places[place] != 0 {
			if key(&all[places[place]-1]) == k {
				return true
			}
			place = (place + 1) % maxPlaces
		}
		places[place] = uint16(i + 1)
	}
	return false
}

// mergeDuplicates keeps one element for each key, in place. It puts the result of merge for all
// elements with that key where the first one was.
func mergeDuplicates[T any, K comparable](all []T, key func(*T) K, merge func(first, next T) T) []T {
	if len(all) < 2 || !hasDuplicates(all, key) {
		return all
	}
	at := make(map[K]int)
	out := all[:0]
	for i := range all {
		k := key(&all[i])
		if j, ok := at[k]; ok {
			out[j] = merge(out[j], all[i])
			continue
		}
		at[k] = len(out)
		out = append(out, all[i])
	}
	return out
}

func keepNext[T any](_, next T) T { return next }

type topicKey struct {
	name string
	id   [16]byte
}

func mergeProducedPartitions(q *kmsg.ProduceRequest) {
	q.Topics = mergeDuplicates(q.Topics, func(t *kmsg.ProduceRequestTopic) topicKey {
		return topicKey{t.Topic, t.TopicID}
	},
		func(first, next kmsg.ProduceRequestTopic) kmsg.ProduceRequestTopic {
			first.Partitions = append(first.Partitions, next.Partitions...)
			return first
		})
	for i := range q.Topics {
		t := &q.Topics[i]
		t.Partitions = mergeDuplicates(t.Partitions, func(p *kmsg.ProduceRequestTopicPartition) int32 {
			return p.Partition
		}, keepNext[kmsg.ProduceRequestTopicPartition])
	}
}

func mergeDeletedPartitions(q *kmsg.DeleteRecordsRequest) {
	q.Topics = mergeDuplicates(q.Topics, func(t *kmsg.DeleteRecordsRequestTopic) string {
		return t.Topic
	},
		func(first, next kmsg.DeleteRecordsRequestTopic) kmsg.DeleteRecordsRequestTopic {
			first.Partitions = append(first.Partitions, next.Partitions...)
			return first
		})
	for i := range q.Topics {
		t := &q.Topics[i]
		t.Partitions = mergeDuplicates(t.Partitions,
			func(p *kmsg.DeleteRecordsRequestTopicPartition) int32 {
				return p.Partition
			},
			keepNext[kmsg.DeleteRecordsRequestTopicPartition])
	}
}

// mergeListedPartitions returns the partitions that a request names more than once. Kafka refuses
// them, with one entry for each.
func mergeListedPartitions(q *kmsg.ListOffsetsRequest) map[topicPartition]bool {
	twice := duplicatePartitions(q)
	q.Topics = mergeDuplicates(q.Topics, func(t *kmsg.ListOffsetsRequestTopic) string { return t.Topic },
		func(first, next kmsg.ListOffsetsRequestTopic) kmsg.ListOffsetsRequestTopic {
			first.Partitions = append(first.Partitions, next.Partitions...)
			return first
		})
	for i := range q.Topics {
		t := &q.Topics[i]
		t.Partitions = mergeDuplicates(t.Partitions,
			func(p *kmsg.ListOffsetsRequestTopicPartition) int32 {
				return p.Partition
			}, keepNext[kmsg.ListOffsetsRequestTopicPartition])
	}
	return twice
}
