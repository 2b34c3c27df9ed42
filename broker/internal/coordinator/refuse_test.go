package coordinator

import (
	"errors"
	"testing"
	"testing/synctest"
)

func TestRefusedWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refused := errors.New("too few replicas")
		b := newBed(t, func(c *Config[*toy]) { c.Refuse = func(int32) error { return refused } })
		b.lead()
		b.ask(write("a")).want(t, "a write", "error: "+refused.Error())
		b.ask(read).want(t, "a read", "0")
		wantWords(t, b.words())
		refused = nil
		b.ask(write("b")).want(t, "the next write", "wrote [b]")
		wantWords(t, b.words(), "0 b")
	})
}

// A machine that waits for the response to a request learns that the request was not sent.
func TestRefusedSend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, func(c *Config[*toy]) {
			c.Refuse = func(int32) error { return errors.New("too few replicas") }
			c.Send = func(Send, func(any, error)) { t.Error("a request was sent") }
		})
		b.lead()
		b.ask(func(m *toy, now int64, token Token) Effects {
			fx := write("a")(m, now, token)
			fx.Sends = []Send{{Key: "key"}}
			return fx
		}).want(t, "a write", "error: too few replicas")
		wantWords(t, b.words(), "0 key answered <nil>, too few replicas")
	})
}

// A machine sets timers by the system clock. They last as long as they should when that clock is
// set: it is an hour ahead of the steady clock here.
func TestTimersWhenClockIsSet(t *testing.T) {
	s := &shard[*toy]{clock: clock{now: 3_601_000, steady: 1000}}
	s.setTimers([]Timer{{Key: TimerKey{Name: "session"}, At: s.now + 5}})
	if at, ok := s.timers.next(); !ok || at != s.steady+5 {
		t.Errorf("the timer fires at %d, want %d", at, s.steady+5)
	}
}

// The time of a machine follows the system clock. It neither goes back nor stands still when that
// clock is set back.
func TestTimeOfMachines(t *testing.T) {
	var c clock
	for i, x := range []struct{ unix, steady, want int64 }{
		{1000, 10, 1000}, {1100, 110, 1100}, {600, 210, 1200}, {700, 310, 1300}, {5000, 410, 5000}, {5000, 400, 5000},
	} {
		if c.advance(x.unix, x.steady); c.now != x.want {
			t.Errorf("step %d: the time is %d, want %d", i, c.now, x.want)
		}
	}
}

// report is a read that only describes the state.
func report(m *toy, now int64, t Token) Effects {
	fx := read(m, now, t)
	fx.Report = true
	return fx
}
