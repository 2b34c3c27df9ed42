package object

import (
	"encoding/binary"
	"hash/crc32"
)

// fixSums gives an index the magic numbers and checksums that it needs.
func fixSums(b []byte) {
	copy(b, magic)
	copy(b[len(b)-4:], magic)
	binary.LittleEndian.PutUint32(b[len(b)-FooterSize:], uint32(len(b)-FooterSize))
	binary.LittleEndian.PutUint32(b[4:], crc32.Checksum(b[8:len(b)-FooterSize], castagnoli))
}
