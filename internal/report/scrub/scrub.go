package scrub

import (
	"weir/internal/report/tagged"
	"weir/protocol"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// In a request, the value of protocol.ScrubTag is one byte, 1 to start a scrub and 0 to
// get its state. In a response it is a Report as JSON.

// Report is the state of a broker's last requested scrub.
type Report struct {
	ID    int64 `json:"id"` // 0 if none was requested since the broker started
	Done  bool  `json:"done"`
	Logs  int   `json:"logs"`
	Bytes int64 `json:"bytes"`

	Repaired []Range  `json:"repaired,omitempty"`
	Rebuilt  []string `json:"rebuilt,omitempty"` // paths of indexes, snapshots and metadata files
	Damaged  []Range  `json:"damaged,omitempty"` // the damage that remains
	Errors   []string `json:"errors,omitempty"`  // what could not be verified
	// Omitted is the number of entries that did not fit into these lists.
	Omitted int `json:"omitted,omitempty"`
}

// Range is damage of the offsets from From up to To, without To. If they are equal, no records were
// affected.
type Range struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"`
	File      string `json:"file"`
	Reason    string `json:"reason"`
	Source    string `json:"source,omitempty"`   // of the repair
	Obstacle  string `json:"obstacle,omitempty"` // why it was not repaired
}

// NewRequest returns a request for the report. With start, it also starts a scrub.
func NewRequest(start bool) *kmsg.DescribeLogDirsRequest {
	q := kmsg.NewPtrDescribeLogDirsRequest()
	q.Topics = []kmsg.DescribeLogDirsRequestTopic{} // nil would list all logs
	value := []byte{0}
	if start {
		value[0] = 1
	}
	q.UnknownTags.Set(protocol.ScrubTag, value)
	return q
}

// ParseRequest reports whether q comes from NewRequest.
func ParseRequest(q *kmsg.DescribeLogDirsRequest) (start, ok bool) {
	value, _ := tagged.Get(&q.UnknownTags, protocol.ScrubTag)
	return len(value) == 1 && value[0] == 1, len(value) == 1
}

// AddTo adds the report to a response.
func (r *Report) AddTo(resp *kmsg.DescribeLogDirsResponse) {
	tagged.SetJSON(&resp.UnknownTags, protocol.ScrubTag, r)
}

// ParseResponse returns the report in a response, or nil if the broker cannot scrub.
func ParseResponse(resp *kmsg.DescribeLogDirsResponse) (*Report, error) {
	return tagged.JSON[Report](&resp.UnknownTags, protocol.ScrubTag)
}
