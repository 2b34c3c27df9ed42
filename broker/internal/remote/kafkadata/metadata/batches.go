package metadata

import (
	"encoding/binary"
	"errors"
	"io"
	"os"

	"weir/protocol/record"
	"weir/wal"
	"weir/wal/vfs"
)

// The types of control records in the metadata (org.apache.kafka.common.record.ControlRecordType).
const (
	controlSnapshotHeader int16 = 3
	controlSnapshotFooter int16 = 4
)

// eachBatch calls fn for the batches of a file, up to the first one that is cut or damaged. The
// batch is valid during the call.
func eachBatch(fsys vfs.FS, path string, fn func(record.Batch) error) error {
	f, err := fsys.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	batches := wal.NewBatches(io.NewSectionReader(f, 0, info.Size()), false)
	for {
		_, b, err := batches.Next()
		if errors.Is(err, io.EOF) || errors.Is(err, wal.ErrCorrupt) || err == nil && !b.CheckCRC() {
			return nil
		}
		if err == nil {
			err = fn(b)
		}
		if err != nil {
			return err
		}
	}
}

// controlType returns the type of the first record in a control batch, and -1 for other batches.
func controlType(b record.Batch) int16 {
	kind := int16(-1)
	if b.Control() {
		// a malformed batch has no type
		_ = record.Records(b, func(r *record.Record) bool {
			if len(r.Key) >= 4 {
				kind = int16(binary.BigEndian.Uint16(r.Key[2:]))
			}
			return false
		})
	}
	return kind
}
