package meeting

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"weir/internal/net/zookeeper"
	"weir/internal/testkit/testseed"
)

func admit([]string) (bool, error) { return true, nil }

func inVirtualTime(t *testing.T, seed uint64, test func(context.Context, *testing.T, *ensemble)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(2 * time.Second) // Attend returns
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		test(ctx, t, &ensemble{sleep: time.Sleep, rand: rand.New(rand.NewPCG(seed, 0))})
	})
}

func mustClaim(ctx context.Context, t *testing.T, p *Place) *Place {
	t.Helper()
	if joined, err := p.Meet(ctx, admit); joined || err != nil || !p.IsClaiming() {
		t.Fatalf("no claim: joined %v, error %v", joined, err)
	}
	return p
}

// Brokers and ZooKeeper start in any order, and connections break.
func TestOneBrokerBootstraps(t *testing.T) {
	for seed := range testseed.Range(t, 200) {
		inVirtualTime(t, seed, func(ctx context.Context, t *testing.T, e *ensemble) {
			e.failure, e.lossRate = errDown, float64(seed%3)/20
			var bootstraps atomic.Int32
			var all sync.WaitGroup
			for i := range int32(5) {
				p := e.place(t, fmt.Sprint(i))
				all.Go(func() {
					e.pause(8 * time.Second)
					joined, err := p.Meet(ctx, admit)
					if err == nil && !joined {
						bootstraps.Add(1)
						e.pause(3 * time.Second)
						err = p.Confirm(ctx, "c", i)
					}
					if err != nil {
						t.Errorf("seed %d: %v", seed, err)
					}
					go p.Attend(ctx, "c", i)
				})
			}
			e.pause(10 * time.Second)
			e.locked(func() { e.failure = nil })
			if all.Wait(); bootstraps.Load() != 1 {
				t.Errorf("seed %d: %d clusters", seed, bootstraps.Load())
			}
		})
	}
}

func TestStartsAlone(t *testing.T) {
	for _, c := range []struct {
		failure error
		set     string
		want    time.Duration
	}{
		{errDown, "broker.id=1", 18 * time.Second},
		{errDown, "zookeeper.session.timeout.ms=6000", 6 * time.Second},
		{errDown, "zookeeper.connection.timeout.ms=90000", 90 * time.Second},
		{errDown, "zookeeper.connection.timeout.ms=0", 0},
		{errStarting, "broker.id=1", time.Minute},
		{errStarting, "zookeeper.connection.timeout.ms=6000", 6 * time.Second},
		{zookeeper.ErrUnusable, "broker.id=1", 0},
		{nil, "zookeeper.ssl.client.enable=true", 0},
		{nil, "zookeeper.set.acl=true", 0},
	} {
		inVirtualTime(t, testseed.Get(t), func(ctx context.Context, t *testing.T, e *ensemble) {
			e.failure = c.failure
			p, began := e.place(t, "a", c.set, "default.replication.factor=3"), time.Now()
			joined, err := p.Meet(ctx, admit)
			if waited := time.Since(began).Truncate(time.Second); joined || err != nil || p.IsClaiming() || waited != c.want {
				t.Errorf("%+v: joined %v after %v, error %v", c, joined, waited, err)
			}
			go p.Attend(ctx, "c", 1)
			if e.sleep(time.Second); !strings.Contains(p.Split(1), "is alone") || p.Split(3) != "" {
				t.Errorf("%+v: alone, it reports %q, and in a cluster %q", c, p.Split(1), p.Split(3))
			}
		})
	}
}

func TestSeenClaimPreventsStartAlone(t *testing.T) {
	inVirtualTime(t, testseed.Get(t), func(ctx context.Context, t *testing.T, e *ensemble) {
		mustClaim(ctx, t, e.place(t, "a"))
		time.AfterFunc(5*time.Second, func() { e.locked(func() { e.failure = errDown }) })
		if _, err := e.place(t, "b").Meet(ctx, admit); err == nil || !strings.Contains(err.Error(), "has claimed") {
			t.Errorf("got %v, want an error about the claim", err)
		}
	})
}

