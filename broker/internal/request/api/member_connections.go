package api

import (
	"hash/maphash"
	"sync"
	"sync/atomic"
)

// maxConnectionMembers limits the members that one connection remembers. Beyond it the connection
// forgets them all, and the next heartbeats add those that still exist.
const maxConnectionMembers = 4096

// uuidLength is the length of the uuid that ends the id of a member of a classic group.
const uuidLength = 36

// memberKey is a hash of a group id and a member id, because both can be long.
type memberKey uint64

var memberSeed = maphash.MakeSeed()

func keyOfMember(group, member string) memberKey {
	return memberKey(maphash.Comparable(memberSeed, [2]string{group, member}))
}

// connectionMembers has the group members that have joined, committed or sent a heartbeat on one connection.
// Only the goroutine that runs the connection's handlers changes it, so that one reads without mu.
type connectionMembers struct {
	mu   sync.Mutex
	keys map[memberKey]struct{}
	// rewound is the group from which a rewind has evicted one of them, until it joins again or leaves.
	rewound atomic.Pointer[string]
}

// noteMember records that a member uses a connection. A member without an id yet is known by the
// new id that the coordinator is offered for it.
func (s *Server) noteMember(c *Call, group, member string, joins bool) {
	s.onMember(c, group, member, joins)
	s.noteConnection(c.Session, group, member)
	if joins {
		c.Session.members.endRewind(group)
	}
}

// NoteRewind must precede the eviction of a member by the control API's rewind. An empty group accepts a
// commit without a generation, which aiokafka and kcat send when they learn of their eviction. It would
// undo the rewind, so the member's connections cannot send one.
func (s *Server) NoteRewind(group, member string) {
	for key := range s.memberSessions.Range {
		x := &key.(*Session).members
		x.mu.Lock()
		if _, ok := x.keys[keyOfMember(group, member)]; ok {
			x.rewound.Store(&group)
		}
		x.mu.Unlock()
	}
}

func (x *connectionMembers) isRewound(group string) bool {
	rewound := x.rewound.Load()
	return rewound != nil && *rewound == group
}

func (x *connectionMembers) endRewind(group string) {
	if x.isRewound(group) {
		x.rewound.Store(nil)
	}
}

// noteConnection makes a member count as connected while a connection is open.
func (s *Server) noteConnection(who *Session, group, member string) {
	x, key := &who.members, keyOfMember(group, member)
	if _, known := x.keys[key]; known {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.keys == nil {
		s.memberSessions.Store(who, nil)
	}
	if x.keys == nil || len(x.keys) >= maxConnectionMembers {
		x.keys = map[memberKey]struct{}{}
	}
	x.keys[key] = struct{}{}
}

// ConnectedMembers returns a function that reports whether a member of a group has joined, committed or sent a
// heartbeat on a connection to one of the servers that is open now.
func ConnectedMembers(servers []*Server) func(group, member string) bool {
	open := map[memberKey]bool{}
	for _, s := range servers {
		for key := range s.memberSessions.Range {
			who := key.(*Session)
			if who.Peer != nil && who.Peer.HasClosed() {
				continue
			}
			who.members.mu.Lock()
			for key := range who.members.keys {
				open[key] = true
			}
			who.members.mu.Unlock()
		}
	}
	return func(group, member string) bool {
		return open[keyOfMember(group, member)] ||
			open[keyOfMember(group, subscriberName(member))]
	}
}
