package producer

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/text/doubt"
	"weir/internal/text/quantity"
	"weir/protocol/record"
)

// Check rejects a record that brokers would reject for its key or its timestamp. They reject its whole
// batch, and cannot say which line of an input is the cause.
func (l *Limits) Check(r *kgo.Record) error {
	if l.needsKey && r.Key == nil {
		return errors.New("the record has no key, which a compacted topic requires")
	}
	if r.Timestamp.IsZero() || r.Timestamp.UnixMilli() == -1 { // the current time, or none
		return nil
	}
	var direction, config string
	switch ahead := r.Timestamp.UnixMilli() - time.Now().UnixMilli(); {
	case l.after.isExceeded(ahead):
		direction, config = "future", l.after.config
	case l.before.isExceeded(-ahead):
		direction, config = "past", l.before.config
	default:
		return nil
	}
	return doubt.New(fmt.Sprintf("timestamp %s is further in the %s than the topic's %s allows",
		r.Timestamp.UTC().Format(time.RFC3339), direction, config),
		doubt.Choice{To: "give all records the current time", Flag: "--current-time"})
}

// CheckPartition rejects a partition that cannot acknowledge a write with acks=all at present. A producer would
// retry until its timeout.
func (l *Limits) CheckPartition(p kadm.PartitionDetail) error {
	var problem string
	switch needed := min(l.minInSync, int64(len(p.Replicas))); { // as in Kafka
	case p.Leader < 0:
		problem = "is offline"
	case int64(len(p.ISR)) < needed:
		problem = fmt.Sprintf("has %s, and min.insync.replicas requires %d", quantity.Of(len(p.ISR), "in-sync replica"), needed)
	default:
		return nil
	}
	for i, broker := range p.OfflineReplicas {
		problem += fmt.Sprintf("%s its replica on broker %d is offline", []string{":", ","}[min(i, 1)], broker)
	}
	return fmt.Errorf("partition %d of topic %s %s. Try again when it has recovered", p.Partition, p.Topic, problem)
}

// IgnoreTimestamps leaves it to the brokers, and to their clocks, whether they accept a timestamp.
func (l *Limits) IgnoreTimestamps() { l.before, l.after = limit{}, limit{} }

// CheckSize rejects a record that a Writer with DefaultCompression cannot make fit the topic. It compresses
// large records to find that out, so it is for callers that must know before they write anything.
func (l *Limits) CheckSize(r *kgo.Record) error {
	const fieldsOverhead = 32 // exceeds what Size omits of a record
	most := int64(Size(r) + fieldsOverhead + record.HeaderSize)
	if !l.batch.isExceeded(most) && !l.decompressed.isExceeded(most) {
		return nil
	}
	encoded := encodeAlone(r)
	if !l.batch.isExceeded(int64(record.HeaderSize + len(encoded))) {
		return nil // it is sent without compression
	}
	length, _ := binary.Varint(encoded)
	if l.decompressed.isExceeded(length) {
		return l.decompressed.explainSize(length, "")
	}
	// The broker checks the batch that it receives, and again after it has applied the topic's codec.
	codecs := []string{"gzip"}
	switch l.compression {
	case "uncompressed":
		return l.batch.explainSize(int64(record.HeaderSize+len(encoded)), "")
	case "snappy", "lz4", "zstd":
		codecs = append(codecs, l.compression)
	}
	for _, name := range codecs {
		codec, _ := Codec(name)
		compressor, err := kgo.DefaultCompressor(codec...)
		if err != nil {
			return err
		}
		compressed, _ := compressor.Compress(new(bytes.Buffer), encoded)
		if size := int64(record.HeaderSize + len(compressed)); l.batch.isExceeded(size) {
			return l.batch.explainSize(size, " even with "+name)
		}
	}
	return nil
}

func (l limit) explainSize(size int64, how string) error {
	return fmt.Errorf("the record is too large for the topic: it needs %d bytes%s, and %s is %d. Raise that config, "+
		"or shorten the record", size, how, l.config, l.value)
}

// encodeAlone returns a record as it is in a batch of its own.
func encodeAlone(r *kgo.Record) []byte {
	headers := make([]record.Header, len(r.Headers))
	for i, h := range r.Headers {
		headers[i] = record.Header(h)
	}
	var batch record.Builder
	batch.Add(0, r.Key, r.Value, headers...)
	return batch.Bytes()[record.HeaderSize:]
}
