package balance

import (
	"math/rand/v2"
	"slices"
	"testing"

	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testseed"
)

func TestLackingSpace(t *testing.T) {
	for name, c := range map[string]struct {
		used          [3]int64 // percent of each broker's disk
		size          int64
		fits, lacking int
	}{
		"empty disks":           {[3]int64{0, 0, 0}, 1, 4, 0},
		"equally full disks":    {[3]int64{92, 92, 92}, 1, 4, 0},
		"no margin":             {[3]int64{98, 98, 98}, 1, 0, 4},
		"one disk is too full":  {[3]int64{10, 10, 98}, 1, 3, 2},
		"space for one replica": {[3]int64{70, 62, 62}, 100 << 20, 2, 2},
	} {
		cluster := Cluster{Brokers: brokers(3, 1), Topics: []Topic{onFirst(rand.New(rand.NewPCG(testseed.Get(t), 1)), 1, "t", 6, 1)}}
		for i := range cluster.Brokers {
			cluster.Brokers[i].Capacity, cluster.Brokers[i].Used = gib, c.used[i]*gib/100
		}
		for i := range cluster.Topics[0].Partitions {
			cluster.Topics[0].Partitions[i].Size = c.size
		}
		plan, lacking := Plan(cluster, All), LackingSpace(cluster)
		if len(plan.Moves) != c.fits || len(lacking) != c.lacking || c.lacking > 0 && !plan.SpaceLimited {
			t.Errorf("%s: the plan is %+v, and these lack space: %+v", name, plan, lacking)
		}
		replicas := map[int32]int{}
		for _, p := range apply(apply(cluster, plan.Moves), lacking).Topics[0].Partitions {
			replicas[p.Replicas[0]]++
		}
		if replicas[1] != 2 || replicas[2] != 2 || replicas[3] != 2 {
			t.Errorf("%s: after %+v, the brokers have the replicas %v", name, lacking, replicas)
		}
	}
}

func TestLackingSpaceOfAnyCluster(t *testing.T) {
	for seed := range testseed.Range(t, testenv.Rounds(150, 1500)) {
		r := rand.New(rand.NewPCG(seed, 7))
		c := withDirs(r, anyCluster(r))
		c.Automatic = false
		for _, m := range LackingSpace(c) {
			if len(m.From) != len(m.To) || m.Reason < TopicReplicas || len(m.Adding()) == 0 ||
				slices.ContainsFunc(m.Adding(), func(id int32) bool { return c.Brokers[id-1].State != Open }) {
				t.Fatalf("seed %d: %+v does not only even out open brokers", seed, m)
			}
		}
		for i := range c.Brokers {
			for n := range c.Brokers[i].Dirs {
				c.Brokers[i].Dirs[n] = Dir{Name: "large", Capacity: 1 << 60}
			}
		}
		if moves := LackingSpace(c); len(moves) > 0 {
			t.Fatalf("seed %d: %+v lack space on huge disks", seed, moves)
		}
	}
}
