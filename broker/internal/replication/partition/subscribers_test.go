package partition

import "testing"

type closable struct {
	Subscriber
	closed bool
}

func (c *closable) Closed() bool { return c.closed }

// A partition that never changes must not collect the subscriptions of sessions that have ended.
func TestClosedSubscriptionsAreRemoved(t *testing.T) {
	var x subscribers
	open := &closable{}
	for range 1000 {
		s := &closable{}
		x.add(open, ReadUncommitted)
		x.add(s, ReadCommitted)
		s.closed = true
	}
	if _, ok := x.byIsolation[ReadUncommitted][open]; !ok || x.count() > 10 {
		t.Errorf("%d subscriptions are left; the open one is among them: %t", x.count(), ok)
	}
}
