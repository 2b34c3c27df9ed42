package client

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// The lag of a topic is that of the group that is furthest behind, whatever its type. Topics that
// were deleted do not count. Records without a committed offset make it inexact.
func TestTopicLags(t *testing.T) {
	ends := kadm.ListedOffsets{"a": {0: {Offset: 10}, 1: {Offset: 20}}, "b": {0: {Offset: 5}}, "c": {0: {Offset: 5}}}
	group := func(name, topic string, offsets ...int64) progress {
		g := progress{Group: Group{ID: name}, offsets: map[TopicPartition]*ShareOffset{}}
		for i, offset := range offsets {
			g.offsets[TopicPartition{topic, int32(i)}] = &ShareOffset{Start: offset, Lag: -1}
		}
		return g
	}
	o := &GroupOffsets{groups: []progress{
		group("two", "a", 4, 20), group("one", "a", 10, 14), group("none", "a"), group("old", "deleted", 1), group("ahead", "c", 6),
		{Group: Group{ID: "shared"}, offsets: map[TopicPartition]*ShareOffset{{"a", 0}: {Start: 8, Lag: 1}, {"b", 0}: {Start: 2, Lag: -1}}},
	}}
	lags := o.TopicLags(nil, ends)
	for topic, want := range map[string]TopicLag{
		"a": {3, 6, "one", "shared"}, "b": {1, 3, "shared", ""}, "c": {1, 0, "ahead", "ahead"}, "deleted": {},
	} {
		if lags[topic] != want {
			t.Errorf("topic %s: got %+v, want %+v", topic, lags[topic], want)
		}
	}
}
