package balance

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testseed"
)

// withDirs gives the brokers unequal directories, of which some are full, have failed, or share a disk.
// Those of a disk have the same Capacity, and no others do.
func withDirs(r *rand.Rand, c Cluster) Cluster {
	c.Automatic = true
	for i := range c.Brokers {
		b := &c.Brokers[i]
		if b.Unmeasured = r.IntN(10) == 0; r.IntN(8) == 0 {
			b.Rack = ""
		}
		for n := range 1 + r.IntN(3) {
			d := Dir{Capacity: (1+r.Int64N(60))*gib + int64(n)}
			switch d.Used = r.Int64N(d.Capacity); r.IntN(8) {
			case 0:
				d = Dir{Closed: true}
			case 1:
				d.Used, d.Closed = d.Capacity, true
			case 2, 3:
				if n > 0 {
					d = b.Dirs[n-1]
				}
			}
			d.Name = fmt.Sprint(n)
			b.Dirs = append(b.Dirs, d)
		}
	}
	for i := range c.Topics {
		t := &c.Topics[i]
		t.MinISR, t.Replicas = r.IntN(4), 0
		for n := range t.Partitions {
			p := &t.Partitions[n]
			for _, id := range p.Replicas {
				held := Copy{Broker: id, Dir: -1, Health: Stopped}
				if int(id) <= len(c.Brokers) {
					dirs := c.Brokers[id-1].Dirs
					if held = (Copy{id, int16(r.IntN(len(dirs))), InSync, false, p.Size}); dirs[held.Dir].Closed {
						held.Health = BadDir
					} else if p.Moving {
						held.Health, held.Size = Lagging, p.Size/2
					}
				}
				p.Copies = append(p.Copies, held)
			}
		}
	}
	return c
}

// grow changes the usage of a directory's disk.
func grow(c Cluster, held Copy, bytes int64) {
	if held.Dir < 0 {
		return
	}
	dirs := c.Brokers[held.Broker-1].Dirs
	for i := range dirs {
		if dirs[i].Capacity == dirs[held.Dir].Capacity && !dirs[i].Closed {
			dirs[i].Used += bytes
		}
	}
}

func liveCopies(c Cluster, p *Partition) (n int) {
	for _, held := range p.Copies {
		if held.Health <= Lagging && c.Brokers[held.Broker-1].State != Down && c.Brokers[held.Broker-1].State != Lost {
			n++
		}
	}
	return n
}

// runMoves applies moves in the worst order, in which all copies are complete before any is deleted.
func runMoves(t *testing.T, seed uint64, c Cluster, moves []Move) {
	growRunning := func(sign int64) {
		for _, topic := range c.Topics {
			for _, p := range topic.Partitions {
				for _, held := range p.Copies {
					grow(c, held, sign*(p.Size-held.Size))
				}
			}
		}
	}
	growRunning(1)
	defer growRunning(-1)
	limits, lastLive := map[[2]int64]float64{}, 0 // by broker and capacity
	var deleted []Copy
	for _, m := range moves {
		checkMove(t, c, m)
		topic := c.Topics[slices.IndexFunc(c.Topics, func(t Topic) bool { return t.Name == m.Topic })]
		p, limit := &topic.Partitions[m.Partition], 0.8
		if live := liveCopies(c, p); m.Reason <= DirUnusable {
			if live < lastLive {
				t.Fatalf("seed %d: %+v has %d live replicas, but follows one with %d", seed, m, live, lastLive)
			}
			if lastLive = live; m.Reason == BrokerLeaves {
				limit = 1
			} else if live < max(2, topic.MinISR) {
				limit = 0.9
			}
		}
		for _, id := range m.Adding() {
			b := c.Brokers[id-1]
			at := max(0, slices.IndexFunc(b.Dirs, func(d Dir) bool { return d.Name == m.Dirs[id] }))
			if b.Dirs[at].Closed || b.Unmeasured && limit < 1 {
				t.Fatalf("seed %d: %+v goes to %+v", seed, m, b)
			}
			held, key := Copy{id, int16(at), InSync, true, p.Size}, [2]int64{int64(id), b.Dirs[at].Capacity}
			p.Copies, limits[key] = append(p.Copies, held), max(limits[key], limit)
			grow(c, held, p.Size)
		}
		p.Replicas, p.Copies = m.To, slices.DeleteFunc(p.Copies, func(held Copy) bool {
			stays := slices.Contains(m.To, held.Broker)
			if !stays {
				deleted = append(deleted, held)
			}
			return !stays
		})
	}
	for _, b := range c.Brokers {
		for _, d := range b.Dirs {
			if limit := limits[[2]int64{int64(b.ID), d.Capacity}]; limit > 0 && float64(d.Used) > limit*float64(d.Capacity) {
				t.Fatalf("seed %d: %v exceeds %v", seed, d.Fill(b.ID), limit)
			}
		}
	}
	for _, held := range deleted {
		grow(c, held, -held.Size)
	}
}

