package mask

import (
	"context"
	"errors"
	"slices"

	"weir/protocol"
	"weir/protocol/record"
	"weir/schema"
	"weir/schema/serde"
)

// maxBatch limits the decompressed size of a batch. No broker accepts a larger one.
const maxBatch = 1 << 30

// header is the name of the header that says why a record has lost its key or value.
const header = "weir-mask"

// masks has the paths for the records of a topic. Both are empty if nothing is masked.
type masks struct {
	key, value []path
	rules      []*rule // that have the paths
	topic      topicNames
	failures   failures // in the current partition
}

// failures are the records that cannot be masked.
type failures struct {
	count  int
	offset int64  // of the last one
	why    string // without the record's contents
}

func (m *masks) isEmpty() bool { return len(m.key)+len(m.value) == 0 }

// masker masks records, and keeps its buffers.
type masker struct {
	editor
	subject subject // of the key or value that is being masked
	key     []byte  // the masked key of the current record
	data    []byte  // the last masked data that has a schema
	// The size of the keys and values in the batch, and of the largest of them.
	unpacked, largest int
}

// maxKept is the size of the records up to which a masker is used again. Each connection may have a
// masker, so those with larger buffers would fill the memory.
const maxKept = 1 << 20

func newMasker(secret []byte) *masker {
	// An empty key or value must not become null.
	return &masker{editor: editor{hasher: newHasher(secret), out: []byte{}}, key: []byte{}}
}

// maskBatches appends a run of batches with masked records to out. If it cannot, it returns the
// error code for the partition. It takes the unpacked size of the records from room, and leaves out
// the batches for which there is no room.
func (f *Filter) maskBatches(
	ctx context.Context, out, batches []byte, all *masks, room *int,
) ([]byte, protocol.Code) {
	for len(batches) >= record.HeaderSize && *room > 0 {
		if record.Batch(batches).Magic() < 2 {
			return nil, protocol.UnsupportedForMessageFormat
		}
		if record.Batch(batches).Size() > len(batches) {
			break // brokers send the beginning of a batch if the response has no room for more
		}
		b, rest, err := record.Next(batches)
		if err != nil || !b.CheckCRC() {
			return nil, protocol.CorruptMessage
		}
		batches = rest
		if b.Control() {
			out = append(out, b...)
			continue
		}
		if out, err = f.appendMasked(ctx, out, b, all, room); err != nil {
			if isWaiting(err) {
				return nil, protocol.ReplicaNotAvailable // consumers try again
			}
			return nil, protocol.CorruptMessage
		}
	}
	return out, protocol.None
}

// appendMasked appends a masked batch. If a schema is missing, it asks the registry, and begins the
// batch again.
func (f *Filter) appendMasked(
	ctx context.Context, out []byte, b record.Batch, all *masks, room *int,
) ([]byte, error) {
	var loaded []schemaKey
	for before := all.failures; ; all.failures = before {
		m := f.maskers.Get().(*masker)
		masked, err := record.AppendRewritten(out, b, maxBatch, func(r *record.Record) (bool, error) {
			return f.maskRecord(m, r, all)
		})
		*room -= m.unpacked
		f.keepMasker(m)
		missing, ok := errors.AsType[*missingSchema](err)
		if !ok {
			return masked, err
		}
		// With many schemas, the first can expire while the others are loaded.
		if slices.Contains(loaded, missing.key) && f.schemas.keepLast(missing.key) {
			continue
		}
		if !f.schemas.load(ctx, missing.key) {
			return out, err
		}
		loaded = append(loaded, missing.key)
	}
}

// keepMasker keeps a masker for the next batch, unless its buffers may be large.
func (f *Filter) keepMasker(m *masker) {
	if m.largest > maxKept {
		return
	}
	m.in = nil // it belongs to the batch
	m.unpacked, m.largest = 0, 0
	f.maskers.Put(m)
}

// errUnreadable stops the consumer at a record that cannot be masked.
var errUnreadable = errors.New("a record cannot be masked")

// maskRecord masks the key and the value of a record. Null stays null.
func (f *Filter) maskRecord(m *masker, r *record.Record, all *masks) (changed bool, err error) {
	m.unpacked += len(r.Key) + len(r.Value)
	m.largest = max(m.largest, len(r.Key), len(r.Value))
	if len(all.key) > 0 && r.Key != nil {
		m.subject = subject{all.topic, true}
		key, keyChanged, err := f.maskPart(m, all.key, r.Key, schema.LastHeader(r, schema.KeyHeader))
		if err != nil {
			if err = f.noteUnreadable(r, all, "key", err); err != nil {
				return false, err
			}
			r.Key = nil
		} else {
			m.key = append(m.key[:0], key...) // the editor needs the buffer of key for the value
			r.Key = m.key
		}
		changed = keyChanged || r.Key == nil
	}
	if len(all.value) > 0 && r.Value != nil {
		m.subject = subject{all.topic, false}
		value, valueChanged, err := f.maskPart(m, all.value, r.Value, schema.LastHeader(r, schema.ValueHeader))
		if err != nil {
			if err = f.noteUnreadable(r, all, "value", err); err != nil {
				return false, err
			}
			value = nil
		}
		r.Value = value
		changed = changed || valueChanged || value == nil
	}
	return changed, nil
}

// noteUnreadable counts a record whose key or value cannot be masked. It returns an error if the record
// must wait for its schema, is omitted, or stops the consumer. Otherwise it adds a header with the reason.
func (f *Filter) noteUnreadable(r *record.Record, all *masks, part string, why error) error {
	if isWaiting(why) {
		return why
	}
	if all.failures.count == 0 || all.failures.offset != r.Offset { // both parts can be unreadable
		all.failures.count++
	}
	all.failures.offset, all.failures.why = r.Offset, "the "+part+" is "+why.Error()
	switch f.unreadable {
	case "omit":
		return record.ErrOmit
	case "error":
		return errUnreadable
	}
	r.AddHeader(header, []byte(all.failures.why))
	return nil
}

// maskData masks data without an id header. The error completes the sentence "the value is ...".
func (f *Filter) maskData(m *masker, paths []path, data []byte) ([]byte, bool, error) {
	if len(data) == 0 || data[0] != 0 { // no JSON begins with a zero byte
		return m.maskJSON(paths, data)
	}
	id, ok := serde.SchemaID(data)
	if !ok || f.schemas == nil {
		return nil, false, errNotJSON
	}
	format, err := f.schemas.find(schemaKey{schema.ID{Number: id}, m.subject})
	if err != nil {
		return nil, false, err
	}
	content, changed, err := format.mask(&m.editor, paths, data[schemaIDSize:])
	if err != nil || !changed {
		return data, false, err
	}
	m.data = append(m.data[:0], data[:schemaIDSize]...)
	m.data = append(m.data, content...)
	return m.data, true, nil
}

// schemaIDSize is the length of a zero byte and the id of a schema, with which data begins.
const schemaIDSize = 5
