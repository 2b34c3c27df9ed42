package wal

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"
	"slices"

	"weir/internal/sys/descriptor"
	"weir/wal/vfs"
)

// A sidecar describes a sealed segment, so that a start reads 72 bytes instead of up to 64 MiB of
// data. All integers are little-endian. The first number is the position of a field, the last one
// its size:
//
//	 0 magic "Wix3"          4    4 CRC-32C of bytes 8..72   4
//	 8 first entry           8   16 entry after the last one 8
//	24 size of the data      8   32 base offset              8
//	40 next offset           8   48 largest timestamp        8
//	56 number of points      4   60 CRC-32C of the points    4
//	64 number of entries     8   72 points
//
//	point: offset 8, largest timestamp before the point 8, and in 8 bytes:
//	position (34 bits), number of entries before the point (28 bits), kind (2 bits)
//
// If a point has prefixes, a trailer follows: the prefixes of each point (2), and the CRC-32C of the
// points and these numbers (4). Earlier versions write no trailer, and rebuild an index that has one.
//
// After a compaction, there are fewer entries than the first two entry fields suggest. The data is
// followed by one zero byte for each missing entry.
//
// A sidecar is only used below the checkpoint, and only if its sizes and indexes match those of the
// neighbouring files.
//
// The magic "Wix2" marks a sidecar of an earlier version. It has the same layout, but includes the
// timestamps of batches that compaction has emptied, and has no points for them: see isOutdated.
const (
	sidecarSuffix = ".idx"
	sidecarMagic1 = 0x32786957
	sidecarMagic  = 0x33786957
	sidecarHead   = 72
	sidecarPoint  = 24
	entryShift    = 34
	kindShift     = 62
)

// sidecarInfo contains the fixed fields.
type sidecarInfo struct {
	index, after uint64
	entries      uint64
	size         int64
	base, next   int64
	maxTs        int64
	points       int
	pointsCRC    uint32
	old          bool // the sidecar has sidecarMagic1
}

func (l *Log) sidecarPath(index uint64) string {
	return l.path + "/" + segmentName(index) + sidecarSuffix
}

func encodeSidecar(info sidecarInfo, pts []point) []byte {
	info.points = len(pts)
	b := make([]byte, sidecarHead, sidecarHead+(sidecarPoint+2)*len(pts)+crc32.Size)
	for _, pt := range pts {
		b = binary.LittleEndian.AppendUint64(b, uint64(pt.offset))
		b = binary.LittleEndian.AppendUint64(b, uint64(pt.maxBefore))
		b = binary.LittleEndian.AppendUint64(b,
			uint64(pt.pos)|uint64(pt.entry)<<entryShift|uint64(pt.kind)<<kindShift)
	}
	le := binary.LittleEndian
	le.PutUint32(b, sidecarMagic)
	le.PutUint64(b[8:], info.index)
	le.PutUint64(b[16:], info.after)
	le.PutUint64(b[24:], uint64(info.size))
	le.PutUint64(b[32:], uint64(info.base))
	le.PutUint64(b[40:], uint64(info.next))
	le.PutUint64(b[48:], uint64(info.maxTs))
	le.PutUint32(b[56:], uint32(info.points))
	le.PutUint64(b[64:], info.entries)
	le.PutUint32(b[60:], crc32.Checksum(b[sidecarHead:], castagnoli))
	le.PutUint32(b[4:], crc32.Checksum(b[8:sidecarHead], castagnoli))
	if !slices.ContainsFunc(pts, func(pt point) bool { return pt.prefixes > 0 }) {
		return b
	}
	for _, pt := range pts {
		b = le.AppendUint16(b, pt.prefixes)
	}
	return le.AppendUint32(b, crc32.Checksum(b[sidecarHead:], castagnoli))
}

