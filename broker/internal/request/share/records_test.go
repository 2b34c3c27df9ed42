package share

import (
	"errors"
	"testing"

	"weir/protocol"
	"weir/protocol/record"
)

// A dead letter gets a new CRC, so it must not copy a corrupt record.
func TestCorruptRecordIsNotCopied(t *testing.T) {
	var builder record.Builder
	builder.Add(0, nil, []byte("value"))
	b := builder.Bytes()
	b[len(b)-2] ^= 1
	d := record.Data{Pieces: []record.Piece{{Bytes: b, N: len(b)}}, Size: len(b)}
	_, err := forEachRecord(&d, 0, 0, func(r *record.Record) { t.Errorf("got the value %q", r.Value) })
	if !errors.Is(err, protocol.CorruptMessage) {
		t.Errorf("got %v, want CORRUPT_MESSAGE", err)
	}
}
