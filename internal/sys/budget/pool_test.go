package budget

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/testkit/testseed"
)

// Leases that grow in steps, or give up at any point, stay within the pool and all end. A deadlock
// would make synctest panic.
func TestGrowingLeases(t *testing.T) {
	seed := testseed.Get(t)
	synctest.Test(t, func(t *testing.T) {
		p := NewPool("test", 1000, "the test")
		var all sync.WaitGroup
		for i := range 40 {
			r := rand.New(rand.NewPCG(seed, uint64(i)))
			all.Go(func() {
				for range 100 {
					ctx, cancel := context.WithCancel(t.Context())
					if r.IntN(4) == 0 {
						time.AfterFunc(time.Duration(r.IntN(100)), cancel)
					}
					whole := 1 + r.IntN(p.Largest()>>r.IntN(5))
					l, err := p.Expect(whole)
					for err == nil && l.Held() < whole {
						err = l.Grow(ctx, l.Held()+1+r.IntN(whole))
						if p.Used() > p.Size() {
							t.Errorf("%d of %d are reserved", p.Used(), p.Size())
						}
						time.Sleep(time.Duration(r.IntN(10))) // virtual; interleaves the leases
					}
					l.Release()
					cancel()
				}
			})
		}
		all.Wait()
		if p.Used() != 0 || p.Waiting() != 0 || p.Waits() == 0 {
			t.Errorf("%d are reserved and %d wait, after %d waits", p.Used(), p.Waiting(), p.Waits())
		}
	})
}

func TestOnlyTheLaneOvertakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool("test", 800, "the test")
		first := p.Hold(200)
		go func() { _, _ = p.ReserveAny(t.Context(), 5000) }()
		synctest.Wait()
		for _, c := range []struct {
			n    int
			want bool
		}{{200, false}, {60, true}, {60, false}, {40, true}} {
			if _, got := p.TryReserve(c.n); got != c.want {
				t.Errorf("%d overtake: %t", c.n, got)
			}
		}
		first.Release()
		if p.Used() != 5100 {
			t.Errorf("%d are reserved, want the oversized lease and the lane", p.Used())
		}
	})
}

func TestCancelledWaiterLetsTheNextOnePass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool("test", 800, "the test")
		p.Hold(200)
		ctx, cancel := context.WithCancel(t.Context())
		go func() { _, _ = p.Reserve(ctx, 700) }()
		synctest.Wait()
		go func() { _, _ = p.Reserve(t.Context(), 300) }()
		synctest.Wait()
		if p.Waiting() != 2 {
			t.Fatalf("%d reservations wait, want 2", p.Waiting())
		}
		cancel()
		synctest.Wait()
		if p.Waiting() != 0 || p.Used() != 500 {
			t.Errorf("%d reservations wait, and %d are reserved", p.Waiting(), p.Used())
		}
	})
}

// The unread responses of consumers with hundreds of partitions do not delay one with a few.
func TestResponsesKeepALaneForSmallOnes(t *testing.T) {
	p := New(Limits{Memory: 128 << 20, Source: "the test"}).Responses
	for ok := true; ok; {
		_, ok = p.TryReserve(120_000)
	}
	for range 20 {
		if _, ok := p.TryReserve(30_000); !ok {
			t.Fatalf("a small response waits while %d of %d are reserved", p.Used(), p.Size())
		}
	}
}

func TestSharesFitTheLimit(t *testing.T) {
	for _, limit := range []int64{64 << 20, 128 << 20, 1 << 30, 16 << 30} {
		b := New(Limits{Memory: limit, Source: "the test"})
		sum := 0
		for _, p := range b.Memory() {
			sum += p.Size()
		}
		if int64(sum) > b.Limits.Heap() {
			t.Errorf("the pools have %d of %d bytes", sum, limit)
		}
	}
	b := New(Limits{Memory: 256 << 20, Source: "the test"})
	if err := b.Requests.Check(50<<20 + 1000); err != nil {
		t.Error(err)
	}
	if _, err := b.Requests.Reserve(t.Context(), 60<<20); !errors.Is(err, ErrTooLarge) ||
		!strings.Contains(err.Error(), "256 MiB (the test)") {
		t.Errorf("the error is %v", err)
	}
}

func TestReservationsDoNotAllocate(t *testing.T) {
	p := NewPool("test", 800, "the test")
	if n := testing.AllocsPerRun(10, func() {
		a, _ := p.Reserve(t.Context(), 10)
		b := p.Hold(10)
		a.Release()
		b.Release()
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
