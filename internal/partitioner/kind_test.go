package partitioner

import (
	"fmt"
	"testing"
)

func TestSample(t *testing.T) {
	sample := func(k Kind, keys int, partitions int32) *Sample {
		s := NewSample(partitions)
		for i := range 3 * keys {
			key := fmt.Append(nil, "user", i%keys)
			s.Add(key, k.Partition(key, partitions))
			s.Add([]byte{}, int32(i)%partitions)
		}
		return s
	}
	for _, k := range Kinds {
		mixed := sample(k, MinKeys, 6)
		mixed.Add([]byte("user0"), (k.Partition([]byte("user0"), 6)+1)%6)
		got := [...]Kind{sample(k, MinKeys, 6).Kind(), sample(k, MinKeys-1, 6).Kind(), sample(k, 100, 1).Kind(), mixed.Kind()}
		if got != [...]Kind{k, Java, Java, Java} {
			t.Errorf("%s with enough keys, too few, one partition, and a misplaced key: %v", k, got)
		}
	}
}
