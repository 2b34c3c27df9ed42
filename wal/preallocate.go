package wal

import "os"

// Limits for the disk space that a file gets before its records.
const (
	aheadAfter = 4 << 20 // the bytes that must have been written since the file was opened
	maxAhead   = 8 << 20
	// aheadMargin is the last part of a segment, which gets no blocks ahead, so that a full segment has
	// none to free. On a file system that discards freed blocks, that would make the append which
	// rolls the segment wait for the disk, behind the syncs of other segments.
	aheadMargin = 4 << 20
)

// blocksAhead allocates the blocks of a busy file in large steps. Otherwise ext4 reserves each
// block by itself during the write, which is a tenth of the processor time of a broker under full
// load. The size of the file does not change. The unused blocks are at most a quarter of what was
// written, and are freed when the file is closed. After a crash, they stay with the file.
type blocksAhead struct {
	file    *os.File // nil if the file gets no blocks ahead
	written int64
	end     int64 // the position up to which the file has blocks; 0 if it has none ahead
}

// prepareWrite is called before n bytes are written at pos, to a file that can grow to limit. Errors
// do not matter, because the write allocates what is missing.
func (a *blocksAhead) prepareWrite(d *Dir, pos, n, limit int64) {
	a.written += n
	if a.file == nil || a.written < aheadAfter || pos+n <= a.end {
		return
	}
	ahead := min(a.written/4, maxAhead, limit-max(aheadMargin, n)-pos-n)
	if ahead <= 0 {
		a.end = 0 // this write uses up the blocks
		return
	}
	if a.end == 0 && !isOnExt4(a.file) {
		a.file = nil
		return
	}
	a.end = pos + n + ahead
	if d.space.allocate(d, ahead) == nil {
		allocateBlocks(a.file, pos, n+ahead)
	}
}

// freeUnused is called before the file is closed. A truncation to its own size frees the blocks
// after the end of a file.
func (a *blocksAhead) freeUnused() {
	if a.end > 0 {
		freeBlocks(a.file)
	}
	*a = blocksAhead{}
}
