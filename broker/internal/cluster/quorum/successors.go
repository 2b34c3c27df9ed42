package quorum

import (
	"context"
	"slices"

	"weir/controller/raft"
	"weir/controller/succession"
)

// AskVoters implements raft.Config.AskVoters.
func (q *Quorum) AskVoters(ctx context.Context, ids []int32) []succession.Voter {
	others := slices.DeleteFunc(q.cfg.Node.Servers(), func(s raft.Server) bool {
		return s.ID == q.cfg.NodeID || !slices.Contains(ids, s.ID)
	})
	reports := q.askStatuses(ctx, statusTimeout, others)
	if slices.Contains(ids, q.cfg.NodeID) {
		reports = append(reports, report{Server: raft.Server{ID: q.cfg.NodeID}, nodeStatus: q.localStatus()})
	}
	return asSuccessors(slices.DeleteFunc(reports, func(r report) bool { return hasEnded(r.err) }))
}

// asSuccessors returns what the reports of voters say about them as successors.
func asSuccessors(reports []report) (voters []succession.Voter) {
	for _, r := range reports {
		v := succession.Voter{ID: r.ID, Health: r.health(), End: r.End}
		for _, other := range reports {
			if other.Reached[r.ID] {
				v.ReachedBy++
			}
		}
		voters = append(voters, v)
	}
	return voters
}

func (r report) health() succession.Health {
	switch {
	case r.err != nil:
		return succession.Unknown
	case r.Sick || r.isUnfit:
		return succession.Unfit
	case r.Prompt:
		return succession.Healthy
	}
	return succession.Slow
}

func isUnfit(v succession.Voter) bool { return v.Health == succession.Unfit }
