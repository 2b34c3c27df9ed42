package controller

import (
	"bytes"
	"encoding/binary"
	"iter"
	"maps"
	"slices"
)

// batchVersion is the format of a batch. A batch is this byte, the term of the decision, the number
// of records, and for each record its length and the bytes of AppendRecord. All numbers are
// uvarints.
const batchVersion = 1

// AppendBatch encodes records that were decided in a term as one atomic batch. It adds no checksum;
// the caller protects the stored bytes.
func AppendBatch(b []byte, term uint64, records []Record) []byte {
	b = append(b, batchVersion)
	b = binary.AppendUvarint(b, term)
	b = binary.AppendUvarint(b, uint64(len(records)))
	var scratch []byte
	for _, rec := range records {
		scratch = AppendRecord(scratch[:0], rec)
		b = binary.AppendUvarint(b, uint64(len(scratch)))
		b = append(b, scratch...)
	}
	return b
}

// DecodeBatch decodes what AppendBatch wrote. It returns the errors of DecodeRecord, and keeps no
// reference to b.
func DecodeBatch(b []byte) (term uint64, records []Record, err error) {
	err = walkBatch(b, func(t uint64, n int) {
		term = t
		records = make([]Record, 0, n)
	}, func(b []byte) error {
		rec, err := DecodeRecord(b)
		records = append(records, rec)
		return err
	})
	if err != nil {
		return 0, nil, err
	}
	return term, records, nil
}

// CheckBatch checks the types and versions of the records in a batch. Its error says whether a
// newer binary wrote one of them. It calls about for records that identify the metadata, brokers
// and users, and does not decode the others.
func CheckBatch(b []byte, about func(Record)) error {
	return walkBatch(b, func(uint64, int) {}, func(b []byte) error {
		rec, _, err := recordHeader(&reader{b: b})
		if err != nil {
			return err
		}
		switch rec.(type) {
		case *BootstrapRecord, *FeatureLevelRecord, *RegisterBrokerRecord, *UnregisterBrokerRecord,
			*SCRAMRecord, *RemoveSCRAMRecord, *ACLRecord, *RemoveACLRecord:
			if rec, err = DecodeRecord(b); err == nil {
				about(rec)
			}
		case *ConfigRecord:
			if bytes.Contains(b, []byte(originName)) || bytes.Contains(b, []byte(storageName)) {
				if rec, err = DecodeRecord(b); err == nil && isLineageRecord(rec) {
					about(rec)
				}
			}
		}
		return err
	})
}

func walkBatch(b []byte, header func(term uint64, n int), record func(b []byte) error) error {
	r := reader{b: b}
	version := r.next(1)
	if r.err == nil && version[0] != batchVersion {
		return &UnknownRecordError{Frame: uint64(version[0])}
	}
	term, size := binary.Uvarint(r.b)
	if size <= 0 {
		r.fail("bad term")
		return r.err
	}
	r.b = r.b[size:]
	n := r.uvarint()
	if n > uint64(len(r.b)) {
		r.fail("more records than bytes")
	}
	if r.err != nil {
		return r.err
	}
	header(term, int(n))
	for ; n > 0; n-- {
		rec := r.next(r.plainLength())
		if r.err != nil {
			return r.err
		}
		if err := record(rec); err != nil {
			return err
		}
	}
	if len(r.b) > 0 {
		r.fail("bytes after the batch")
	}
	return r.err
}

// Records iterates over the records of a snapshot: they build this image from an empty one. Merge
// them in batches of any size, with the offset and epoch of this image.
func (m *Image) Records() iter.Seq[Record] {
	return func(yield func(Record) bool) {
		if m.ClusterID != "" && !yield(&BootstrapRecord{ClusterID: m.ClusterID}) {
			return
		}
		for _, name := range slices.Sorted(maps.Keys(m.features)) {
			if !yield(&FeatureLevelRecord{Name: name, Level: m.features[name]}) {
				return
			}
		}
		for _, b := range m.brokers {
			if !yield(b.newRecord()) {
				return
			}
		}
		for t := range m.Topics() {
			if !yield(&TopicRecord{Name: t.Name, TopicID: t.ID}) {
				return
			}
			for id, p := range t.Partitions {
				if !yield(p.newRecord(t.ID, int32(id))) {
					return
				}
			}
		}
		if !m.yieldConfigs(yield) || !m.yieldQuotas(yield) || !m.yieldSecurity(yield) {
			return
		}
		if m.nextProducerID > 0 {
			yield(&ProducerIDsRecord{
				BrokerID:       -1,
				BrokerEpoch:    -1,
				NextProducerID: m.nextProducerID,
			})
		}
	}
}

func (m *configTable) yieldConfigs(yield func(Record) bool) bool {
	for r, c := range m.Configs() {
		for _, name := range slices.Sorted(maps.Keys(c)) {
			value := c[name]
			if !yield(&ConfigRecord{
				ResourceType: r.Type,
				ResourceName: r.Name,
				Name:         name,
				Value:        &value,
			}) {
				return false
			}
		}
	}
	return true
}

func (b *Broker) newRecord() *RegisterBrokerRecord {
	return &RegisterBrokerRecord{
		BrokerID:     b.ID,
		Incarnation:  b.Incarnation,
		BrokerEpoch:  b.Epoch,
		Endpoints:    b.Endpoints,
		Features:     b.Features,
		Rack:         b.Rack,
		Fenced:       b.Fenced,
		ShuttingDown: b.ShuttingDown,
		LogDirs:      b.LogDirs,
		Cordoned:     b.Cordoned,
	}
}

func (p *Partition) newRecord(topic [16]byte, id int32) *PartitionRecord {
	return &PartitionRecord{
		PartitionID:         id,
		TopicID:             topic,
		Replicas:            p.Replicas,
		ISR:                 p.ISR,
		Removing:            p.Removing,
		Adding:              p.Adding,
		Leader:              p.Leader,
		LeaderRecoveryState: p.recoveryState(),
		LeaderEpoch:         p.LeaderEpoch,
		PartitionEpoch:      p.PartitionEpoch,
		Directories:         p.Directories,
		ELR:                 p.ELR,
		LastELR:             p.LastELR,
	}
}

func (p *Partition) recoveryState() int8 {
	if p.Recovering {
		return 1
	}
	return 0
}
