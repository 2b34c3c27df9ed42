package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/findings"
	"weir/protocol"
)

// beginProduce returns the hooks of a Produce. The keys that a test writes through the control API count
// as any client's.
func (s *Server) beginProduce(c *Call) hooks {
	if who := c.Session; s.Observer != nil && who.isControl {
		who.hooks.observed.Identify(c.Header.ClientID, "the control API", findings.ControlSoftware, nil)
		s.exploreControlWrite(c.Body.(*kmsg.ProduceRequest))
		return hooks{s: s, observed: &who.hooks.observed}
	}
	return s.beginHooks(c)
}

// onAppended reports o.result, which belongs to partition j of topic i in the request.
func (h hooks) onAppended(o *produceOp, q *kmsg.ProduceRequest, i, j int) {
	switch p := &q.Topics[i].Partitions[j]; {
	case h.observed == nil:
	case o.result.Code == protocol.None:
		h.s.Observer.Produced(h.observed, o.topics[i].topic, p.Partition, o.result.BaseOffset, p.Records, q.TransactionID)
		if o.result.Records > 0 {
			h.s.Observer.Appended(h.observed, o.topics[i].topic, o.result.Records, q.TransactionID)
		}
		if h.noteRecords(); h.s.Faults != nil {
			h.s.Faults.Activity.NoteTopic(o.topics[i].topic.Name, h.s.Now())
		}
		if o.result.IsExpired {
			h.s.Observer.ProducedExpired(h.observed, o.topics[i].topic.Name, o.result.NewestMs)
		}
	default:
		h.observeFailure(o, q, i, j)
	}
}
