package segments

import (
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"slices"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/protocol"
	"weir/protocol/record"
)

// NNN.snapshot has the producers at offset NNN. All integers are big-endian:
//
//	version int16 = 1, CRC-32C of the rest uint32
//	n int32, then n producers: id int64, epoch int16, last sequence number int32,
//	        last offset int64, delta of the last offset int32, timestamp int64,
//	        coordinator epoch int32, first offset of the ongoing transaction int64
const (
	snapshotHead     = 10
	snapshotProducer = 46
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// parseSnapshot returns the state of the producers. ok is false if the file is damaged.
func parseSnapshot(data []byte) (state *partition.PastState, ok bool) {
	be := binary.BigEndian
	if len(data) < snapshotHead || be.Uint16(data) != 1 ||
		be.Uint32(data[2:]) != crc32.Checksum(data[6:], castagnoli) ||
		int64(be.Uint32(data[6:]))*snapshotProducer != int64(len(data)-snapshotHead) {
		return nil, false
	}
	var all []partition.PastProducer
	for data = data[snapshotHead:]; len(data) > 0; data = data[snapshotProducer:] {
		all = append(all, partition.PastProducer{
			ID:               int64(be.Uint64(data)),
			Epoch:            int16(be.Uint16(data[8:])),
			LastSequence:     int32(be.Uint32(data[10:])),
			LastOffset:       int64(be.Uint64(data[14:])),
			OffsetDelta:      int32(be.Uint32(data[22:])),
			TimestampMs:      int64(be.Uint64(data[26:])),
			CoordinatorEpoch: int32(be.Uint32(data[34:])),
			TxnFirst:         int64(be.Uint64(data[38:])),
		})
	}
	return partition.PastStateOf(all), true
}

// StateAt implements remotelog.Stateful. Only the state at the end is known.
func (p *Part) StateAt(_ context.Context, offset int64) ([]byte, error) {
	if offset != p.end {
		return nil, nil
	}
	if p.state != nil {
		return p.state, nil
	}
	state, err := p.stateBefore(offset)
	if err != nil {
		return nil, err
	}
	return state.Encode(), nil
}

// stateBefore returns the state of producers at an offset where a batch begins. It reads the newest
// snapshot, and the headers after it. Kafka writes a snapshot when it stops. So if there are none,
// there were no producers with an id, except after a kill.
func (p *Part) stateBefore(offset int64) (*partition.PastState, error) {
	for _, at := range slices.Backward(p.snapshots) {
		if at > offset {
			continue
		}
		data, err := p.readFile(fileName(at, stateSuffix))
		if isMissing(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		if state, ok := parseSnapshot(data); ok {
			return state, p.replay(state, at, offset)
		}
	}
	state := partition.PastStateOf(nil)
	if len(p.snapshots) == 0 && !p.replays {
		return state, nil
	}
	return state, p.replay(state, 0, offset)
}

// replay adds the batches from an offset to below another to the state.
func (p *Part) replay(state *partition.PastState, from, to int64) error {
	if from >= to {
		return nil
	}
	return p.eachBatch(from, func(b record.Batch) bool {
		if b.BaseOffset() >= to {
			return false
		}
		state.AddBatch(b)
		return true
	})
}

// eachBatch calls fn for each batch from an offset on, until fn returns false. Like partition.Log,
// it passes only the header, or the whole of a marker. It skips messages of format 0 and 1, and
// ends where a segment is damaged.
func (p *Part) eachBatch(from int64, fn func(b record.Batch) bool) error {
	if len(p.segments) == 0 {
		return nil
	}
	for _, s := range p.segments[p.findSegment(from):] {
		more, err := p.eachBatchIn(s, from, fn)
		if err != nil || !more {
			return err
		}
	}
	return nil
}

func (p *Part) eachBatchIn(s *segment, from int64, fn func(b record.Batch) bool) (more bool, err error) {
	file, size, err := p.openSegment(s)
	if err != nil {
		return false, err
	}
	defer file.Close()
	position, err := p.seek(s, file, size, from)
	if err != nil {
		return false, err
	}
	for w := p.newWalk(s, file, position, size); ; {
		u, err := w.step()
		if err == io.EOF {
			return true, nil
		}
		if errors.Is(err, protocol.ErrMalformed) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
		if u.magic < 2 || u.next <= from {
			continue
		}
		b := u.batch
		if b.Control() && u.size <= record.MaxMarker {
			data, err := w.load(u.position, int(u.size))
			if err != nil {
				return false, err
			}
			b = record.Batch(data[:u.size])
		}
		if !fn(b) {
			return false, nil
		}
	}
}

var _ remotelog.Stateful = (*Part)(nil)
