package differential

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// consumerState is a member that uses the consumer protocol (KIP-848).
type consumerState struct {
	memberState
	owned []fields
}

func (e *episode) stepConsumer() {
	i := e.IntN(3)
	m := &e.consumers[i]
	if m.id == "" {
		// The range assignor sorts by member id. This one sorts after all that a broker can choose.
		m.id, m.epoch, m.owned = fmt.Sprint("~m", i, "-", e.IntN(1000)), 0, nil
		m.instance, m.topics = pick[any](e, m.instance, nil, fmt.Sprint("i", i)), e.subscription()
	}
	q := fields{"Group": e.mainGroup(), "MemberID": m.id, "InstanceID": m.instance, "MemberEpoch": m.epoch}
	switch {
	case m.epoch == 0 || e.oneIn(8):
		// The assignment with an empty subscription is a documented difference.
		m.topics = pick(e, m.topics, e.subscription())
		q["SubscribedTopicNames"], q["RebalanceTimeoutMillis"], q["Topics"] = mostly[any](e, m.topics, nil), longTimeoutMs, m.owned
		q["ServerAssignor"], q["RackID"] = mostly(e, "range", "range", "none"), mostly[any](e, nil, "r")
	case e.oneIn(8):
		q["MemberEpoch"] = pick(e, -1, -1, -2)
	case e.oneIn(12):
		q["MemberEpoch"], q["Topics"] = pick(e, max(1, m.epoch-1), m.epoch+1), pick[any](e, nil, m.owned)
	case !e.oneIn(3):
		q["Topics"] = m.owned
	}
	switch r := e.send(kmsg.ConsumerGroupHeartbeat, q).(*kmsg.ConsumerGroupHeartbeatResponse); {
	case r.ErrorCode == 0 && r.MemberEpoch < 0, r.ErrorCode == kerr.UnknownMemberID.Code,
		r.ErrorCode == kerr.FencedInstanceID.Code, r.ErrorCode == kerr.UnreleasedInstanceID.Code:
		m.id = ""
	case r.ErrorCode == kerr.FencedMemberEpoch.Code && m.instance == nil: // the rejoin of a static member is a documented difference
		m.epoch, m.owned = 0, nil
	case r.ErrorCode == 0:
		if m.epoch = r.MemberEpoch; r.Assignment != nil {
			m.owned = nil
			for _, t := range r.Assignment.Topics {
				m.owned = append(m.owned, fields{"TopicID": t.TopicID, "Partitions": t.Partitions})
			}
		}
	}
}
