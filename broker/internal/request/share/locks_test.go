package share

import (
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/internal/request/share/inflight"
	"weir/protocol"
)

// withLocks runs a test in a world in which each member has acquired ten records, five seconds
// after the member before it.
func withLocks(t *testing.T, members []string, test func(w *world)) {
	withLocksIn(t, func(*world) {}, members, test)
}

// withLocksIn does the same in a world that prepare has changed before.
func withLocksIn(t *testing.T, prepare func(w *world), members []string, test func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		prepare(w)
		w.log.produce(len(members))
		for i, member := range members {
			w.join(member)
			w.take(member, 10, int64(10*i), int64(10*i+9), 1)
			pass(5 * time.Second)
		}
		test(w)
	})
}

// pass lets virtual time pass, and timers fire.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// Locks that begin after share.record.lock.duration.ms was lowered end before the earlier ones. So
// do locks that are renewed then.
func TestShorterLocks(t *testing.T) {
	withLocks(t, []string{"a", "b"}, func(w *world) {
		w.Config("g").LockMs = 1000
		if code := w.acknowledge("b", 10, 19, inflight.Renew); code != protocol.None {
			t.Fatal(code)
		}
		w.log.produce(1)
		w.take("a", 10, 20, 29, 1)
		pass(time.Second)
		w.take("a", 10, 10, 19, 2)
		w.take("b", 10, 20, 29, 2)
	})
}

// A lock ends in time even if the share coordinator refused an acknowledgement of its records, and
// the lock of other records ended in the meantime.
func TestLockOfRefusedAcknowledgement(t *testing.T) {
	withLocks(t, []string{"a", "b", "c"}, func(w *world) { // the locks end after 30, 35 and 40 s
		pass(14 * time.Second)
		w.store.refuse = protocol.CoordinatorNotAvailable
		w.cfg.Store = &hookedStore{store: w.store, before: func() { pass(3 * time.Second) }}
		if code := w.acknowledge("b", 10, 19, inflight.Accept); code != protocol.CoordinatorNotAvailable {
			t.Fatal(code)
		}
		w.take("a", 10, 0, 9, 2)
		pass(3 * time.Second)
		w.take("a", 10, 10, 19, 2)
	})
}
