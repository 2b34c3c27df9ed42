package fault

import (
	"slices"
	"testing"
	"time"

	"weir/internal/report/findings"
)

// The member has joined billing with orders, after a lookup of orders and the missing payments.
func TestUnnoticedTopics(t *testing.T) {
	app, both := findings.Client{ID: "rdkafka"}, []string{"payments", "orders"}
	began := time.Unix(1000, 0)
	later := began.Add(2 * lookupGrace)
	always := func(string) bool { return true }
	askForOrders := func(s *Subscriptions, c *Connection) {
		s.NoteLookup(c, Lookup{Client: app, Topics: []string{"orders"}}, always, began)
	}
	join := func(s *Subscriptions, at time.Time) {
		s.NoteMember(&Connection{}, MemberRequest{Group: "billing", Member: "m", Topics: []string{"orders"}, Joins: true, Client: app, At: at})
	}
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
		"another consumer sees the topic": {both, nil, func(s *Subscriptions, _ *Connection) {
			s.NoteLookup(&Connection{}, Lookup{Client: app, Topics: both}, always, began.Add(time.Second))
		}, began, true},
		"it sees the topic and rejoins without it": {both, nil, func(s *Subscriptions, c *Connection) {
			s.NoteLookup(c, Lookup{Client: app, Topics: both}, always, began.Add(time.Second))
			join(s, began.Add(2*time.Second))
		}, began, false},
		"an admin client has created the topic": {both, askForOrders, nil, began, false},
		"it looks for its leaders and rejoins": {both, nil, func(s *Subscriptions, c *Connection) {
			askForOrders(s, c)
			join(s, later)
		}, began, true},
		"a producer asks before it rejoins": {[]string{"orders"}, nil, func(s *Subscriptions, _ *Connection) {
			s.NoteLookup(&Connection{}, Lookup{Client: app, Topics: both}, func(topic string) bool { return topic == "orders" }, began)
			join(s, began)
		}, began, false},
		"a producer asks before it rejoins with a new id": {[]string{"orders"}, nil, func(s *Subscriptions, c *Connection) {
			r := MemberRequest{Group: "billing", Member: "m", Topics: []string{"orders"}, Joins: true, Client: app, At: began}
			s.NoteMember(c, r)
			s.NoteLookup(&Connection{}, Lookup{Client: app, Topics: both}, func(topic string) bool { return topic == "orders" }, began)
			r.Member = "n"
			s.NoteMember(c, r)
		}, began, false},
		"it leaves and subscribes to another topic": {[]string{"orders"}, nil, func(s *Subscriptions, c *Connection) {
			r := MemberRequest{Group: "billing", Member: "m", Topics: []string{"orders"}, Joins: true, Client: app, At: began}
			s.NoteMember(c, r)
			s.NoteMember(c, MemberRequest{Group: "billing", Member: "m", Leaves: true})
			s.NoteLookup(&Connection{}, Lookup{Client: app, Topics: both}, func(topic string) bool { return topic == "orders" }, began)
			r.Member = "n"
			s.NoteMember(c, r)
		}, began, true},
		"the previous test's consumer": {both, func(s *Subscriptions, c *Connection) {
			c.IsClosed.Store(true)
			s.Reset()
		}, nil, began, false},
		"it has left": {both, nil, func(s *Subscriptions, c *Connection) {
			s.NoteMember(c, MemberRequest{Group: "billing", Member: "m", Leaves: true})
		}, began, false},
	} {
		s, conn := &Subscriptions{}, &Connection{}
		s.NoteLookup(conn, Lookup{Client: app, Topics: c.asked}, func(topic string) bool { return topic != "payments" }, began)
		if c.before != nil {
			c.before(s, conn)
		}
		join(s, c.joinsAt)
		if c.after != nil {
			c.after(s, conn)
		}
		if got := s.Unnoticed("billing", false, later); slices.Equal(got, []Unnoticed{{"billing", "payments", app}}) != c.want || len(s.Unnoticed("audit", false, later)) > 0 {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestUnnoticedTopicsByLibrary(t *testing.T) {
	began := time.Unix(1000, 0)
	for id, want := range map[string][2]int{"rdkafka": {1, 1}, "kgo": {1, 0}, "kafkajs": {0, 0}} {
		s, conn, app := &Subscriptions{}, &Connection{}, findings.Client{ID: id}
		q := Lookup{Client: app, Topics: []string{"orders", "payments"}}
		s.NoteLookup(conn, q, func(topic string) bool { return topic == "orders" }, began)
		s.NoteMember(conn, MemberRequest{Group: "billing", Member: "m", Topics: []string{"orders"}, Joins: true, Client: app, At: began})
		conn.IsClosed.Store(true) // as after a broker's restart
		before := len(s.Unnoticed("billing", true, began))
		// franz-go's requests also name the topics that it produces to.
		s.NoteLookup(conn, q, func(string) bool { return true }, began.Add(time.Second))
		if got := [2]int{before, len(s.Unnoticed("billing", true, began.Add(2*lookupGrace)))}; got != want {
			t.Errorf("%s: got %v topics before and long after it has seen the new one, want %v", id, got, want)
		}
	}
}
