package partitioner

import (
	"encoding/binary"
	"hash/crc32"
	"hash/fnv"
	"math"
)

// Murmur2 is the default partitioner of Java, KafkaJS, franz-go and kafka-python.
func Murmur2(key []byte, partitions int32) int32 {
	const m = 0x5bd1e995
	h := uint32(0x9747b28c) ^ uint32(len(key))
	for ; len(key) >= 4; key = key[4:] {
		k := binary.LittleEndian.Uint32(key) * m
		h = h*m ^ (k^k>>24)*m
	}
	if len(key) > 0 {
		var tail [4]byte
		copy(tail[:], key)
		h = (h ^ binary.LittleEndian.Uint32(tail[:])) * m
	}
	h = (h ^ h>>13) * m
	return int32((h^h>>15)&math.MaxInt32) % partitions
}

// CRC32 is the default partitioner of librdkafka.
func CRC32(key []byte, partitions int32) int32 {
	return int32(crc32.ChecksumIEEE(key) % uint32(partitions))
}

// FNV1a is the default partitioner of sarama.
func FNV1a(key []byte, partitions int32) int32 {
	h := fnv.New32a()
	_, _ = h.Write(key) // it never fails
	p := int32(h.Sum32()) % partitions
	return max(p, -p)
}
