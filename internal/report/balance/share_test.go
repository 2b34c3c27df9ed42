package balance

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testseed"
)

// A plan copies a new broker's share of each topic and at most a fifth more, unless evenness requires more.
func TestAddingABrokerMovesItsShare(t *testing.T) {
	const impossible = 3719547394
	needChains := []uint64{3719508197, 3101227573, 6378, 65793, 84091}
	for _, seed := range slices.AppendSeq(append(needChains, impossible), testseed.Range(t, testenv.Rounds(100, 1000))) {
		r := rand.New(rand.NewPCG(seed, 2))
		n := 1 + r.IntN(12)
		c := balanced(Cluster{Brokers: brokers(n, 1), Topics: someTopics(r, n)})
		c.Brokers = brokers(n+1, 1)
		byName := map[string]int{}
		for _, m := range Plan(c, All).Moves {
			byName[m.Topic] += len(m.Adding())
		}
		var moved, most []int
		exceeds := false
		for i, topic := range c.Topics {
			replicas := len(topic.Partitions) * len(topic.Partitions[0].Replicas)
			moved, most = append(moved, byName[topic.Name]), append(most, int(math.Ceil(1.2*float64(replicas)/float64(n+1))))
			exceeds = exceeds || moved[i] > most[i]
		}
		if exceeds && canBeEven(c, most) {
			t.Errorf("seed %d: the topics move %v replicas for broker %d, want at most %v", seed, moved, n+1, most)
		}
		if exceeds && !canBeEven(c, moved) {
			t.Errorf("seed %d: the search misses the plan, which moves %v replicas", seed, moved)
		}
	}
}

// canBeEven reports whether replica counts exist that differ by at most one between brokers, for each topic
// and in total, and that need at most limits[i] copies of the ith topic. Each broker gets a topic's average,
// rounded down. The remainders are a flow from topics to brokers, directly if that needs no copy.
func canBeEven(c Cluster, limits []int) bool {
	n, remainders := len(c.Brokers), 0
	source, sink := 0, n+2*len(c.Topics)+1
	capacity := map[[2]int]int{}
	for i, topic := range c.Topics {
		has, size := make([]int, n+1), 0
		for _, p := range topic.Partitions {
			for _, b := range p.Replicas {
				has[b]++
				size++
			}
		}
		kept, copied, left := n+2*i+1, n+2*i+2, limits[i]
		for b := 1; b <= n; b++ {
			if has[b] > size/n {
				capacity[[2]int{kept, b}] = 1
			} else {
				capacity[[2]int{copied, b}] = 1
				left -= size/n - has[b]
			}
		}
		if left < 0 {
			return false
		}
		capacity[[2]int{source, kept}], capacity[[2]int{kept, copied}] = size%n, left
		remainders += size % n
	}
	var augment func(from int, seen []bool) bool
	augment = func(from int, seen []bool) bool {
		seen[from] = true
		for to := range seen {
			if !seen[to] && capacity[[2]int{from, to}] > 0 && (to == sink || augment(to, seen)) {
				capacity[[2]int{from, to}]--
				capacity[[2]int{to, from}]++
				return true
			}
		}
		return false
	}
	place := func(perBroker int) (placed int) {
		for b := 1; b <= n; b++ {
			capacity[[2]int{b, sink}] += perBroker
		}
		for augment(source, make([]bool, sink+1)) {
			placed++
		}
		return placed
	}
	return place(remainders/n) == remainders/n*n && place(1) == remainders%n
}