func TestExpiredClaim(t *testing.T) {
	inVirtualTime(t, testseed.Get(t), func(ctx context.Context, t *testing.T, e *ensemble) {
		a := mustClaim(ctx, t, e.place(t, "a"))
		e.expireAll()
		b := mustClaim(ctx, t, e.place(t, "b"))
		e.expireAll()
		if err := b.Confirm(ctx, "configured", 2); err != nil {
			t.Errorf("without a rival: %v", err)
		}
		if err := a.Confirm(ctx, "configured", 1); err == nil || !strings.Contains(err.Error(), "at b has another cluster") {
			t.Errorf("with a rival: %v", err)
		}
	})
}

func TestBrokerWithDataRegistersBeforeClaim(t *testing.T) {
	for seed := range testseed.Range(t, 20) {
		inVirtualTime(t, seed, func(ctx context.Context, t *testing.T, e *ensemble) {
			e.failure = errDown
			time.AfterFunc(5*time.Second, func() { e.locked(func() { e.failure = nil }) })
			go e.place(t, "old").Attend(ctx, "c", 1)
			if joined, err := e.place(t, "new").Meet(ctx, admit); !joined {
				t.Errorf("seed %d: it has not joined: %v", seed, err)
			}
		})
	}
}

// The znode of a killed broker never expires here.
func TestRecreatedBrokerIgnoresItsPredecessor(t *testing.T) {
	inVirtualTime(t, testseed.Get(t), func(ctx context.Context, t *testing.T, e *ensemble) {
		e.nodes = []*fakeSession{{broker: zookeeper.Broker{State: zookeeper.Member, Address: "a", Cluster: "old"}}}
		if err := mustClaim(ctx, t, e.place(t, "a")).Confirm(ctx, "new", 1); err != nil {
			t.Error(err)
		}
	})
}

func TestSeparateClustersWithOneID(t *testing.T) {
	inVirtualTime(t, testseed.Get(t), func(ctx context.Context, t *testing.T, e *ensemble) {
		a := e.place(t, "a")
		go a.Attend(ctx, "configured", 1)
		go e.place(t, "b").Attend(ctx, "configured", 1)
		go e.place(t, "c").Attend(ctx, "configured", 3)
		if e.sleep(18 * time.Second); a.Split(2) != "" || len(a.Seeds()) > 0 {
			t.Errorf("before a killed process's znode expires: %q, and the seeds %v", a.Split(2), a.Seeds())
		}
		if e.sleep(time.Minute); !strings.HasSuffix(a.Split(2), "with broker 1 at b, broker 3 at c") {
			t.Errorf("later: %q", a.Split(2))
		}
	})
}

func TestSeparateClusters(t *testing.T) {
	inVirtualTime(t, testseed.Get(t), func(ctx context.Context, t *testing.T, e *ensemble) {
		a := e.place(t, "a")
		go a.Attend(ctx, "large", 1)
		go e.place(t, "b").Attend(ctx, "large", 2)
		go e.place(t, "c").Attend(ctx, "small", 3)
		e.sleep(5 * time.Second)
		if !strings.HasSuffix(a.Split(2), "with broker 3 at c") || !slices.Equal(a.Seeds(), []string{"b"}) {
			t.Errorf("got %q and the seeds %v", a.Split(2), a.Seeds())
		}
		var asked []string
		d := e.place(t, "d")
		_, err := d.Meet(ctx, func(addresses []string) (bool, error) {
			asked = slices.Sorted(slices.Values(addresses))
			return true, nil
		})
		if err != nil || !slices.Equal(asked, []string{"a", "b"}) || len(d.Companions()) != 2 {
			t.Errorf("an empty broker joins %v with %v: %v", asked, d.Companions(), err)
		}
	})
}
