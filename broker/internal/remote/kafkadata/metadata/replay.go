package metadata

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"weir/controller"
	"weir/protocol"
	"weir/protocol/record"
)

// The API keys of records that only Kafka writes (org.apache.kafka.common.metadata).
const (
	keyFenceBroker          = 7
	keyUnfenceBroker        = 8
	keyNoOp                 = 20
	keyZkMigrationState     = 21
	keyBeginTransaction     = 23
	keyEndTransaction       = 24
	keyAbortTransaction     = 25
	keyRegisterController   = 27
	keyClearELR             = 28
	keyUnregisterController = 29
)

// replay builds an image from Kafka's records.
type replay struct {
	image *controller.Image
	next  int64 // the offset of the next record
	epoch int32

	pending []controller.Record // not in the image yet
	// transaction has the records since BeginTransaction. They count only if it ends.
	transaction   []controller.Record
	inTransaction bool
}

func newReplay() *replay { return &replay{image: controller.NewImage()} }

// addLogBatch replays a batch of the log.
func (r *replay) addLogBatch(b record.Batch) error {
	if b.NextOffset() <= r.next {
		return nil // the checkpoint has it
	}
	if err := r.addBatch(b); err != nil {
		return err
	}
	r.next, r.epoch = b.NextOffset(), b.LeaderEpoch()
	return nil
}

// addBatch replays a batch, except for control records, which concern only the controllers.
func (r *replay) addBatch(b record.Batch) error {
	if b.Control() {
		return nil
	}
	var failed error
	err := record.Records(b, func(rec *record.Record) bool {
		if failed = r.addRecord(rec.Value); failed != nil {
			failed = fmt.Errorf("offset %d: %w", rec.Offset, failed)
		}
		return failed == nil
	})
	return errors.Join(err, failed)
}

func (r *replay) addRecord(value []byte) error {
	switch keyOf(value) {
	case keyNoOp, keyFenceBroker, keyUnfenceBroker, keyZkMigrationState, keyRegisterController,
		keyUnregisterController:
		return nil
	case keyBeginTransaction:
		r.transaction, r.inTransaction = nil, true
		return nil
	case keyEndTransaction:
		r.pending = append(r.pending, r.transaction...)
		r.transaction, r.inTransaction = nil, false
		return nil
	case keyAbortTransaction:
		r.transaction, r.inTransaction = nil, false
		return nil
	case keyClearELR:
		return r.clearELR(value)
	}
	rec, err := controller.DecodeRecord(value)
	if unknown := (*controller.UnknownRecordError)(nil); errors.As(err, &unknown) {
		return fmt.Errorf("record of type %d, version %d: %w", unknown.Key, unknown.Version, errTooNew)
	}
	if err != nil {
		return err
	}
	if f, ok := rec.(*controller.FeatureLevelRecord); ok && f.Name == controller.MetadataVersion {
		if known, _ := controller.SupportedFeature(f.Name); f.Level > known.Max {
			return fmt.Errorf("metadata.version %d: %w", f.Level, errTooNew)
		}
	}
	addDirectories(rec)
	if r.inTransaction {
		r.transaction = append(r.transaction, rec)
	} else {
		r.pending = append(r.pending, rec)
	}
	return nil
}

// keyOf returns the API key of an encoded record, which follows the version of the frame.
func keyOf(value []byte) uint64 {
	_, n := binary.Uvarint(value)
	key, _ := binary.Uvarint(value[max(n, 0):])
	return key
}

// addDirectories adds the directories of replicas to records from before Kafka 3.7, which have
// none.
func addDirectories(rec controller.Record) {
	switch rec := rec.(type) {
	case *controller.PartitionRecord:
		if len(rec.Directories) != len(rec.Replicas) {
			rec.Directories = make([]protocol.UUID, len(rec.Replicas))
		}
	case *controller.PartitionChangeRecord:
		if rec.Replicas != nil && len(rec.Directories) != len(rec.Replicas) {
			rec.Directories = make([]protocol.UUID, len(rec.Replicas))
		}
	}
}

// clearELR removes the eligible leader replicas of the topic that a ClearElrRecord names, or of all
// topics.
func (r *replay) clearELR(value []byte) error {
	if err := r.merge(); err != nil {
		return err
	}
	// The frame, the key and the version take a byte each, as does the length of the name plus 1.
	// An empty name has only the count of tagged fields behind it.
	name := ""
	if len(value) > 4 {
		length, n := binary.Uvarint(value[3:])
		if n <= 0 || length == 0 || length-1 > uint64(len(value)-3-n) {
			return fmt.Errorf("%w: name of a topic in a ClearElrRecord", protocol.ErrMalformed)
		}
		name = string(value[3+n:][:length-1])
	}
	for t := range r.image.Topics() {
		if name != "" && name != t.Name {
			continue
		}
		for id, p := range t.Partitions {
			if len(p.ELR)+len(p.LastELR) > 0 {
				r.pending = append(r.pending, &controller.PartitionChangeRecord{
					PartitionID:         int32(id),
					TopicID:             t.ID,
					Leader:              controller.NoLeaderChange,
					LeaderRecoveryState: -1,
					ELR:                 []int32{},
					LastELR:             []int32{},
				})
			}
		}
	}
	return nil
}

// merge adds the pending records to the image.
func (r *replay) merge() error {
	sortPartitions(r.pending)
	image, _, err := controller.Merge(r.image, r.pending, r.next, r.epoch)
	r.image, r.pending = image, nil
	return err
}

// sortPartitions sorts the partitions of each new topic. A cluster that came from ZooKeeper has
// them in any order.
func sortPartitions(records []controller.Record) {
	for len(records) > 0 {
		first, ok := records[0].(*controller.PartitionRecord)
		n := 1
		for ; ok && n < len(records); n++ {
			if p, same := records[n].(*controller.PartitionRecord); !same || p.TopicID != first.TopicID {
				break
			}
		}
		slices.SortFunc(records[:n], func(a, b controller.Record) int {
			return int(a.(*controller.PartitionRecord).PartitionID -
				b.(*controller.PartitionRecord).PartitionID)
		})
		records = records[n:]
	}
}

// finish returns the image. A transaction without an end does not count.
func (r *replay) finish() (*controller.Image, error) {
	err := r.merge()
	return r.image, err
}
