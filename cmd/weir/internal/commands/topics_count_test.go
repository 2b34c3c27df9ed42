package commands

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestOffsetCountIsALowerBound(t *testing.T) {
	topic := kadm.TopicDetail{Topic: "t", Partitions: kadm.PartitionDetails{0: {}, 1: {}}}
	starts := kadm.ListedOffsets{"t": {0: {Offset: 2}, 1: {}}}
	for want, ends := range map[string]map[int32]kadm.ListedOffset{
		"7":          {0: {Offset: 5}, 1: {Offset: 4}},
		"at least 3": {0: {Offset: 5}, 1: {Err: kerr.LeaderNotAvailable}},
		"unknown":    {0: {Offset: 2}},
	} {
		if got := countOffsets(topic, starts, kadm.ListedOffsets{"t": ends}).String(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
