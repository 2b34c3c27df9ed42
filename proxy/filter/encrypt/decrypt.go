package encrypt

import (
	"bytes"
	"context"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"

	"weir/protocol/record"
)

// maxFetched limits the decompressed size of a batch in the log, which may be older than the
// filter.
const maxFetched = 1 << 30

var errUnencrypted = errors.New("the value is not encrypted, and the filter does not pass such values")

// batchError tells which batch cannot be decrypted.
type batchError struct {
	first, next int64 // its first offset, and the one after its last
	cause       error
}

func (e *batchError) Error() string { return e.cause.Error() }
func (e *batchError) Unwrap() error { return e.cause }

// isFinal reports whether the batch cannot be decrypted later either.
func (e *batchError) isFinal() bool {
	var key *unusable
	return errors.Is(e.cause, errUnreadable) || errors.As(e.cause, &key)
}

// errUnreadable is wrapped by the errors that are due to the records themselves.
var errUnreadable = errors.New("the records are unreadable")

// missingKey is the error for a value whose data key is not in memory.
type missingKey struct{ name keyName }

func (*missingKey) Error() string { return "the data key is not in memory" }

// decryptRecords appends the decrypted form of the batches in a response to out, without an
// incomplete batch at the end. With an error, which is a *batchError, it returns the batches before
// that one.
func (f *Filter) decryptRecords(ctx context.Context, out []byte, topic string, records []byte) ([]byte, error) {
	f.matches.Add(1)
	if f.leavesToEarlier(topic) {
		return append(out, records...), nil
	}
	w := workers.Get().(*worker)
	defer w.release()
	w.filter = f
	w.topic = f.boundName(topic)
	for len(records) >= record.HeaderSize {
		size := 12 + int64(int32(binary.BigEndian.Uint32(records[8:])))
		if size > int64(len(records)) {
			break
		}
		first := int64(binary.BigEndian.Uint64(records))
		if size < 17 {
			return out, &batchError{first, first + 1, fmt.Errorf("%w: impossible size", errUnreadable)}
		}
		entry := records[:size]
		records = records[size:]
		if entry[16] < 2 { // a message of a cluster before Kafka 0.11
			if !w.filter.passUnencrypted {
				return out, &batchError{first, first + 1, fmt.Errorf("%w: %w", errUnreadable, errUnencrypted)}
			}
			out = append(out, entry...)
			continue
		}
		b, _, err := record.Next(entry)
		if err != nil {
			return out, &batchError{first, first + 1, fmt.Errorf("%w: %w", errUnreadable, err)}
		}
		if b.Control() || b.Count() == 0 {
			out = append(out, b...)
			continue
		}
		if out, err = w.decryptBatch(ctx, out, b); err != nil {
			return out, &batchError{first, b.NextOffset(), err}
		}
	}
	return out, nil
}

// decryptBatch appends the decrypted form of a batch to dst. It gets missing data keys between
// attempts, because record.AppendRewritten must not wait.
func (w *worker) decryptBatch(ctx context.Context, dst []byte, b record.Batch) ([]byte, error) {
	if !b.CheckCRC() {
		return dst, fmt.Errorf("%w: the batch has a wrong CRC", errUnreadable)
	}
	for {
		out, err := record.AppendRewritten(dst, b, maxFetched, w.openRecord)
		var missing *missingKey
		switch {
		case err == nil:
			return out, nil
		case !errors.As(err, &missing):
			return dst, fmt.Errorf("%w: %w", errUnreadable, err)
		}
		if _, err := w.filter.keys.get(ctx, missing.name); err != nil {
			return dst, err
		}
	}
}

// openingKey is the data key of the previous value. The next value usually has the same.
type openingKey struct {
	wrapped []byte
	cipher  cipher.AEAD
}

// openRecord decrypts a record.
func (w *worker) openRecord(r *record.Record) (changed bool, err error) {
	if r.HeaderCount > 0 && len(w.filter.headers) > 0 {
		w.headers, err = changeHeaders(w.headers[:0], r, w.filter.headers, func(name, value []byte) ([]byte, error) {
			w.bind(w.topic, name, r.Key)
			return w.openValue(&w.header, value)
		})
		if err != nil {
			return false, err
		}
		r.Headers = w.headers
		changed = true
	}
	if r.Value == nil {
		return changed, nil
	}
	w.bind(w.topic, nil, r.Key)
	changed = changed || isEncrypted(r.Value)
	r.Value, err = w.openValue(&w.value, r.Value)
	return changed, err
}

// openValue returns the decrypted form of a value, in the buffer. bind was called for the value.
func (w *worker) openValue(buffer *[]byte, value []byte) ([]byte, error) {
	if !isEncrypted(value) {
		if w.filter.passUnencrypted {
			return value, nil
		}
		return nil, errUnencrypted
	}
	e, err := parseEnvelope(value)
	if err != nil {
		return nil, err
	}
	if w.opening.cipher == nil || !bytes.Equal(w.opening.wrapped, e.wrapped) {
		name := keyName{topic: w.topic, wrapped: string(e.wrapped)}
		k := w.filter.keys.find(name)
		if k == nil {
			return nil, &missingKey{name}
		}
		w.opening.wrapped = append(w.opening.wrapped[:0], e.wrapped...)
		w.opening.cipher = k.cipher
	}
	*buffer, err = w.open((*buffer)[:0], w.opening.cipher, e)
	return *buffer, err
}

// place is where a batch is in the cluster.
type place struct {
	topic     string
	partition int32
	offset    int64
}

// places remembers what was reported.
type places struct {
	mu   sync.Mutex
	seen map[place]bool
}

// maxPlaces bounds the memory for places. Forgotten ones are reported again.
const maxPlaces = 1 << 10

// isNew reports whether it is called for a place for the first time.
func (p *places) isNew(at place) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.seen[at] {
		return false
	}
	if p.seen == nil || len(p.seen) >= maxPlaces {
		p.seen = map[place]bool{}
	}
	p.seen[at] = true
	return true
}
