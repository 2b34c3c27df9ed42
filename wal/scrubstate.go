package wal

import (
	"encoding/binary"
	"hash/crc32"

	"weir/internal/sys/direntry"
	"weir/wal/vfs"
)

// scrubName is the file with a directory's ScrubState. It has the CRC-32C of the rest (4 bytes),
// CompleteMs, BeganMs and Offset (8 bytes each, little-endian), and Log. It is not synced: without
// it, the scrub starts again.
const (
	scrubName = direntry.ScrubCheckpoint
	scrubHead = 28
)

// ScrubState is the progress of the scrub of a directory. Times are in milliseconds since 1970.
type ScrubState struct {
	CompleteMs int64 // when the last complete pass began, or 0
	BeganMs    int64 // when the current pass began, or 0
	// The current pass continues at this offset of this log.
	Log    string
	Offset int64
}

// ScrubState returns the saved state, or the zero value if there is no valid one.
func (d *Dir) ScrubState() ScrubState {
	le := binary.LittleEndian
	b, err := vfs.ReadFile(d.fs, d.path+"/"+scrubName)
	if err != nil || len(b) < scrubHead || le.Uint32(b) != crc32.Checksum(b[4:], castagnoli) {
		return ScrubState{}
	}
	return ScrubState{
		CompleteMs: int64(le.Uint64(b[4:])), BeganMs: int64(le.Uint64(b[12:])),
		Offset: int64(le.Uint64(b[20:])), Log: string(b[scrubHead:]),
	}
}

// SaveScrubState saves the state. Calls must not overlap.
func (d *Dir) SaveScrubState(s ScrubState) error {
	le := binary.LittleEndian
	b := make([]byte, 4, scrubHead+len(s.Log))
	for _, n := range [...]int64{s.CompleteMs, s.BeganMs, s.Offset} {
		b = le.AppendUint64(b, uint64(n))
	}
	b = append(b, s.Log...)
	le.PutUint32(b, crc32.Checksum(b[4:], castagnoli))
	return writeWhole(d.fs, d.path+"/"+scrubName, b, false)
}
