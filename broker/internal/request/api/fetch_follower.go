package api

import (
	"sort"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// followerState is what a connection keeps for a follower (decision 0033).
type followerState struct {
	fetchSession atomic.Int32 // the last one that it has created
}

func (o *fetchOp) readOptions(q *kmsg.FetchRequest) {
	o.options, o.interrupt = 0, nil
	if o.follower {
		o.options = protocol.FollowerOptionsOf(q)
	}
	if o.options&protocol.Interruptible != 0 {
		o.interrupt = o.session.allowInterrupt(true)
	}
}

// sortByBacklog implements protocol.SmallestFirst. Partitions that exceed their limit keep their turns.
func (o *fetchOp) sortByBacklog() {
	if o.options&protocol.SmallestFirst == 0 || len(o.parts) < 2 {
		return
	}
	for i := range o.parts {
		if p := &o.parts[i]; p.code == protocol.None {
			p.backlog = o.s.Replicas.Available(p.id, p.req.Offset, p.req.Isolation, p.req.LeaderEpoch, true)
			if p.backlog > int64(min(o.fetch.Parts[i].MaxBytes, o.maxBytes)) {
				p.backlog = int64(o.maxBytes)
			}
		}
	}
	sort.Sort((*readOrder)(o))
}
