package metadata

import (
	"encoding/binary"
	"fmt"
	"io"
	"iter"

	"weir/config"
	"weir/controller"
	"weir/protocol"
	"weir/protocol/record"
)

// maxBatch is the size from which a checkpoint begins another batch. Kafka accepts 8 MiB.
const maxBatch = 256 << 10

// CheckpointName returns the name of a checkpoint with the state before an offset of the log, which
// has ended in an epoch. At offset 0, Kafka would take the records for its first settings, and
// append them to its log.
func CheckpointName(offset int64, epoch int32) string {
	return fmt.Sprintf("%020d-%010d.checkpoint", offset, epoch)
}

// The types of the control records that describe a dynamic quorum (KIP-853).
const (
	controlKRaftVersion int16 = 5
	controlVoters       int16 = 6
)

// Voter is a controller of a dynamic quorum.
type Voter struct {
	ID        int32
	Directory protocol.UUID // directory.id of its metadata directory
	Endpoint  config.Endpoint
}

// WriteCheckpoint writes a checkpoint from which Kafka can start without a log. The level of
// metadata.version must come first among the records. Without voters, Kafka needs them in
// controller.quorum.voters.
func WriteCheckpoint(w io.Writer, records iter.Seq[controller.Record], nowMs int64, voters ...Voter) error {
	c := checkpoint{out: w, nowMs: nowMs}
	// Each value begins with its version, 0, and ends without tagged fields.
	header := binary.BigEndian.AppendUint64(make([]byte, 2, 11), uint64(nowMs))
	if err := c.writeControl(controlSnapshotHeader, append(header, 0)); err != nil {
		return err
	}
	if len(voters) > 0 {
		if err := c.writeControl(controlKRaftVersion, []byte{0, 0, 0, 1, 0}); err != nil { // kraft.version=1
			return err
		}
		if err := c.writeControl(controlVoters, encodeVoters(voters)); err != nil {
			return err
		}
	}
	var value []byte
	for rec := range records {
		value = controller.AppendRecord(value[:0], rec)
		c.batch.Add(nowMs, nil, value)
		if c.batch.Size() >= maxBatch {
			if err := c.writeBatch(); err != nil {
				return err
			}
		}
	}
	if c.batch.Count() > 0 {
		if err := c.writeBatch(); err != nil {
			return err
		}
	}
	return c.writeControl(controlSnapshotFooter, []byte{0, 0, 0})
}

// encodeVoters returns Kafka's VotersRecord, version 0.
func encodeVoters(voters []Voter) []byte {
	b := binary.AppendUvarint(make([]byte, 2), uint64(len(voters))+1)
	for _, v := range voters {
		b = binary.BigEndian.AppendUint32(b, uint32(v.ID))
		b = append(b, v.Directory[:]...)
		b = append(b, 2) // an array with one endpoint
		for _, text := range []string{v.Endpoint.Name, v.Endpoint.Host} {
			b = append(binary.AppendUvarint(b, uint64(len(text))+1), text...)
		}
		b = append(binary.BigEndian.AppendUint16(b, uint16(v.Endpoint.Port)), 0)
		b = append(b, 0, 0, 0, 1, 0) // it supports kraft.version 0 to 1
		b = append(b, 0)
	}
	return append(b, 0)
}

// checkpoint is a checkpoint that is being written.
type checkpoint struct {
	out   io.Writer
	nowMs int64
	batch record.Builder
}

// writeControl writes a control batch with one record.
func (c *checkpoint) writeControl(kind int16, value []byte) error {
	c.batch.Control = true
	c.batch.Add(c.nowMs, binary.BigEndian.AppendUint16(make([]byte, 2, 4), uint16(kind)), value)
	err := c.writeBatch()
	c.batch.Control = false
	return err
}

// writeBatch writes the records that were added, and begins the next batch.
func (c *checkpoint) writeBatch() error {
	_, err := c.out.Write(c.batch.Bytes())
	c.batch.BaseOffset += int64(c.batch.Count())
	c.batch.Reset()
	return err
}
