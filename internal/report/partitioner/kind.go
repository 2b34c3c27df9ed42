package partitioner

import (
	"errors"
	"strings"
)

// Kind is the default partitioner of a client library. The zero Kind acts as Java.
type Kind string

// The partitioners.
const (
	Java       Kind = "java"
	Librdkafka Kind = "librdkafka"
	Sarama     Kind = "sarama"
)

// Kinds lists the partitioners.
var Kinds = []Kind{Java, Librdkafka, Sarama}

// Partition returns the partition of a key.
func (k Kind) Partition(key []byte, partitions int32) int32 {
	switch k {
	case Librdkafka:
		return CRC32(key, partitions)
	case Sarama:
		return FNV1a(key, partitions)
	}
	return Murmur2(key, partitions)
}

// Parse returns the partitioner with the name of its library or of its hash. "" is Java.
func Parse(name string) (Kind, error) {
	switch strings.ToLower(name) {
	case "", "java", "murmur2":
		return Java, nil
	case "librdkafka", "crc32":
		return Librdkafka, nil
	case "sarama", "fnv1a", "fnv-1a":
		return Sarama, nil
	}
	return "", errors.New("must be java (murmur2), librdkafka (crc32) or sarama (fnv1a)")
}

// Possessive returns the library's name for a sentence, as in "Java's".
func (k Kind) Possessive() string {
	if k == Java {
		return "Java's"
	}
	return string(k) + "'s"
}
