package fault

import (
	"slices"
	"testing"
	"time"

	"weir/internal/findings"
)

// The member has joined billing with orders, after a lookup of orders and the missing payments.
func TestUnnoticedTopics(t *testing.T) {
	app, both := findings.Client{ID: "rdkafka"}, []string{"payments", "orders"}
	began := time.Unix(1000, 0)
	later := began.Add(2 * lookupGrace)
	always := func(string) bool { return true }
	for name, c := range map[string]struct {
		asked         []string
		before, after func(*Subscriptions, *Connection)
		joinsAt       time.Time
		want          bool
	}{
		"its own lookup": {both, nil, nil, began, true},
		"another group's connection": {both, func(s *Subscriptions, c *Connection) {
			s.NoteCoordinatorLookup(c, "audit")
		}, nil, began, false},
		"another subscription":  {[]string{"payments"}, nil, nil, began, false},
		"a larger subscription": {append(both[:2:2], "refunds"), nil, nil, began, false},
		"it also produces": {append(both[:2:2], "refunds"), func(s *Subscriptions, c *Connection) {
			s.NoteCoordinatorLookup(c, "billing")
		}, nil, began, true},
		"a closed bootstrap connection": {both, func(_ *Subscriptions, c *Connection) { c.IsClosed.Store(true) }, nil, began, true},
		"an earlier consumer":           {both, func(_ *Subscriptions, c *Connection) { c.IsClosed.Store(true) }, nil, later, false},
		"a producer sees the topic": {both, nil, func(s *Subscriptions, _ *Connection) {
			s.NoteLookup(&Connection{}, Lookup{Client: app, Creates: true, Topics: both}, always, began)
		}, began, true},
		"it is about to rejoin": {both, nil, func(s *Subscriptions, c *Connection) {
			s.NoteLookup(c, Lookup{Client: app, Topics: both}, always, later)
		}, began, true},
		"it sees the topic and does not rejoin": {both, nil, func(s *Subscriptions, c *Connection) {
			s.NoteLookup(c, Lookup{Client: app, Topics: both}, always, began)
		}, began, false},
		"it has left": {both, nil, func(s *Subscriptions, c *Connection) {
			s.NoteMember(c, MemberRequest{Group: "billing", Member: "m", Leaves: true})
		}, began, false},
	} {
		s, conn := &Subscriptions{}, &Connection{}
		s.NoteLookup(conn, Lookup{Client: app, Topics: c.asked}, func(topic string) bool { return topic != "payments" }, began)
		if c.before != nil {
			c.before(s, conn)
		}
		s.NoteMember(&Connection{}, MemberRequest{Group: "billing", Member: "m", Topics: []string{"orders"}, Joins: true, Client: app, At: c.joinsAt})
		if c.after != nil {
			c.after(s, conn)
		}
		if got := s.Unnoticed("billing", later); slices.Equal(got, []Unnoticed{{"billing", "payments", app}}) != c.want || len(s.Unnoticed("audit", later)) > 0 {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
