package wal

import "os"

// Limits for the disk space that a file gets before its records.
const (
	aheadAfter = 4 << 20 // the bytes that must have been written since the file was opened
	maxAhead   = 8 << 20
)

// blocksAhead allocates the blocks of a busy file in large steps. Otherwise ext4 reserves each
// block by itself during the write, which is a tenth of the processor time of a broker under full
// load. The size of the file does not change. The unused blocks are at most a quarter of what was
// written, and are freed when the file is closed. After a crash, they stay with the file.
type blocksAhead struct {
	file    *os.File // nil if the file gets no blocks ahead
	written int64
	end     int64 // the position up to which the file has blocks; 0 if it has got none ahead
}

// prepareWrite is called before n bytes are written at pos. Errors do not matter, because the write
// allocates what is missing.
func (a *blocksAhead) prepareWrite(d *Dir, pos, n int64) {
	a.written += n
	if a.file == nil || a.written < aheadAfter || pos+n <= a.end {
		return
	}
	if a.end == 0 && !isOnExt4(a.file) {
		a.file = nil
		return
	}
	ahead := min(a.written/4, maxAhead)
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
