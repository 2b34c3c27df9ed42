package group

import (
	"slices"

	"weir/protocol"
)

// memberList has the members of a consumer, share or streams group. It is a sorted list and not a
// map, because a group writes the records of its members in the same order each time.
type memberList[M interface{ memberID() string }] struct {
	members []M               // sorted by id
	static  map[string]string // member ids by instance id; share groups have none
}

// find returns the index of a member, or the index at which it would be inserted.
func (l *memberList[M]) find(id string) (int, bool) {
	low, high := 0, len(l.members)
	for low < high {
		mid := (low + high) / 2
		if l.members[mid].memberID() < id {
			low = mid + 1
		} else {
			high = mid
		}
	}
	return low, low < len(l.members) && l.members[low].memberID() == id
}

// member returns the member with an id, or nil.
func (l *memberList[M]) member(id string) M {
	if i, ok := l.find(id); ok {
		return l.members[i]
	}
	var none M
	return none
}

// staticMember returns the member with an instance id, or nil.
func (l *memberList[M]) staticMember(instanceID *string) M {
	if instanceID != nil {
		if id, ok := l.static[*instanceID]; ok {
			return l.member(id)
		}
	}
	var none M
	return none
}

// setMember replaces the member with the id of next, or adds next.
func (l *memberList[M]) setMember(next M) {
	i, ok := l.find(next.memberID())
	if ok {
		l.members[i] = next
	} else {
		l.members = slices.Insert(l.members, i, next)
	}
}

// sharedTopics returns the topics of a neighbour in the list if they are the same, or else topics.
// Members with the same subscription so use the same slice. This saves memory, and assignors can
// compare subscriptions quickly.
func (l *memberList[M]) sharedTopics(
	id string, topics []string, topicsOf func(M) []string,
) []string {
	i, _ := l.find(id)
	for _, j := range [2]int{i - 1, i + 1} {
		if j >= 0 && j < len(l.members) {
			if same := topicsOf(l.members[j]); slices.Equal(same, topics) {
				return same
			}
		}
	}
	return topics
}

// removeMember removes a member that is in the list.
func (l *memberList[M]) removeMember(id string) {
	i, _ := l.find(id)
	l.members = slices.Delete(l.members, i, i+1)
}

// setInstance makes a member the owner of an instance id, if it has one.
func (l *memberList[M]) setInstance(instanceID *string, id string) {
	if instanceID == nil {
		return
	}
	if l.static == nil {
		l.static = map[string]string{}
	}
	l.static[*instanceID] = id
}

// removeInstance removes an instance id, unless another member has taken it over.
func (l *memberList[M]) removeInstance(instanceID *string, id string) {
	if instanceID != nil && l.static[*instanceID] == id {
		delete(l.static, *instanceID)
	}
}

func (l *memberList[M]) empty() bool { return len(l.members) == 0 }

// checkDeleteGroup allows an administrator to delete a group without members.
func (l *memberList[M]) checkDeleteGroup() protocol.Code {
	if !l.empty() {
		return protocol.NonEmptyGroup
	}
	return protocol.None
}
