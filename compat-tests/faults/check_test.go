package faults

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/testkit/workload"
)

func (r *run) ids() (ids []int32) {
	for _, b := range r.nodes {
		ids = append(ids, int32(b.id))
	}
	return ids
}

// sick describes what is still wrong in a cluster after a fault, or returns "". A healthy cluster is
// in sync, and each partition has its preferred leader and a replica on each broker.
func (r *run) sick() string {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, r.admin)
	if err != nil {
		return err.Error()
	}
	for _, topic := range metadata.Topics {
		for _, p := range topic.Partitions {
			if len(p.ISR) != brokers || p.Leader != p.Replicas[0] {
				return fmt.Sprintf("%s-%d has leader %d, replicas %v and ISR %v", *topic.Topic, p.Partition, p.Leader, p.Replicas, p.ISR)
			}
		}
	}
	if err := workload.InSync(ctx, r.admin, r.ids()); err != nil {
		return err.Error()
	}
	return ""
}

// missingVotes describes a quorum that has not three voters, or a node without the whole log, or returns
// "".
func (r *run) missingVotes() string {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	ids := r.ids()
	for _, c := range r.controllers {
		ids = append(ids, int32(c.id))
	}
	voters, err := workload.Voters(ctx, r.admin, ids)
	if err != nil {
		return err.Error()
	}
	if voters != brokers {
		return fmt.Sprintf("the quorum has %d voters", voters)
	}
	return ""
}
