package metadata

import (
	"encoding/binary"
	"fmt"
	"io"
	"iter"

	"weir/controller"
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

// WriteCheckpoint writes a checkpoint from which Kafka can start without a log. The level of
// metadata.version must come first among the records.
func WriteCheckpoint(w io.Writer, records iter.Seq[controller.Record], nowMs int64) error {
	c := checkpoint{out: w, nowMs: nowMs}
	// Each value begins with its version, 0, and ends without tagged fields.
	header := binary.BigEndian.AppendUint64(make([]byte, 2, 11), uint64(nowMs))
	if err := c.writeControl(controlSnapshotHeader, append(header, 0)); err != nil {
		return err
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
