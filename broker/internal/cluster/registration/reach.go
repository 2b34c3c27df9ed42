package registration

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/tagged"
	"weir/protocol"
)

// addReach adds to a heartbeat which brokers this one cannot reach. The heartbeat's metadata offset
// must be set already, so that the report covers all registrations up to it.
func (r *Registration) addReach(q *kmsg.BrokerHeartbeatRequest) {
	if r.cfg.Prober == nil {
		return
	}
	var others []int32
	for _, b := range r.cfg.Node.Image().Brokers() {
		if b.ID != r.cfg.NodeID {
			others = append(others, b.ID)
		}
	}
	if report := r.cfg.Prober.Report(others...); !report.IsEmpty() {
		tagged.SetJSON(&q.UnknownTags, protocol.ReachTag, report)
	}
}

// confirmReach probes the brokers that the response to a heartbeat asks about.
func (r *Registration) confirmReach(resp *kmsg.BrokerHeartbeatResponse) {
	var ids []int32
	if asked, err := tagged.JSON[[]int32](&resp.UnknownTags, protocol.ReachTag); err == nil && asked != nil {
		ids = *asked
	}
	if r.cfg.Prober != nil {
		r.cfg.Prober.Confirm(ids)
	}
}
