package protocol

import (
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// FollowerOptions are the byte in the FollowerTag of a Fetch request. A leader that supports them
// returns the tag with the time for which it has held the request, as an int64 of nanoseconds.
type FollowerOptions uint8

const (
	// Interruptible ends the wait of the request when the next one arrives on its connection.
	Interruptible FollowerOptions = 1 << iota
	// SmallestFirst reads the partitions in the order of their backlog, instead of in turn.
	SmallestFirst
)

// SetFollowerOptions adds options to a request, or replaces them.
func SetFollowerOptions(q *kmsg.FetchRequest, o FollowerOptions) {
	q.UnknownTags.Set(FollowerTag, []byte{byte(o)})
}

// FollowerOptionsOf returns what SetFollowerOptions has added, or 0.
func FollowerOptionsOf(q *kmsg.FetchRequest) (o FollowerOptions) {
	q.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == FollowerTag && len(value) > 0 {
			o = FollowerOptions(value[0])
		}
	})
	return o
}

// FinishForFollower replaces Finish if the request had FollowerOptions.
func (e *FetchEncoder) FinishForFollower(held time.Duration) int {
	e.endTopic()
	e.buf = append(binary.AppendUvarint(append(e.buf, 1), FollowerTag), 8)
	e.buf = append64(e.buf, int64(held))
	return e.setSize()
}
