package console

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/client/peek"
)

func TestOffsetsOfOnePartitionOrTopic(t *testing.T) {
	s := start(t)
	var offsets kadm.Offsets
	for _, topic := range []string{"orders", "refunds"} {
		s.create(topic, 2)
		for p := range int32(2) {
			s.produce(&kgo.Record{Topic: topic, Partition: p})
			offsets.AddOffset(topic, p, 0, -1)
		}
	}
	if err := s.admin.CommitAllOffsets(t.Context(), "g", offsets); err != nil {
		t.Fatal(err)
	}
	const preview = "/group/offsets?id=g&to=offset&at=3+000&partition="
	s.contains(s.get(preview+"1&topic=orders", 200), "will skip up to 1 record.")
	s.contains(s.get(preview+"1", 422), "Choose the topic of partition 1.")
	s.contains(s.get(preview+"2&topic=orders", 422), "Topic orders has no partition 2.")
	s.contains(s.get(preview+"x&topic=orders", 422), "x is not a partition number.")
	s.contains(s.post("/group?id=g", 200, "to", "end", "topic", "orders", "partition", "1"), "Lag 3", "orders 0 0 1", "orders 1 1 1")

	remove := func(topic string, want int) string {
		return s.post("/group?id=g", want, "action", "delete-offsets", "offsets-of", topic)
	}
	s.contains(remove("", 422), "Lag 3")
	s.contains(remove("other", 422), "Lag 3")
	page := remove("refunds", 200)
	s.contains(page, "offsets were deleted.", "orders 1 1 1")
	s.lacks(page, "refunds")
	s.contains(remove("orders", 200), "offsets were deleted.")
}

func TestShareResetRepeatsCompletedRecords(t *testing.T) {
	for _, c := range []struct{ start, lag, after, again int64 }{
		{10, 20, 11, 20}, {10, 20, 10, 20}, {10, 20, 5, 25}, {10, 20, 45, 5}, {10, 20, 50, 0},
		{10, 40, 11, 0}, {10, -1, 11, 39}, {-1, -1, 0, 0},
	} {
		g := committedGroup{shares: map[client.TopicPartition]*client.ShareOffset{{}: {Start: c.start, Lag: c.lag}}}
		planned := peek.OffsetChange{Before: c.start, After: c.after, End: 50}
		if again := (offsetChange{planned, g.completed(planned)}).Again(); again != c.again {
			t.Errorf("%+v: %d records are delivered again", c, again)
		}
	}
}