func decodeSidecarHead(b []byte) (info sidecarInfo, ok bool) {
	le := binary.LittleEndian
	if len(b) < sidecarHead || le.Uint32(b[4:]) != crc32.Checksum(b[8:sidecarHead], castagnoli) {
		return info, false
	}
	magic := le.Uint32(b)
	if magic != sidecarMagic && magic != sidecarMagic1 {
		return info, false
	}
	info = sidecarInfo{
		index:   le.Uint64(b[8:]),
		after:   le.Uint64(b[16:]),
		size:    int64(le.Uint64(b[24:])),
		base:    int64(le.Uint64(b[32:])),
		next:    int64(le.Uint64(b[40:])),
		maxTs:   int64(le.Uint64(b[48:])),
		entries: le.Uint64(b[64:]),
		points: int(
			le.Uint32(b[56:]),
		),
		pointsCRC: le.Uint32(b[60:]),
		old:       magic == sidecarMagic1,
	}
	return info, info.index+info.entries <= info.after
}

func decodePoints(b []byte, info sidecarInfo) ([]point, bool) {
	size := info.points * sidecarPoint
	if len(b) < size || crc32.Checksum(b[:size], castagnoli) != info.pointsCRC {
		return nil, false
	}
	trailer := b[size:]
	if n := 2 * info.points; len(trailer) > 0 && (len(trailer) != n+crc32.Size ||
		crc32.Update(info.pointsCRC, castagnoli, trailer[:n]) != binary.LittleEndian.Uint32(trailer[n:])) {
		return nil, false
	}
	pts := make([]point, info.points)
	for i := range pts {
		p := b[i*sidecarPoint:]
		at := binary.LittleEndian.Uint64(p[16:])
		pts[i] = point{
			offset:    int64(binary.LittleEndian.Uint64(p)),
			maxBefore: int64(binary.LittleEndian.Uint64(p[8:])),
			pos:       int64(at & (1<<entryShift - 1)),
			entry:     uint32(at >> entryShift & (1<<(kindShift-entryShift) - 1)),
			kind:      pointKind(at >> kindShift),
		}
		if len(trailer) > 0 {
			pts[i].prefixes = binary.LittleEndian.Uint16(trailer[2*i:])
		}
	}
	return pts, true
}

// readSidecarHead reads the fixed fields of a sidecar. ok is false if there is no valid sidecar.
func (l *Log) readSidecarHead(index uint64) (info sidecarInfo, ok bool) {
	f, err := descriptor.Await(func() (vfs.File, error) {
		return l.dir.fs.OpenFile(l.sidecarPath(index), os.O_RDONLY, 0)
	})
	if err != nil {
		return info, false
	}
	defer f.Close()
	var head [sidecarHead]byte
	if _, err := f.ReadAt(head[:], 0); err != nil {
		return info, false
	}
	info, ok = decodeSidecarHead(head[:])
	return info, ok && info.index == index
}

// readSidecar reads a sidecar, including its points.
func (l *Log) readSidecar(index uint64) (info sidecarInfo, pts []point, ok bool) {
	data, err := descriptor.Await(func() ([]byte, error) { return readAll(l.dir.fs, l.sidecarPath(index)) })
	if err != nil {
		return info, nil, false
	}
	return decodeSidecar(data, index)
}

func decodeSidecar(data []byte, index uint64) (info sidecarInfo, pts []point, ok bool) {
	if info, ok = decodeSidecarHead(data); !ok || info.index != index {
		return info, nil, false
	}
	pts, ok = decodePoints(data[sidecarHead:], info)
	return info, pts, ok
}

// padding returns the number of zero bytes after the data.
func (i *sidecarInfo) padding() int64 { return int64(i.after - i.index - i.entries) }

// writeSidecars writes missing sidecars. The data of the segments must be durable.
func (l *Log) writeSidecars(segs []*segment) error {
	l.side.Lock()
	defer l.side.Unlock()
	return l.putSidecars(segs)
}