// Automatic plans keep the limits and come to rest. Then each replica in a bad directory is reported.
func TestPropertiesWithDirectories(t *testing.T) {
	for seed := range testseed.Range(t, testenv.Rounds(150, 1500)) {
		r := rand.New(rand.NewPCG(seed, 6))
		c := withDirs(r, anyCluster(r))
		plan := Plan(c, All)
		if !reflect.DeepEqual(plan, Plan(c, All)) {
			t.Fatalf("seed %d: two plans differ", seed)
		}
		for round := 0; len(plan.Moves) > 0; round++ {
			if round == 30 {
				t.Fatalf("seed %d: the moves do not end: %+v", seed, plan.Moves)
			}
			runMoves(t, seed, c, plan.Moves)
			plan = Plan(c, All)
		}
		for _, topic := range c.Topics {
			for n, p := range topic.Partitions {
				for _, held := range p.Copies {
					isIt := func(s Stuck) bool { return s == Stuck{topic.Name, int32(n), held.Broker, s.Cause} }
					if held.Health == BadDir && c.Brokers[held.Broker-1].State != Down && !topic.Frozen && !p.Moving &&
						!slices.ContainsFunc(plan.Stuck, isIt) {
						t.Fatalf("seed %d: %+v stays, and is not reported", seed, p)
					}
				}
			}
		}
	}
}

// Only broker 1 takes replicas, and broker 4 is to be emptied. Each partition needs a tenth of the disk.
func TestLimits(t *testing.T) {
	for _, x := range []struct {
		used   int64
		state  State
		minISR int
		want   string
	}{
		{55, Lost, 2, "[1 0] []"},
		{65, Lost, 2, "[1] []"},
		{65, Lost, 3, "[1 0] [d on broker 1 (85%)]"},
		{75, Lost, 1, "[1] [d on broker 1 (85%)]"},
		{85, Lost, 3, "[] []"},
		{75, Leaving, 2, "[1 0] [d on broker 1 (95%)]"},
	} {
		c := Cluster{Automatic: true, Topics: []Topic{topicOf("t", 10*gib, []int32{2, 3, 4}, []int32{2, 4})}, Brokers: []Broker{
			{ID: 1, Dirs: []Dir{{Name: "d", Capacity: 100 * gib, Used: x.used * gib}}},
			{ID: 2, State: Closed}, {ID: 3, State: Closed}, {ID: 4, State: x.state},
		}}
		c.Topics[0].MinISR = x.minISR
		plan := Plan(c, All)
		var moved []int32
		for _, m := range plan.Moves {
			moved = append(moved, m.Partition)
		}
		if got := fmt.Sprint(moved, plan.Overfilled); got != x.want || len(moved)+len(plan.Stuck) != 2 {
			t.Errorf("%+v: %s, stuck: %v", x, got, plan.Stuck)
		}
	}
}

func TestRacksYieldToSpace(t *testing.T) {
	c := Cluster{Automatic: true, Brokers: brokers(4, 2), Topics: []Topic{topicOf("t", 10*gib, []int32{1, 4})}}
	c.Brokers[1].Capacity, c.Brokers[1].Used, c.Brokers[3].State = 100*gib, 75*gib, Lost
	plan := Plan(c, All)
	if len(plan.Moves) != 1 || plan.Moves[0].Adding()[0] != 3 || len(plan.Stuck) != 1 || plan.Stuck[0].Cause != NoRackSpace {
		t.Errorf("%+v", plan)
	}
}

func TestUnknownSizeIsNotZero(t *testing.T) {
	c := Cluster{Automatic: true, Brokers: brokers(2, 1), Topics: []Topic{topicOf("t", 0, []int32{1, 3})}}
	c.Topics[0].Partitions[0].Unsized = true
	if plan := Plan(c, All); len(plan.Moves) > 0 || len(plan.Stuck) != 1 || plan.Stuck[0].Cause != NoSize {
		t.Errorf("%+v", plan)
	}
}

func TestLoweringDropsTheWorstReplicas(t *testing.T) {
	for replicas, want := range map[int][]int32{2: {2, 3}, 1: {3}} {
		topic := topicOf("t", 0, slices.Repeat([][]int32{{1, 2, 3}}, 6)...)
		topic.Replicas = replicas
		for n := range topic.Partitions {
			topic.Partitions[n].Copies = []Copy{{Broker: 1, Health: BadDir}, {Broker: 2, Health: Lagging}, {Broker: 3}}
		}
		c := Cluster{Brokers: brokers(3, 1), Topics: []Topic{topic}}
		for _, p := range apply(c, Plan(c, Drain).Moves).Topics[0].Partitions {
			if !slices.Equal(slices.Sorted(slices.Values(p.Replicas)), want) {
				t.Errorf("%v stay, want %v", p.Replicas, want)
			}
		}
	}
}

// The new brokers lack the space for their share, so each move makes room for a smaller replica.
func TestSearchForSpaceIsBounded(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.Get(t), 1))
	c := Cluster{Automatic: true, Brokers: brokers(18, 3)}
	for i := range c.Brokers {
		c.Brokers[i].Capacity, c.Brokers[i].Used = 2000*gib, 1440*gib
	}
	for i := range 50 {
		topic := onFirst(r, 9, fmt.Sprint("t", i), 100, 3)
		for n := range topic.Partitions {
			topic.Partitions[n].Size = r.Int64N(gib)
		}
		c.Topics = append(c.Topics, topic)
	}
	if m := placeReplicas(c, All, 0); m.changes == 0 || m.misfits > 2*maxMisfits {
		t.Errorf("%d changes, and %d moves that did not fit", m.changes, m.misfits)
	}
}
