package partitioner

import "slices"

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

// MinKeys is the number of distinct keys that prove a partitioner. With two partitions, the odds that
// they fit it by chance are 1 in 65,536.
const MinKeys = 16

// Sample finds the partitioner of a topic from the places of its keys.
type Sample struct {
	partitions int32
	fitting    []Kind
	keys       map[string]bool // at most MinKeys
}

// NewSample returns an empty sample of a topic with this number of partitions.
func NewSample(partitions int32) *Sample {
	return &Sample{partitions, slices.Clone(Kinds), map[string]bool{}}
}

// Add adds a record's key.
func (s *Sample) Add(key []byte, partition int32) {
	if len(key) == 0 { // librdkafka also spreads empty keys
		return
	}
	s.fitting = slices.DeleteFunc(s.fitting, func(k Kind) bool { return k.Partition(key, s.partitions) != partition })
	if len(s.keys) < MinKeys {
		s.keys[string(key)] = true
	}
}

// Kind returns the only partitioner that fits all keys, if there are MinKeys. Otherwise it returns Java.
func (s *Sample) Kind() Kind {
	if len(s.keys) < MinKeys || len(s.fitting) != 1 {
		return Java
	}
	return s.fitting[0]
}

// Fits reports whether a partitioner puts all keys where they are.
func (s *Sample) Fits(k Kind) bool { return slices.Contains(s.fitting, k) }

// NeedsKeys reports whether more keys could make Kind return another partitioner than Java.
func (s *Sample) NeedsKeys() bool {
	return s.Kind() == Java && slices.ContainsFunc(s.fitting, func(k Kind) bool { return k != Java })
}
