package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/nodehealth"
	"weir/internal/report/permits"
	"weir/protocol"
)

// quorumTimeout limits the wait for the controller. Brokers that make no Survey forward
// DescribeQuorum, and do not respond while there is no active controller.
const quorumTimeout = 5 * time.Second

// ReadQuorum asks a broker for the metadata quorum and the health of the nodes, and updates s,
// which must already have the registered brokers. After an error s is unchanged. A missing
// controller is no error: it sets Stale.
func (s *Cluster) ReadQuorum(ctx context.Context, b Requester) error {
	_, err := s.readQuorum(ctx, b)
	return err
}

// readQuorum is ReadQuorum, and returns the survey if the broker has made one.
func (s *Cluster) readQuorum(ctx context.Context, b Requester) (*Survey, error) {
	if permits.LacksOnCluster(ctx, kmsg.ACLOperationDescribe) {
		return nil, protocol.ClusterAuthorizationFailed
	}
	ctx, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	r, err := call[*kmsg.DescribeQuorumResponse](ctx, b, newSurveyRequest())
	if err == nil && r.ErrorCode != 0 {
		err = protocol.Code(r.ErrorCode)
	}
	var survey *Survey
	switch {
	case err == nil:
		s.addQuorum(r)
		survey = surveyOf(r)
	case !isTimeout(err) && !errors.Is(err, protocol.NotController):
		return nil, err
	}
	if survey != nil {
		s.Totals, s.Unreachable = survey.Totals, survey.unreachable()
		s.addLostData(survey)
	}
	s.Stale = s.Leader < 0 || survey != nil && survey.Outdated
	for i := range s.Members {
		s.Members[i].addHealth(survey, s.Stale)
	}
	return survey, nil
}

func isTimeout(err error) bool {
	late, ok := errors.AsType[net.Error](err)
	return ok && late.Timeout() || errors.Is(err, protocol.RequestTimedOut)
}

// addQuorum adds the nodes of the metadata quorum, and how far each of them is behind.
func (s *Cluster) addQuorum(r *kmsg.DescribeQuorumResponse) {
	if len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 || r.Topics[0].Partitions[0].ErrorCode != 0 {
		return
	}
	p := r.Topics[0].Partitions[0]
	s.Leader = p.LeaderID
	s.Term = p.LeaderEpoch
	s.Committed = p.HighWatermark
	for i, list := range [][]kmsg.DescribeQuorumResponseTopicPartitionReplicaState{p.CurrentVoters,
		p.Observers} {
		for _, state := range list {
			m := s.findOrAddMember(state.ReplicaID)
			m.Voter = i == 0
			if state.LogEndOffset >= 0 && s.Leader >= 0 {
				m.Lag = max(0, p.HighWatermark-state.LogEndOffset)
			}
		}
	}
	for _, node := range r.Nodes {
		if m := s.findOrAddMember(node.NodeID); m.Address == "" && len(node.Listeners) > 0 {
			m.Address = net.JoinHostPort(node.Listeners[0].Host, fmt.Sprint(node.Listeners[0].Port))
		}
	}
}

// addHealth adds what a survey, which may be nil, says about the node. Stale metadata does not prove
// that a broker is alive, because only the controller fences brokers.
func (m *Member) addHealth(survey *Survey, stale bool) {
	if survey == nil {
		if stale && m.Broker == Alive {
			m.Broker = Unknown
		}
		return
	}
	report, responds := survey.Nodes[m.ID]
	m.Responds = &responds
	switch {
	case !responds:
		m.Problem = "does not respond"
		if m.Broker == Alive {
			m.Broker = Unreachable
		}
	case report == nil:
		return
	default:
		m.Version = cmp.Or(report.Version, Unknown)
		m.Problem = report.Health.String()
		m.notReady = report.NotReady != ""
		if len(report.Health.Dirs) == 0 && report.NotReady != "" { // otherwise /readyz has the same text
			if m.Problem != "" {
				m.Problem += "; "
			}
			m.Problem += report.NotReady
		}
		m.Hung = slices.ContainsFunc(report.Health.Dirs, func(d nodehealth.Dir) bool {
			return d.State == nodehealth.Hung
		})
	}
	m.Health = Healthy
	if m.Problem != "" {
		m.Health = Unhealthy
	}
}

// Correct returns a partition's leader and ISR without the brokers that are unreachable, if the
// metadata is stale. It does not change isr.
func (s *Cluster) Correct(leader int32, isr []int32) (int32, []int32) {
	if !s.Stale {
		return leader, isr
	}
	isUnreachable := func(id int32) bool { return s.Member(id).Broker == Unreachable }
	if isUnreachable(leader) {
		leader = -1
	}
	return leader, slices.DeleteFunc(slices.Clone(isr), isUnreachable)
}
