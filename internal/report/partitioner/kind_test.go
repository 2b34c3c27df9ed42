package partitioner

import (
	"fmt"
	"strings"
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

func TestWarning(t *testing.T) {
	for _, c := range []struct {
		used, placedBy Kind
		keys, strays   int
		want           string // its end
	}{
		{Java, Java, 10, 0, ""},
		{Java, Librdkafka, 0, 0, ""},
		{Java, Librdkafka, 10, 0, "of 10 sampled keys in topic t, whereas librdkafka's fits 10"},
		{Java, Librdkafka, 200, 1, "of 201 sampled keys in topic t, whereas librdkafka's fits 200"},
		{Sarama, Java, 10, 0, "whereas Java's fits 10"},
		{Java, Java, 200, 1, "Java's partitioner does not fit 1 of 201 sampled keys in topic t, and no other fits them all"},
		{Java, Librdkafka, 10, 100, "and no other fits them all"},
	} {
		s := NewSample(6)
		for i := range 3 * c.keys {
			key := fmt.Append(nil, "k", i%c.keys)
			s.Add(key, c.placedBy.Partition(key, 6))
		}
		for i := range 1000 * c.strays {
			key := fmt.Append(nil, "stray", i%c.strays)
			s.Add(key, (c.placedBy.Partition(key, 6)+1)%6)
		}
		if got := s.Warning(c.used, "t"); !strings.HasSuffix(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: %s", c, got)
		}
	}
}
