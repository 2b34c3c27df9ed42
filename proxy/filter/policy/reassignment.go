package policy

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
)

// checkReassignments rejects a request that changes a replication factor to one that breaks a rule. A
// partition that is older than the rule can still move.
func (f *Filter) checkReassignments(x *filter.Exchange, r *kmsg.AlterPartitionAssignmentsRequest) (kmsg.Response, error) {
	ruleFor := func(p kmsg.AlterPartitionAssignmentsRequestTopicPartition) string {
		if p.Replicas == nil { // cancels a reassignment
			return ""
		}
		return ruleForCount("replicas", int64(len(p.Replicas)), int64(f.cfg.MinReplication), int64(f.cfg.MaxReplication))
	}
	breaksRule := func(p kmsg.AlterPartitionAssignmentsRequestTopicPartition) bool { return ruleFor(p) != "" }
	for _, t := range r.Topics {
		if !slices.ContainsFunc(t.Partitions, breaksRule) {
			continue
		}
		resp, err := x.Ask(&kmsg.MetadataRequest{Version: 4, Topics: []kmsg.MetadataRequestTopic{{Topic: new(t.Topic)}}})
		if err != nil {
			return nil, err
		}
		current := map[int32]int{}
		for _, described := range resp.(*kmsg.MetadataResponse).Topics {
			for _, p := range described.Partitions {
				current[p.Partition] = len(p.Replicas)
			}
		}
		for _, p := range t.Partitions {
			if breaksRule(p) && len(p.Replicas) != current[p.Partition] {
				return nil, filter.Refuse(protocol.PolicyViolation, ruleFor(p))
			}
		}
	}
	return nil, nil
}
