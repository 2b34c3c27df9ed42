package cluster

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client/producer"
	"weir/protocol/record"
)

// AnyPartition marks a record whose partition the client has not chosen.
const AnyPartition = -1

// missingPartition replaces the partition of a record if the topic does not have it.
const missingPartition = -2

// batchBytes is how many bytes a partition gets before the next one gets records without keys. It
// is the default batch.size of Kafka's producer.
const batchBytes = 16 << 10

// maxBuffered limits the records of all clients together that wait for brokers, in bytes. Streams
// pause when it is reached.
const maxBuffered = 64 << 20

// producerOptions returns the options of the client that produces records.
func producerOptions() []kgo.Opt {
	return []kgo.Opt{
		producer.DefaultCompression(),
		kgo.RecordPartitioner(partitioner{}),
		kgo.AllowAutoTopicCreation(),
		kgo.MetadataMinAge(retryPause),
		kgo.ProducerLinger(0), // a client waits for the answer
		kgo.MaxBufferedBytes(maxBuffered),
		kgo.AllowIdempotentProduceCancellation(), // see patience
	}
}

// partitioner uses the partition that a record has, and chooses one as Kafka's producer does if the
// record has none.
type partitioner struct{}

func (partitioner) ForTopic(topic string) kgo.TopicPartitioner {
	// With a limit of 0 bytes, it chooses again for each record without a key.
	chooser := kgo.UniformBytesPartitioner(0, true, true, nil).ForTopic(topic)
	return &partitionerOfTopic{TopicBackupPartitioner: chooser.(kgo.TopicBackupPartitioner)}
}

// partitionerOfTopic counts bytes as Kafka's BuiltInPartitioner does: with the header of each batch.
// Clients that wait for each response get a batch per record, so headers can be most of the bytes.
type partitionerOfTopic struct {
	kgo.TopicBackupPartitioner
	sticky    int // the partition for records without keys
	remaining int // how many more bytes it gets

	last        int  // the partition of the last record
	lastCounted bool // that record went to sticky because it has no key
	repeats     bool // the next call is for the same record
}

func (p *partitionerOfTopic) RequiresConsistency(r *kgo.Record) bool {
	return r.Partition != AnyPartition || p.TopicBackupPartitioner.RequiresConsistency(r)
}

// OnNewBatch implements kgo.TopicPartitionerOnNewBatch. The client calls it if the last record
// starts a batch, and then asks for the partition of that record again.
func (p *partitionerOfTopic) OnNewBatch() {
	p.repeats = true
	if p.lastCounted {
		p.remaining -= record.HeaderSize
	}
}

func (p *partitionerOfTopic) PartitionByBackup(r *kgo.Record, n int, backup kgo.TopicBackupIter) int {
	if p.repeats {
		p.repeats = false
		return p.last
	}
	p.lastCounted = false
	switch {
	case int(r.Partition) >= n:
		r.Partition = missingPartition
		return missingPartition // the client fails the record
	case r.Partition != AnyPartition:
		p.last = int(r.Partition)
	case r.Key != nil:
		p.last = p.TopicBackupPartitioner.PartitionByBackup(r, n, backup)
	default:
		if p.remaining <= 0 || p.sticky >= n {
			p.sticky, p.remaining = p.TopicBackupPartitioner.PartitionByBackup(r, n, backup), batchBytes
		}
		p.remaining -= keylessSize(r)
		p.last, p.lastCounted = p.sticky, true
	}
	return p.last
}

// keylessSize returns the encoded size of a record without a key at the start of a batch.
func keylessSize(r *kgo.Record) int {
	withLength := func(n int) int { return kbin.VarintLen(int32(n)) + n }
	size := 4 // attributes, timestamp delta, offset delta and the null key
	size += withLength(len(r.Value)) + kbin.VarintLen(int32(len(r.Headers)))
	for _, h := range r.Headers {
		size += withLength(len(h.Key)) + withLength(len(h.Value))
	}
	return withLength(size)
}