// putSidecars is like writeSidecars, but the caller holds l.side.
func (l *Log) putSidecars(segs []*segment) error {
	tail := l.tail()
	wrote := false
	for _, s := range segs {
		pts := s.pts.Load()
		if s.hasSidecar.Load() || s.size.Load() == 0 || pts == nil || s.isGone() || s.isDamaged() ||
			slices.ContainsFunc(pts.published(), point.isDamaged) {
			continue
		}
		info := sidecarInfo{index: s.index,
			after:   s.after,
			entries: s.entryCount(),
			size:    s.size.Load(),
			base:    s.base,
			next:    s.next.Load(),
			maxTs:   s.maxTs.Load()}
		if err := writeWhole(l.dir.fs, l.sidecarPath(s.index), encodeSidecar(info, pts.published()),
			false); err != nil {
			return err
		}
		wrote = true
		if s.isGone() {
			// The segment was removed in the meantime. If this fails, the next load removes the
			// sidecar.
			l.dir.fs.Remove(l.sidecarPath(s.index))
			continue
		}
		if s != tail {
			s.hasSidecar.Store(true)
			l.dir.indexes.add(s, int64(len(pts.arr))*sidecarPoint)
		}
	}
	if !wrote {
		return nil
	}
	if err := l.dir.fs.SyncDir(l.path); err != nil {
		return syncError(err)
	}
	return l.dropMarker(tail.index)
}

// dropSidecars durably removes the sidecars of segments that are about to be replaced or truncated.
// A sidecar that came back after a crash would claim that other data is durable.
func (l *Log) dropSidecars(segs []*segment) error {
	removed := false
	for _, s := range segs {
		s.hasSidecar.Store(false)
		err := l.dir.fs.Remove(l.sidecarPath(s.index))
		if err != nil && !notExist(err) {
			return err
		}
		removed = removed || err == nil
	}
	if !removed {
		return nil
	}
	return syncOrNil(l.dir.fs.SyncDir(l.path))
}

// loadPoints returns the index of the segment. It is read from the sidecar if necessary, and
// rebuilt from the data if the sidecar is damaged.
func (s *segment) loadPoints() ([]point, error) {
	if p := s.pts.Load(); p != nil && !s.isOutdated() {
		s.hot.Store(true)
		return p.published(), nil
	}
	s.load.Lock()
	defer s.load.Unlock()
	if p := s.pts.Load(); p != nil && !s.isOutdated() {
		return p.published(), nil
	}
	data, err := readAll(s.dir.fs, s.log.sidecarPath(s.index))
	if isTransient(err) {
		return nil, err
	}
	info, pts, ok := decodeSidecar(data, s.index)
	s.oldSidecar.Store(ok && info.old)
	outdated := s.isOutdated()
	if ok && info.size == s.size.Load() && !outdated {
		s.pts.Store(newPoints(pts))
	} else {
		if pts, err = s.rescan(); err != nil {
			return nil, fmt.Errorf("rebuild index: %w", err)
		}
		s.oldSidecar.Store(false)
		s.hasSidecar.Store(false)
		if !outdated {
			s.log.dir.log.Warn("index rebuilt", "file", s.path())
		}
		s.log.flush.sealLater() // it writes the new sidecar
	}
	s.hot.Store(true)
	if !s.isDamaged() {
		s.dir.indexes.add(s, int64(len(pts))*sidecarPoint)
	}
	return pts, nil
}

// isOutdated reports whether the segment's index is from an earlier version and still counts
// records that compaction has removed. Such an index is rebuilt at its next use. If the file was
// never compacted, the old index remains valid.
func (s *segment) isOutdated() bool {
	if !s.oldSidecar.Load() {
		return false
	}
	cleaned, ok := s.log.hints.get(cleanHint)
	return s.pad > 0 || ok && s.base < cleaned
}

// newestRecordMs returns the largest timestamp of the segment's records. It returns noRecords if
// there are no records, and -1 if none of them has a timestamp.
func (s *segment) newestRecordMs() int64 {
	if s.isOutdated() {
		if _, err := s.loadPoints(); err != nil {
			s.log.dir.log.Warn("cannot load a segment's index, so the timestamps of removed records still count",
				"file", s.path(),
				"error", err)
		}
	}
	return s.maxTs.Load()
}

// evictPoints frees the index for clockCache. Readers may continue to use it.
func (s *segment) evictPoints() bool {
	s.pts.Store(nil)
	return true
}
