//go:build synctests

package virtual

import (
	"fmt"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"weir/internal/sys/cputime"
	"weir/internal/testkit/testseed"
	"weir/internal/testkit/workload"
)

func TestRandomSchedules(t *testing.T) { runSeeds(t, runSchedule) }

// runSeeds runs the schedules of consecutive seeds, until they have used the CPU time in WEIR_VIRTUAL_SOAK.
func runSeeds(t *testing.T, schedule func(*testing.T, uint64) time.Duration) {
	name := t.Name()
	text := os.Getenv("WEIR_VIRTUAL_SOAK")
	if text == "" {
		t.Skip("random schedules run only with WEIR_VIRTUAL_SOAK")
	}
	budget, err := time.ParseDuration(text)
	if err != nil {
		t.Fatalf("WEIR_VIRTUAL_SOAK must be a duration, such as 10m, or 0 for one schedule: %v", err)
	}
	var virtual time.Duration
	began, runs, failed := cputime.Used(), 0, 0
	for seed := testseed.Get(t); runs == 0 || cputime.Used()-began < budget && failed < 10; seed++ {
		runs++
		if !t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Logf("to repeat only this schedule: WEIR_SEED=%d WEIR_VIRTUAL_SOAK=0 make test-virtual RUN=%s", seed, name)
			virtual += schedule(t, seed)
		}) {
			failed++
		}
	}
	t.Logf("%d schedules, %d failed: %.1f virtual hours in %v of CPU time", runs, failed, virtual.Hours(),
		(cputime.Used() - began).Round(time.Second))
}

// flushEach makes acknowledged records survive a power failure of all nodes.
const flushEach = "log.flush.interval.messages=1"

// runSchedule runs a cluster and a series of episodes, all chosen by a seed. Each episode begins
// with a cluster in sync, and has its own random numbers, so that an outcome changes no later choice.
func runSchedule(t *testing.T, seed uint64) time.Duration {
	r := rand.New(rand.NewPCG(seed, 0))
	half := func() bool { return r.IntN(2) == 0 }
	o := Options{Seed: seed, Nodes: []int{3, 3, 4, 5}[r.IntN(4)], Secure: r.IntN(5) == 0, TwoDirs: half(), Tiered: half()}
	if half() {
		o.Set = []string{flushEach}
	}
	load := workload.Config{Pause: 3 * time.Second, Groups: half(), Transactions: half(), Shares: half(), Compacted: half(), Churn: half(), Tiered: o.Tiered}
	if half() {
		load.Roll = 10 * time.Second
	}
	if half() {
		o.Limits = tinyContainer
	}
	if r.IntN(4) == 0 {
		o.Controllers = 3
	}
	return Run(t, o, func(c *Cluster) {
		c.StartWorkload(load)
		for i := uint64(1); i <= 20 && !c.Failed(); i++ {
			e := episode{c, rand.New(rand.NewPCG(seed, i))}
			kind := episodes[e.IntN(len(episodes))]
			c.Logf("EPISODE %d: %s", i, kind.name)
			c.Burst()
			kind.run(e)
			e.calm()
			c.ExpectWrites(e.upTo(time.Minute), 3, c.Nodes()...)
		}
		c.Check()
	})
}
