package status

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/nodehealth"
	"weir/internal/report/offline"
	"weir/internal/report/reach"
	"weir/internal/report/tagged"
	"weir/protocol"
)

// protocol.SurveyTag is a tagged field that Weir adds to DescribeQuorum. In the request it is empty, and
// asks the broker to question all nodes itself, which needs no active controller. In the response it
// is a Survey as JSON. Other brokers and clients skip it.

// Survey is what the nodes have just told a broker about themselves. It has no addresses that a client
// connects to, which a proxy would have to rewrite.
type Survey struct {
	// Nodes has the nodes that responded.
	Nodes map[int32]*NodeReport `json:"nodes"`
	// Outdated is set if another node has newer metadata than the broker.
	Outdated bool `json:"outdated,omitempty"`
	// Totals is nil from a broker of an earlier version.
	Totals *Totals `json:"totals,omitempty"`
	// Offline and Emptied cover all topics, and have none of their names.
	Offline offline.Diagnosis `json:"offline,omitzero"`
	Emptied []Emptied         `json:"emptied,omitempty"`
	// These are as in Cluster.
	AutomaticRecovery *AutomaticRecovery `json:"automaticRecovery,omitempty"`
	VolumesAtRisk     map[int32][]string `json:"volumesAtRisk,omitempty"`
	Waiting           string             `json:"waiting,omitempty"`
}

// NodeReport is what a node knows about itself.
type NodeReport struct {
	Version  string            `json:"version,omitempty"`
	Health   nodehealth.Report `json:"health"`
	NotReady string            `json:"notReady,omitempty"` // why /readyz fails
	// Unreachable are the nodes that this one cannot connect to.
	Unreachable []reach.Failure `json:"unreachable,omitempty"`
	// Split completes "This broker ..." if brokers with the same ZooKeeper are not one cluster.
	Split string `json:"split,omitempty"`
	// SetAside are the directories in which the node keeps its data of clusters that it has left.
	SetAside      []string `json:"setAside,omitempty"`
	SetAsideBytes *int64   `json:"setAsideBytes,omitempty"` // nil if unknown
}

func newSurveyRequest() *kmsg.DescribeQuorumRequest {
	q := kmsg.NewPtrDescribeQuorumRequest()
	q.Version = 2
	q.Topics = []kmsg.DescribeQuorumRequestTopic{{
		Topic:      "__cluster_metadata",
		Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}},
	}}
	q.UnknownTags.Set(protocol.SurveyTag, nil)
	return q
}

// ReadSurvey asks a broker for a Survey. It returns nil if the broker makes none.
func ReadSurvey(ctx context.Context, b Requester) (*Survey, error) {
	r, err := call[*kmsg.DescribeQuorumResponse](ctx, b, newSurveyRequest())
	if err != nil {
		return nil, err
	}
	if s := surveyOf(r); s != nil || r.ErrorCode == 0 {
		return s, nil
	}
	return nil, protocol.Code(r.ErrorCode)
}

// WantsSurvey reports whether a request asks for a Survey.
func WantsSurvey(q *kmsg.DescribeQuorumRequest) bool {
	return tagged.Has(&q.UnknownTags, protocol.SurveyTag)
}

// AddTo adds the survey to a response.
func (s *Survey) AddTo(r *kmsg.DescribeQuorumResponse) {
	tagged.SetJSON(&r.UnknownTags, protocol.SurveyTag, s)
}

// surveyOf returns the survey in a response, or nil if there is none that can be read.
func surveyOf(r *kmsg.DescribeQuorumResponse) *Survey {
	s, _ := tagged.JSON[Survey](&r.UnknownTags, protocol.SurveyTag) // without it, the health is unknown
	return s
}

func (s *Survey) unreachable() (all []reach.Failure) {
	for _, r := range s.Nodes {
		if r != nil {
			all = append(all, r.Unreachable...)
		}
	}
	return reach.Sorted(all)
}
