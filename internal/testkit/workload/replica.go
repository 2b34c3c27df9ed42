package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// replica is a broker's copy of a partition, which must be complete from start to end.
type replica struct {
	broker     int32
	start, end int64
	batches    []Batch
}

// contents returns the records by offset.
func (r replica) contents() map[int64]string {
	return r.describe(r.start, r.end, func(*Batch) string { return "" })
}

// describe returns the records in a range of offsets, each after a description of its batch.
func (r replica) describe(from, to int64, head func(*Batch) string) map[int64]string {
	described := map[int64]string{}
	for i := range r.batches {
		b := &r.batches[i]
		prefix := head(b)
		for _, record := range b.records {
			if offset := b.FirstOffset + int64(record.OffsetDelta); from <= offset && offset < to {
				described[offset] = prefix + content(record.Key, record.Value)
			}
		}
	}
	return described
}

// latestValues returns the last value of each key that is not deleted, with its offset. Records of
// aborted and of open transactions do not count.
func (r replica) latestValues(from int64) map[string]string {
	values, seen := map[string]string{}, map[string]bool{}
	commits := map[int64]bool{} // by producer: whether its next marker commits
	for _, b := range slices.Backward(r.batches) {
		for _, record := range slices.Backward(b.records) {
			switch key, offset := string(record.Key), b.FirstOffset+int64(record.OffsetDelta); {
			case b.Attributes&controlFlag != 0:
				commits[b.ProducerID] = key == "\x00\x00\x00\x01"
			case b.Attributes&transactionalFlag != 0 && !commits[b.ProducerID], seen[key], offset < from:
			default:
				if seen[key] = true; record.Value != nil {
					values[key] = fmt.Sprint(offset, " ", string(record.Value))
				}
			}
		}
	}
	return values
}

// compare checks the order of each replica's batches, and compares each pair where both have records.
func compare(replicas []replica, compacted bool) error {
	for i, r := range replicas {
		next := r.start
		for j, b := range r.batches {
			if j > 0 && b.FirstOffset < r.batches[j-1].Next() || b.FirstOffset > next && !compacted {
				return fmt.Errorf("on broker %d, a batch begins at offset %d, want %d", r.broker, b.FirstOffset, next)
			}
			next = max(next, b.Next())
		}
		for _, other := range replicas[:i] {
			if err := comparePair(other, r, compacted); err != nil {
				return fmt.Errorf("brokers %d and %d differ at %w", other.broker, r.broker, err)
			}
		}
	}
	return nil
}

// comparePair allows for independent compaction, which removes records and changes timestamps and CRCs.
func comparePair(a, b replica, compacted bool) error {
	head := func(b *Batch) string {
		head := fmt.Sprintf("epoch %d, producer %d/%d, sequence %d, ", b.PartitionLeaderEpoch, b.ProducerID, b.ProducerEpoch, b.FirstSequence)
		if !compacted {
			head += fmt.Sprintf("CRC %x, ", uint32(b.CRC))
		}
		return head
	}
	from, to := max(a.start, b.start), min(a.end, b.end)
	x, y := a.describe(from, to, head), b.describe(from, to, head)
	if compacted {
		maps.DeleteFunc(x, func(offset int64, _ string) bool { return y[offset] == "" })
		maps.DeleteFunc(y, func(offset int64, _ string) bool { return x[offset] == "" })
	}
	if err := difference(x, y); err != nil {
		return fmt.Errorf("offset %w", err)
	}
	if compacted && a.end == b.end {
		if err := difference(a.latestValues(from), b.latestValues(from)); err != nil {
			return fmt.Errorf("key %w", err)
		}
	}
	return nil
}

// difference describes the lowest key at which two maps differ.
func difference[K cmp.Ordered](a, b map[K]string) error {
	if maps.Equal(a, b) {
		return nil
	}
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	key := slices.Min(slices.DeleteFunc(keys, func(key K) bool { return a[key] == b[key] }))
	return fmt.Errorf("%#v: %.200q and %.200q", key, a[key], b[key])
}

// compareAll compares the replicas that read returns for each partition of the cluster.
func compareAll(ctx context.Context, client *kgo.Client, read func(topic kmsg.MetadataResponseTopic, p kmsg.MetadataResponseTopicPartition, configs map[string]string) ([]replica, error)) error {
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, client)
	if err != nil {
		return fmt.Errorf("list the topics: %w", err)
	}
	var errs []error
	for _, topic := range metadata.Topics {
		configs, err := describeConfigs(ctx, client, *topic.Topic)
		if err != nil {
			return fmt.Errorf("describe topic %s: %w", *topic.Topic, err)
		}
		for _, p := range topic.Partitions {
			replicas, err := read(topic, p, configs)
			if err == nil {
				err = compare(replicas, strings.Contains(configs["cleanup.policy"], "compact"))
			}
			if err != nil {
				errs = append(errs, fmt.Errorf("%s-%d: %w", *topic.Topic, p.Partition, err))
			}
			if len(errs) == reportedPerKind || err != nil && ctx.Err() != nil {
				return errors.Join(errs...)
			}
		}
	}
	return errors.Join(errs...)
}
