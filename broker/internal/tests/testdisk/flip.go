package testdisk

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"

	"weir/protocol/record"
)

// crcStart is where the bytes begin that the CRC of a batch covers. The CRC precedes them.
const crcStart = 21

// FlipBit flips a bit that the CRC covers in a random intact batch of a partition whose directory
// name begins with logPrefix. The broker may be running. The description is "" without such a batch.
func (d *Disk) FlipBit(logPrefix string) (description string, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	var (
		segment     string
		batch       record.Batch
		start, seen int
	)
	err = d.tree.root.walk("", false, func(path string, n *node) error {
		dir := n.at.dir.at
		if n.isDir() || dir.name != "wal" || !strings.HasPrefix(dir.dir.at.name, logPrefix) ||
			strings.Trim(n.at.name, "0123456789") != "" {
			return nil
		}
		data, err := d.tree.content(n)
		for at := 0; at < len(data); at++ {
			if b := record.Batch(data[at:]); isIntact(b) {
				if seen++; d.rnd.IntN(seen) == 0 {
					segment, batch, start = path, b, at
				}
				at += b.Size() - 1
			}
		}
		return err
	})
	if err != nil || seen == 0 {
		return "", err
	}
	f, err := os.OpenFile(filepath.Join(d.tree.path, segment), os.O_WRONLY, 0)
	if err != nil {
		return "", err
	}
	at, bit := crcStart+d.rnd.IntN(batch.Size()-crcStart), d.rnd.IntN(8)
	_, err = f.WriteAt([]byte{batch[at] ^ 1<<bit}, int64(start+at))
	return fmt.Sprintf("%s: bit %d of byte %d, in the batch with offsets %d to %d", segment, bit, start+at,
		batch.BaseOffset(), batch.LastOffset()), errors.Join(err, f.Close())
}

// isIntact reports whether b begins with a batch whose CRC is right.
func isIntact(b record.Batch) bool {
	return len(b) >= record.HeaderSize && b.Magic() == 2 && b.Size() >= record.HeaderSize && b.Size() <= len(b) &&
		binary.BigEndian.Uint32(b[crcStart-crc32.Size:]) ==
			crc32.Checksum(b[crcStart:b.Size()], crc32.MakeTable(crc32.Castagnoli))
}
