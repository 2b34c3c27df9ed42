package coordinator

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestSends(t *testing.T) {
	var sent []Send
	var answer func(any, error)
	send := func(s Send, answered func(any, error)) { sent, answer = append(sent, s), answered }
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, func(c *Config[*toy]) { c.Send = send })
		b.lead()
		b.log.held = true
		b.ask(func(m *toy, now int64, t Token) Effects {
			fx := write("a")(m, now, t)
			fx.Sends = []Send{{Key: "key", Node: 3}}
			return fx
		})
		synctest.Wait()
		if len(sent) != 0 {
			t.Error("a request left before its records were committed")
		}
		b.log.commit(1)
		synctest.Wait()
		if len(sent) != 1 || sent[0].Node != 3 {
			t.Fatalf("the requests are %v", sent)
		}
		b.log.set(func() { b.log.held = false })
		answer("yes", nil)
		synctest.Wait()
		wantWords(t, b.words(), "0 a", "1 key answered yes, <nil>")
		b.rt.Resigned(0, 5)
		answer("late", nil)
	})
}

// TestSendsExpire lets a client wait for a request whose records are not committed in time. The
// request must not be sent later.
func TestSendsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, func(c *Config[*toy]) {
			c.Send = func(s Send, _ func(any, error)) {
				if s.Expires {
					t.Error("an expired request was sent")
				}
			}
		})
		b.lead()
		b.log.held = true
		b.ask(func(m *toy, now int64, token Token) Effects {
			fx := write("a")(m, now, token)
			fx.Sends = []Send{{Key: "internal"}, {Key: "key", Expires: true}}
			return fx
		})
		time.Sleep(time.Minute)
		synctest.Wait()
		b.log.set(func() { b.log.held = false })
		b.log.commit(100)
		time.Sleep(time.Minute)
		synctest.Wait()
		wantWords(t, b.words(), "0 a", "1 key answered <nil>, "+ErrTimeout.Error())
	})
}
