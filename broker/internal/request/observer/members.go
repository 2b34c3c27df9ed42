package observer

import (
	"hash/maphash"
	"strings"
	"time"

	"weir/internal/report/findings"
	"weir/internal/report/grouphistory"
)

// memberKey is a hash of a group id and a member id, because both can be long.
type memberKey uint64

// keyOfMember uses only the uuid at the end of an id. That is all that is known of a new member of
// a classic group while its first JoinGroup waits.
func keyOfMember(group, member string) memberKey {
	const uuidLength = 36
	return memberKey(maphash.Comparable(seed, [2]string{group, member[max(len(member)-uuidLength, 0):]}))
}

// membership is the open connection of a member's last request.
type membership struct {
	conn  *Conn
	since time.Time // when this broker first saw the member
}

// Member records that a member uses a connection. joins is set unless the request is a heartbeat of
// a current member.
func (o *Observer) Member(c *Conn, now time.Time, group, member string, joins bool) {
	key, groupHash := keyOfMember(group, member), maphash.String(seed, group)
	o.mu.Lock()
	defer o.mu.Unlock()
	if t, ok := c.left[groupHash]; ok && joins {
		delete(c.left, groupHash)
		if o.cfg.PollTimedOut != nil {
			o.cfg.PollTimedOut(group, t.Member)
		}
		o.rules.NoteTimeout(now, t)
	}
	m, ok := o.members[key]
	if o.wake(); m.conn == c {
		return
	}
	if !ok {
		m.since = now
	}
	if len(c.members) >= maxPerConn {
		o.forgetMembers(c)
	}
	if c.members == nil {
		c.members = map[memberKey]struct{}{}
	}
	if ok {
		delete(m.conn.members, key)
	}
	m.conn, c.members[key] = c, struct{}{}
	o.members[key] = m
}

func (o *Observer) forgetMembers(c *Conn) {
	for key := range c.members {
		delete(o.members, key)
	}
	c.members = nil
}

// Departed records that a group has removed a member.
//
// A client that exceeds its poll interval leaves by itself. Only Java's classic consumer says why. For
// other clients the evidence is that the member left after at least that interval, and that its
// process then joins again on the same connection.
func (o *Observer) Departed(group string, d grouphistory.Departure) {
	key, now := keyOfMember(group, d.Member.ID), o.cfg.Now()
	o.mu.Lock()
	defer o.mu.Unlock()
	m, ok := o.members[key]
	if !ok || len(group) > findings.MaxName {
		return
	}
	c := m.conn
	delete(o.members, key)
	delete(c.members, key)
	t := findings.Timeout{Group: strings.Clone(group), GroupType: d.GroupType, Member: d.Member.ID, Client: c.Client()}
	switch d.Cause {
	case grouphistory.SessionTimeout, grouphistory.RebalanceTimeout:
		if t.IsSession = d.Cause == grouphistory.SessionTimeout; c.isOpen() && !o.wasPaused() {
			o.rules.NoteTimeout(now, t)
		}
	case grouphistory.Left:
		const keptGroups = 16
		if strings.Contains(d.Reason, "poll timeout has expired") {
			o.rules.NoteTimeout(now, t)
		} else if d.Reason == "" && d.PollInterval > 0 && now.Sub(m.since) >= d.PollInterval && len(c.left) < keptGroups {
			if c.left == nil {
				c.left = map[uint64]findings.Timeout{}
			}
			t.IsInferred = true
			c.left[maphash.String(seed, group)] = t
		}
	}
	o.wake()
}

// addConnections completes the members that are connected. The caller holds o.mu.
func (o *Observer) addConnections(groups []findings.Group) {
	for _, g := range groups {
		for i := range g.Members {
			if m, ok := o.members[keyOfMember(g.ID, g.Members[i].ID)]; ok {
				g.Members[i].Client, g.Members[i].IsConnected = m.conn.Client(), true
			}
		}
	}
}
