package status

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/nodehealth"
)

// surveyTag is a tagged field that Weir adds to DescribeQuorum. In the request it is empty, and
// asks the broker to question all nodes itself, which needs no active controller. In the response it
// is a Survey as JSON. Other brokers and clients skip it.
const surveyTag = 10_000

// Survey is what the nodes have just told a broker about themselves. It has no addresses, which a
// proxy would have to rewrite.
type Survey struct {
	// Nodes has the nodes that responded. Those of an earlier version have no report.
	Nodes map[int32]*NodeReport `json:"nodes"`
	// Outdated is set if another node has newer metadata than the broker.
	Outdated bool `json:"outdated,omitempty"`
}

// NodeReport is what a node knows about itself.
type NodeReport struct {
	Version  string            `json:"version,omitempty"`
	Health   nodehealth.Report `json:"health"`
	NotReady string            `json:"notReady,omitempty"` // why /readyz fails
}

// WantsSurvey reports whether a request asks for a Survey.
func WantsSurvey(q *kmsg.DescribeQuorumRequest) (wants bool) {
	q.UnknownTags.Each(func(tag uint32, _ []byte) { wants = wants || tag == surveyTag })
	return wants
}

// AddTo adds the survey to a response.
func (s *Survey) AddTo(r *kmsg.DescribeQuorumResponse) {
	text, _ := json.Marshal(s) // has only strings and numbers
	r.UnknownTags.Set(surveyTag, text)
}

// surveyOf returns the survey in a response, or nil if there is none that can be read.
func surveyOf(r *kmsg.DescribeQuorumResponse) (s *Survey) {
	r.UnknownTags.Each(func(tag uint32, text []byte) {
		if tag == surveyTag && json.Unmarshal(text, &s) != nil {
			s = nil
		}
	})
	return s
}
