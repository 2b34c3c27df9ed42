package sim

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"weir/internal/report/balance"
	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testseed"
)

// run runs a seed. If the seed fails, run repeats it with a trace.
func run(t *testing.T, o Options) *World {
	t.Helper()
	w, err := runWorld(o)
	if err != nil && !o.Trace {
		o.Trace = true
		w, err = runWorld(o)
	}
	for _, line := range w.trace {
		t.Log(line)
	}
	if testing.Verbose() {
		t.Logf("seed %d: %d records acknowledged, %d transactions, %d leader epochs, %d batches of metadata, %d repairs, %d ms, %d events", o.Seed, len(w.checker.acked), len(w.checker.attempts),
			len(w.checker.leaders), len(w.quorum.log), w.checker.repairs, w.now-startMs, w.seq)
	}
	if err == nil {
		return w
	}
	for _, b := range w.brokers {
		if r := b.replicas[w.checker.suspect]; r != nil {
			t.Log(strings.Join(r.dump(), "\n"))
		}
	}
	t.Fatal(err)
	return nil
}

// TestSeeds runs WEIR_SIM_SEEDS consecutive seeds, 200 by default, and those that have found bugs.
// With WEIR_SIM_SEEDS=1, it runs only one seed and logs all events.
func TestSeeds(t *testing.T) {
	seeds := testenv.Rounds(20, 200)
	if n, err := strconv.Atoi(os.Getenv("WEIR_SIM_SEEDS")); err == nil {
		seeds = n
	}
	regressions := []uint64{
		7012307,             // compaction removes the first batch of a leader epoch
		1821593208674841437, // two stalls of a coordinator overlap
		1181312033,          // a producer returns to a former leader
		2758505975,          // a drain removes the only source of a repair
		454355141,           // a repair takes the last batch out of a transaction, whose marker must stay
		259807892,           // all replicas crash just after a drain that ended while the damaged one was down
		3933172302,          // an eligible replica ends in a hole, at whose start a leader epoch begins
		1970836300,          // a move that replaces an unfinished one gets stuck, and has a surplus replica
		3092,                // a follower is loaded again with a damaged end, and does not know yet that it leads
		3196,                // the same, while it joins the ISR
		224575100,           // a source has other batches in place of a former leader's damaged, uncommitted end
	}
	if seeds == 1 {
		regressions = nil
	}
	for seed := range testseed.Range(t, seeds, regressions...) {
		o := optionsOf(seed)
		o.Trace = seeds == 1
		run(t, o)
	}
}

// The seeds are fixed, so that the result does not depend on luck.
func TestBalancingMovesReplicas(t *testing.T) {
	moves, retargeted := map[string]int{}, 0
	for seed := range uint64(10) {
		w := run(t, Options{Seed: seed, Brokers: 5, Partitions: 3, ChaosMs: 3000, PauseMs: 600, Version: 2,
			Balance: balance.Auto, Racks: int(seed % 2 * 3)})
		for reason, n := range w.balancing.moves {
			moves[reason] += n
		}
		retargeted += w.balancing.retargeted
	}
	for _, reason := range []balance.Reason{balance.BrokerLeaves, balance.BrokerLost, balance.TopicReplicas} {
		if moves[reason.String()] == 0 {
			t.Errorf("no move because %s; the moves: %v", reason, moves)
		}
	}
	if retargeted == 0 {
		t.Error("no move got another target")
	}
	t.Log(moves, retargeted)
}

// TestSameSeed checks that a seed always gives the same run, which fails if anything depends on the
// order of a map or on another clock.
func TestSameSeed(t *testing.T) {
	o := optionsOf(testseed.Get(t))
	o.Trace = true
	first, _ := runWorld(o)
	second, _ := runWorld(o)
	if first.seq != second.seq || !slices.Equal(first.trace, second.trace) {
		i := 0
		for i < min(len(first.trace), len(second.trace)) && first.trace[i] == second.trace[i] {
			i++
		}
		t.Errorf("seed %d ran differently the second time: %d events, then %d; only the first %d lines of the traces are equal", o.Seed, first.seq, second.seq, i)
	}
}

// optionsOf derives the options of a run from its seed. Every second seed has PowerLoss.
func optionsOf(seed uint64) Options {
	o := Options{Seed: seed, Brokers: 3 + int(seed>>1%3), Partitions: 1 + int(seed>>3%3), ChaosMs: 3000, PauseMs: 300, PowerLoss: seed%2 == 0, ELR: seed>>5%2 == 0, Corruption: seed%5 < 3, Compaction: seed%7 < 3, SickDisks: seed%11 < 6, Version: 2}
	if seed>>6%3 == 0 {
		o.Version = 1
	}
	if seed>>2%2 == 0 {
		o.PauseMs = 1200
	}
	if n := seed % 13; n < 9 && o.Brokers > 3 { // with three brokers, no replica can move
		o.Balance = []balance.Mode{balance.Off, balance.RepairOnly, balance.Auto}[min(n, 2)]
		o.Racks = int(seed % 17 % 4)
	}
	return o
}

// An offset commit that waits in a stuck coordinator must not overwrite a later one.
func TestOverlappingStallsKeepOrder(t *testing.T) {
	w := &World{now: startMs}
	x := &coordinators{b: &broker{w: w, up: true}}
	var order []int
	x.stall(400)
	x.runUnlessStuck(func() { order = append(order, 1) })
	x.stall(100)
	w.runFor(200)
	x.runUnlessStuck(func() { order = append(order, 2) })
	w.runFor(300)
	if !slices.Equal(order, []int{1, 2}) {
		t.Errorf("the operations ran in the order %v, want [1 2]", order)
	}
}
