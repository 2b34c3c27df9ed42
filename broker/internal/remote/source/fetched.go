package source

import (
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/protocol/messageset"
	"weir/protocol/response"
)

// readPartitions calls each for the partitions of the response.
func (f *Fetcher) readPartitions(each func(p *Fetched)) error {
	f.converted = f.converted[:0]
	f.aborted = f.aborted[:0]
	var p Fetched
	for i := range f.r.Topics {
		topic := &f.r.Topics[i]
		p.Topic = topic.Topic
		if f.r.Version >= topicIDs {
			name, ok := f.session.names[topic.TopicID]
			if !ok {
				continue
			}
			p.Topic = name
		}
		for j := range topic.Partitions {
			if err := f.readPartition(&p, &topic.Partitions[j]); err != nil {
				return err
			}
			each(&p)
		}
	}
	return nil
}

func (f *Fetcher) readPartition(p *Fetched, a *kmsg.FetchResponseTopicPartition) error {
	p.Partition = a.Partition
	p.Code = protocol.Code(a.ErrorCode)
	p.Start = a.LogStartOffset
	p.HighWatermark = a.HighWatermark
	p.LastStable = a.LastStableOffset
	p.DivergingEpoch = a.DivergingEpoch.Epoch
	p.DivergingEnd = a.DivergingEpoch.EndOffset
	first := len(f.aborted)
	for _, t := range a.AbortedTransactions {
		f.aborted = append(f.aborted, Aborted{t.ProducerID, t.FirstOffset})
	}
	p.Aborted = f.aborted[first:]
	size, old := measureWhole(a.RecordBatches)
	p.Records = a.RecordBatches[:size]
	if !old {
		return nil
	}
	at := len(f.converted)
	var err error
	if f.converted, err = messageset.AppendBatches(f.converted, p.Records, response.MaxSize); err != nil {
		return fmt.Errorf("%s-%d: %w", p.Topic, p.Partition, err)
	}
	p.Records = f.converted[at:]
	return nil
}

// Positions in a batch, and in a message of an older format.
const (
	posSize     = 8
	posMagic    = 16
	sizePrefix  = 12
	batchFormat = 2
)

// measureWhole returns the size of the complete batches or messages in a response, whose end can be
// cut off. old is true if there are messages of format 0 or 1, which are as old as the topic.
func measureWhole(run []byte) (size int, old bool) {
	for len(run)-size > posMagic {
		b := run[size:]
		n := sizePrefix + int64(int32(binary.BigEndian.Uint32(b[posSize:])))
		if n > int64(len(b)) || n < sizePrefix {
			break
		}
		old = old || b[posMagic] < batchFormat
		size += int(n)
	}
	return size, old
}
