package share

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/request/share/inflight"
	"weir/protocol"
)

// member sends the requests of a share session.
type member struct {
	w     *world
	name  string
	epoch int32
	scope Scope
}

// begin begins a request. The first one adds the partition to the session.
func (m *member) begin() *Fetch {
	m.w.t.Helper()
	var want []partition.ID
	if m.epoch == 0 {
		want = append(want, partID)
	}
	session, code := m.w.OpenSession(m.name, "g", m.name, m.epoch, want, nil, false)
	if m.epoch++; code != protocol.None {
		m.w.t.Fatalf("%s: %v", m.name, code)
	}
	f := m.w.fetch(m.name, 10)
	f.Parts = nil
	for _, id := range f.Begin(session, m.scope, false) {
		f.Parts = append(f.Parts, Part{ID: id})
	}
	return f
}

// poll sends a request that does not wait.
func (m *member) poll() *Fetch {
	f := m.begin()
	f.Read()
	f.End()
	return f
}

// wait sends a request that waits for up to a second.
func (m *member) wait() <-chan *Fetch {
	f, done := m.begin(), make(chan *Fetch, 1)
	if f.MayWait = true; f.Read() {
		m.w.t.Fatalf("%s did not have to wait", m.name)
	}
	go func() {
		f.Wait(m.w.t.Context(), time.Second)
		f.End()
		done <- f
	}()
	synctest.Wait()
	return done
}

// parked returns a member whose session is parked.
func (w *world) parked(name string) *member {
	w.t.Helper()
	m := &member{w: w, name: name}
	m.poll()
	if f := m.poll(); len(f.Parts) != 0 || f.Size() != 1 {
		w.t.Fatalf("%s reads %d of %d partitions, although they have no records", name, len(f.Parts), f.Size())
	}
	return m
}

// Each cause ends the wait of a parked session immediately, and is also found by its next request.
func TestParkedSessionMissesNothing(t *testing.T) {
	for name, cause := range map[string]func(*world){
		"new records":       func(w *world) { w.log.produce(1) },
		"released records":  func(w *world) { _ = w.acknowledge("other", 0, 9, inflight.Release) },
		"a member has left": func(w *world) { w.EndSession("g", "other") },
		"a new leader":      func(w *world) { w.epoch = -1; w.LeadersChanged() },
	} {
		for _, waits := range []bool{false, true} {
			t.Run(fmt.Sprint(name, waits), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := newWorld(t)
					w.join("other")
					w.log.produce(1)
					w.take("other", 10, 0, 9, 1)
					m, begin := w.parked("a"), time.Now()
					var f *Fetch
					if waits {
						done := m.wait()
						cause(w)
						f = <-done
					} else {
						cause(w)
						f = m.poll()
					}
					if len(f.Parts) != 1 || len(f.Parts[0].Acquired) == 0 && f.Parts[0].Code == protocol.None ||
						time.Since(begin) > 0 {
						t.Fatalf("got %+v after %v", f.Parts, time.Since(begin))
					}
				})
			})
		}
	}
}

func TestParkedSessionGetsExpiredRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.join("other")
		w.log.produce(1)
		w.take("other", 10, 0, 9, 1)
		m := w.parked("a")
		time.Sleep(31 * time.Second) // synctest's clock: the lock ends
		w.got(m.poll(), 0, 9, 2)
	})
}

// Permissions and configs may have changed with the scope.
func TestNewScopeUnparks(t *testing.T) {
	m := newWorld(t).parked("a")
	m.scope.MetadataOffset++
	if f := m.poll(); len(f.Parts) != 1 {
		t.Fatalf("the request reads %d partitions, want 1", len(f.Parts))
	}
}

// Records go to the request that has waited longest, parked or not. The others keep waiting, and their
// sessions park again.
func TestParkedSessionsKeepTheirTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		a, b := w.parked("a"), w.parked("b")
		first, second, third := b.wait(), a.wait(), (&member{w: w, name: "c"}).wait()
		w.log.produce(1)
		w.got(<-first, 0, 9, 1)
		if synctest.Wait(); len(second)+len(third) > 0 {
			t.Fatal("another request has stopped waiting")
		}
		<-second
		<-third
		if f := a.poll(); len(f.Parts) != 0 || f.Size() != 1 {
			t.Fatalf("the request reads %d of %d partitions, want 0 of 1", len(f.Parts), f.Size())
		}
		w.log.produce(1)
		w.got(a.poll(), 10, 19, 1)
		if f := a.begin(); !slices.EqualFunc(f.Parts, []partition.ID{partID}, func(p Part, id partition.ID) bool { return p.ID == id }) {
			t.Fatalf("the session has %+v, want one partition", f.Parts)
		}
	})
}

// A request that is full after its first partition finds nothing in the others. That must not reorder
// the session, or some partitions would never be the first.
func TestFullRequestsStarveNoPartition(t *testing.T) {
	w := newWorld(t)
	w.log.produce(10) // in each partition
	want := []partition.ID{{Partition: 0}, {Partition: 1}, {Partition: 2}}
	var served []int32
	for epoch := range 6 {
		session, code := w.OpenSession("a", "g", "a", int32(epoch), want, nil, false)
		if want = nil; code != protocol.None {
			t.Fatal(code)
		}
		f := w.fetch("a", 10)
		f.Parts, f.MayWait, f.MinBytes = nil, true, 2
		ids := f.Begin(session, Scope{}, false)
		for _, id := range ids {
			f.Parts = append(f.Parts, Part{ID: id})
		}
		if !f.HasEnough() || !f.Read() {
			t.Fatalf("request %d finds no records", epoch)
		}
		f.End()
		for _, p := range f.Parts {
			if len(p.Acquired) > 0 {
				served = append(served, p.ID.Partition)
			}
		}
	}
	if !slices.Equal(served, []int32{0, 1, 2, 0, 1, 2}) {
		t.Errorf("the requests got records of the partitions %v, want each in turn", served)
	}
}
