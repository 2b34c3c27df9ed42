package tenant

import (
	"crypto/sha256"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/proxy/filter"
)

// Only the data of consumers contains topic names; see members.go. The invariants:
//
//  1. A request and its response use the same groupType, so the response undoes the request.
//  2. SyncGroup has no protocol type before version 5. It then has that of the group's last successful
//     JoinGroup, which its sender has just completed. If this process has not seen one, the members are
//     taken for consumers: data in another format cannot be decoded, and stays unchanged.
//  3. Earlier releases have stored such assignments without the prefix. Data with a name that lacks the
//     prefix stays unchanged too, so those groups continue.

const consumerProtocol = "consumer"

// groupType is the value of a JoinGroup or SyncGroup exchange.
type groupType struct {
	key         groupKey
	isConsumers bool
}

// groupKey is the hash of a group's name in the cluster, which can be long.
type groupKey [sha256.Size]byte

func (f *Filter) keyOf(group string) groupKey { return sha256.Sum256([]byte(f.prefix + group)) }

// maxOtherGroups bounds a groupTypes.
const maxOtherGroups = 1 << 14

// groupTypes remembers the groups whose members are not consumers.
type groupTypes struct {
	mu     sync.Mutex
	others map[groupKey]bool
}

func (g *groupTypes) get(key groupKey) groupType {
	g.mu.Lock()
	defer g.mu.Unlock()
	return groupType{key, !g.others[key]}
}

func (g *groupTypes) set(t groupType) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if t.isConsumers {
		delete(g.others, t.key)
		return
	}
	if g.others == nil || len(g.others) >= maxOtherGroups {
		g.others = map[groupKey]bool{}
	}
	g.others[t.key] = true
}

// hasConsumers reports whether the data of members in an exchange must be translated.
func hasConsumers(x *filter.Exchange) bool {
	t, _ := x.Get().(groupType)
	return t.isConsumers
}

func noteJoinGroupType(w *prefixer, x *filter.Exchange, req kmsg.Request) (kmsg.Response, error) {
	q := req.(*kmsg.JoinGroupRequest)
	x.Set(groupType{w.filter.keyOf(q.Group), q.ProtocolType == consumerProtocol})
	return nil, nil
}

// rememberGroupType ignores a failed JoinGroup, which can have another type than the group.
func rememberGroupType(f *Filter, x *filter.Exchange, resp kmsg.Response) {
	if t, ok := x.Get().(groupType); ok && resp.(*kmsg.JoinGroupResponse).ErrorCode == 0 {
		f.groups.set(t)
	}
}

func noteSyncGroupType(w *prefixer, x *filter.Exchange, req kmsg.Request) (kmsg.Response, error) {
	q := req.(*kmsg.SyncGroupRequest)
	t := w.filter.groups.get(w.filter.keyOf(q.Group))
	if q.ProtocolType != nil {
		t.isConsumers = *q.ProtocolType == consumerProtocol
	}
	x.Set(t)
	return nil, nil
}

// cutDescribedMembers translates the members of each group by the type of that group.
func cutDescribedMembers(f *Filter, _ *filter.Exchange, resp kmsg.Response) {
	for _, g := range resp.(*kmsg.DescribeGroupsResponse).Groups {
		if g.ProtocolType != consumerProtocol {
			continue
		}
		for i := range g.Members {
			m := &g.Members[i]
			m.ProtocolMetadata = f.cutMemberTopics(filter.Subscription, m.ProtocolMetadata)
			m.MemberAssignment = f.cutMemberTopics(filter.Assignment, m.MemberAssignment)
		}
	}
}

// cutMemberTopics removes the prefix from the topics in a subscription or an assignment.
func (f *Filter) cutMemberTopics(k filter.Kind, b []byte) []byte {
	return replaceMemberTopics(b, k, func(name string) (string, bool) { return f.cutName(filter.TopicName, name) })
}
