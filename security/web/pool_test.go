package web

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

type clients struct {
	*Place
	isClosed atomic.Bool
}

func (c *clients) Close() { c.isClosed.Store(true) }

func TestPool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(func(place *Place) (*clients, error) { return &clients{Place: place}, nil })
		defer p.Close()
		p.limit = 4
		acquire := func(c *Caller, want error) (*clients, func()) {
			t.Helper()
			value, release, err := p.Acquire(c)
			if !errors.Is(err, want) {
				t.Fatalf("%s: %v, want %v", c.ID, err, want)
			}
			synctest.Wait()
			return value, release
		}
		held, release := acquire(&Caller{User: "a", ID: "a1"}, nil)
		defer held.Hold()()
		release()
		replaced, release := acquire(&Caller{User: "a", ID: "a2"}, nil)
		acquire(&Caller{User: "a", ID: "a3"}, ErrTooManyCallers)
		other, releaseOther := acquire(&Caller{User: "b", ID: "b1"}, nil)
		releaseOther()
		release()
		acquire(&Caller{User: "a", ID: "a3"}, nil)
		if !replaced.isClosed.Load() || other.isClosed.Load() {
			t.Error("a user at its limit must replace its own value")
		}
		if shared, _ := acquire(&Caller{User: "a", ID: "a4", Unaddressed: &Caller{User: "a", ID: "a"}}, nil); shared.Caller().ID != "a" {
			t.Error("the caller beyond the limit has not got the shared value")
		}
		renewed := &Caller{User: "a", ID: "a1", Expires: time.Now().Add(time.Hour)}
		if same, release := acquire(renewed, nil); same != held || held.Caller() != renewed {
			t.Error("new credentials do not reach the existing value")
		} else {
			release()
		}
		time.Sleep(idleCaller + time.Second) // virtual time, until idle values close
		if held.isClosed.Load() || !other.isClosed.Load() {
			t.Error("exactly the idle values must be closed")
		}
	})
}
