package replica

import (
	"errors"
	"sync"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
	"weir/protocol/messageset"
	"weir/protocol/record"
)

// convertRecords replaces the batches that were read with a message set, for a client before Kafka
// 0.11. If no record is left for the client, such as after the marker of a transaction, the
// function reads on: the client cannot skip these offsets itself.
func (m *Manager) convertRecords(
	id partition.ID, q *partition.ReadRequest, res *partition.ReadResult,
) {
	next := *q
	for res.Code == protocol.None && res.Records.Size > 0 {
		reserved := 2*res.Records.Size + res.Records.Size/8 // the batches and their messages
		if q.Converted != nil && !q.Converted.Reserve(reserved) {
			break
		}
		set, end, err := convertBatches(&res.Records, q)
		if len(set) == 0 {
			set = nil
		}
		if q.Converted != nil {
			q.Converted.Settle(reserved, cap(set))
		}
		if err != nil {
			refuseRead(conversionCode(err), res)
			return
		}
		if len(set) > 0 {
			res.Records.Release()
			res.Records.Pieces = append(res.Records.Pieces, record.Piece{Bytes: set, N: len(set)})
			res.Records.Size = len(set)
			return
		}
		if end <= next.Offset {
			break
		}
		next.Offset = end
		next.FromWait = true
		res.Records.Release()
		m.read(id, &next, res)
	}
	res.Records.Release()
}

func conversionCode(err error) protocol.Code {
	if errors.Is(err, messageset.ErrZstd) {
		return protocol.UnsupportedCompressionType
	}
	if errors.Is(err, protocol.ErrMalformed) {
		return protocol.CorruptMessage
	}
	return protocol.UnknownServerError
}

// readBuffers has buffers for the batches that are being converted.
var readBuffers = sync.Pool{New: func() any { return new([]byte) }}

// maxKeptRead is the largest buffer that is used again.
const maxKeptRead = 4 << 20

// convertBatches returns the records from the request's offset on as a message set, and the offset
// after the last batch.
func convertBatches(d *record.Data, q *partition.ReadRequest) (set []byte, end int64, err error) {
	buffer := readBuffers.Get().(*[]byte)
	defer func() {
		if cap(*buffer) > maxKeptRead {
			*buffer = nil
		}
		readBuffers.Put(buffer)
	}()
	data, err := ReadAll(d, buffer)
	if err == nil { // the messages get new CRCs, so the client could not detect damage
		data, _, err = record.CheckPrefix(data)
	}
	if err != nil {
		return nil, 0, err
	}
	set = make([]byte, 0, len(data)+len(data)/8)
	magic := int8(q.Format - partition.MessagesV0)
	for len(data) > 0 {
		var b record.Batch
		if b, data, err = record.Next(data); err != nil {
			return nil, 0, err
		}
		end = b.NextOffset()
		if set, err = messageset.AppendMessages(set, b, magic, q.Offset); err != nil {
			return nil, 0, err
		}
	}
	return set, end, nil
}
