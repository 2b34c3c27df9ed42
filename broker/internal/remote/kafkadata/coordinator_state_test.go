package kafkadata

import (
	"context"
	"errors"
	"testing"

	"weir/broker/internal/replication/remotelog"
	"weir/protocol"
	"weir/protocol/record"
)

// oneBatch is a partition of Kafka with a single record.
type oneBatch struct {
	remotelog.Part
	batch []byte
}

func (oneBatch) End() int64 { return 1 }

func (p oneBatch) Read(_ context.Context, _ *remotelog.Range, to *remotelog.Batches) error {
	to.Records = record.Data{Pieces: []record.Piece{{Bytes: p.batch, N: len(p.batch)}}, Size: len(p.batch)}
	return nil
}

// The state of Kafka's coordinators is written with new CRCs, which would hide damage.
func TestCorruptStateIsRejected(t *testing.T) {
	var builder record.Builder
	builder.Add(0, nil, []byte("offset"))
	b := builder.Bytes()
	b[len(b)-2] ^= 1
	err := readFrom(oneBatch{batch: b}, 0, func(record.Batch) error { return nil })
	if !errors.Is(err, protocol.ErrMalformed) {
		t.Errorf("got %v, want a wrong CRC", err)
	}
}
