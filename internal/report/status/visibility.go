package status

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/permits"
	"weir/protocol"
)

// CompleteView takes a state whose counts come from the topics that the user may describe. It sets
// Partial if there may be others, and then replaces the counts with the broker's totals, if any.
func CompleteView(ctx context.Context, b Requester, s *Cluster) {
	if s.Totals == nil {
		// Without a controller, the connection may still be waiting for DescribeQuorum.
		s.Partial = s.Stale || !SeesAllTopics(ctx, b)
		return
	}
	if s.Partial = s.Partitions < s.Totals.Partitions; !s.Partial {
		return
	}
	s.Partitions = s.Totals.Partitions
	for i := range s.Members {
		m := &s.Members[i]
		m.Replicas = s.Totals.Replicas[m.ID]
		if leader, _ := s.Correct(m.ID, nil); leader >= 0 {
			m.Leads = s.Totals.Leads[m.ID]
		}
	}
}

// SeesAllTopics reports whether the user is known to have Describe on every topic. Brokers silently
// omit other topics from lists, whatever the user may do with the cluster.
//
// A decision depends only on the ACLs that match a name. So it is enough to request one name that
// only wildcards match, each literal name, and one name for each prefix.
func SeesAllTopics(ctx context.Context, b Requester) bool {
	if permits.LacksOnCluster(ctx, kmsg.ACLOperationDescribe) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	acls, err := call[*kmsg.DescribeACLsResponse](ctx, b, &kmsg.DescribeACLsRequest{Version: 2,
		ResourceType: kmsg.ACLResourceTypeTopic, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny})
	if err != nil {
		return false
	}
	if acls.ErrorCode != 0 {
		return protocol.Code(acls.ErrorCode) == protocol.SecurityDisabled
	}
	const other = "#" // no topic's name contains it
	var names []string
	for _, r := range acls.Resources {
		if r.ResourcePatternType == kmsg.ACLResourcePatternTypePrefixed {
			r.ResourceName += other
		}
		names = append(names, r.ResourceName)
	}
	// Brokers log each denial, and the first request already decides for most restricted users.
	return mayDescribe(ctx, b, other) && (len(names) == 0 || mayDescribe(ctx, b, names...))
}

func mayDescribe(ctx context.Context, b Requester, topics ...string) bool {
	q := &kmsg.MetadataRequest{Version: 12, AllowAutoTopicCreation: false}
	for _, name := range topics {
		if permits.LacksOnTopic(ctx, kmsg.ACLOperationDescribe, name) {
			return false
		}
		q.Topics = append(q.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	r, err := call[*kmsg.MetadataResponse](ctx, b, q)
	return err == nil && !slices.ContainsFunc(r.Topics, func(t kmsg.MetadataResponseTopic) bool {
		return protocol.Code(t.ErrorCode) == protocol.TopicAuthorizationFailed
	})
}
