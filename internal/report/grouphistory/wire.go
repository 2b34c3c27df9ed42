package grouphistory

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/tagged"
	"weir/protocol"
)

// A DescribeGroups request with protocol.GroupHistoryTag gets the rebalances that the broker knows, for
// a group of any type, also from a former coordinator. The request names one group as usual, so ACLs
// and proxies apply.

// NewRequest returns the request for the rebalances of a group.
func NewRequest(group string) *kmsg.DescribeGroupsRequest {
	q := &kmsg.DescribeGroupsRequest{Groups: []string{group}}
	q.UnknownTags.Set(protocol.GroupHistoryTag, nil)
	return q
}

// IsWanted reports whether a request asks for rebalances.
func IsWanted(q *kmsg.DescribeGroupsRequest) bool {
	return tagged.Has(&q.UnknownTags, protocol.GroupHistoryTag)
}

// Attach adds rebalances to a response.
func Attach(g *kmsg.DescribeGroupsResponseGroup, list []Rebalance) {
	tagged.SetJSON(&g.UnknownTags, protocol.GroupHistoryTag, append([]Rebalance{}, list...))
}

// Attached returns the rebalances in a response. The list is nil, and not just empty, if the broker
// keeps no history.
func Attached(g *kmsg.DescribeGroupsResponseGroup) ([]Rebalance, error) {
	list, err := tagged.JSON[[]Rebalance](&g.UnknownTags, protocol.GroupHistoryTag)
	if list == nil {
		return nil, err
	}
	return *list, nil
}
