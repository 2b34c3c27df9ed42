package balance

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testseed"
)

const gib = 1 << 30

// brokers returns n open brokers, in as many racks.
func brokers(n, racks int) (all []Broker) {
	for i := range n {
		all = append(all, Broker{ID: int32(i + 1), Rack: fmt.Sprint("rack", i%racks)})
	}
	return all
}

// onFirst returns a topic with random replicas on the first n brokers.
func onFirst(r *rand.Rand, n int, name string, partitions, factor int) Topic {
	t := Topic{Name: name, Partitions: make([]Partition, partitions)}
	for i := range t.Partitions {
		for _, b := range r.Perm(n)[:factor] {
			t.Partitions[i].Replicas = append(t.Partitions[i].Replicas, int32(b+1))
		}
	}
	return t
}

// apply returns the cluster after the moves.
func apply(c Cluster, moves []Move) Cluster {
	c.Brokers, c.Topics = slices.Clone(c.Brokers), slices.Clone(c.Topics)
	byName := map[string]*Topic{}
	for i := range c.Topics {
		c.Topics[i].Partitions = slices.Clone(c.Topics[i].Partitions)
		byName[c.Topics[i].Name] = &c.Topics[i]
	}
	for _, m := range moves {
		byName[m.Topic].Partitions[m.Partition].Replicas = m.To
		for i := range c.Brokers {
			if b := &c.Brokers[i]; slices.Contains(m.To, b.ID) && !slices.Contains(m.From, b.ID) {
				b.Used += m.Size
			} else if slices.Contains(m.From, b.ID) && !slices.Contains(m.To, b.ID) {
				b.Used -= m.Size
			}
		}
	}
	return c
}

func balanced(c Cluster) Cluster { return apply(c, Plan(c, All).Moves) }

// scores measures the distance from the goals, in their order, without the planner's code.
func scores(c Cluster) []float64 {
	s := make([]float64, 6)
	known := map[int32]Broker{}
	for _, b := range c.Brokers {
		known[b.ID] = b
		if b.Capacity > 0 {
			s[2] += float64(max(0, b.Used-int64(0.8*float64(b.Capacity))))
		}
	}
	total, bytes := map[int32]float64{}, map[int32]float64{}
	for _, t := range c.Topics {
		ofTopic := map[int32]float64{}
		for _, p := range t.Partitions {
			if t.Replicas > 0 {
				s[0] += math.Abs(float64(t.Replicas - len(p.Replicas)))
			}
			racks := map[string]float64{}
			for _, id := range p.Replicas {
				if b, ok := known[id]; !ok || b.State >= Lost {
					s[0]++
				} else {
					s[1] += racks[b.Rack]
					racks[b.Rack]++
				}
				s[3] += ofTopic[id]
				s[4] += total[id]
				ofTopic[id]++
				total[id]++
				bytes[id] += float64(p.Size)
			}
		}
	}
	for _, b := range c.Brokers {
		s[5] += bytes[b.ID] * bytes[b.ID]
	}
	return s
}

// anyCluster returns a cluster with everything that can restrict a plan.
func anyCluster(r *rand.Rand) Cluster {
	n := 1 + r.IntN(9)
	c := Cluster{Brokers: brokers(n, 1)}
	racks, used := 1+r.IntN(4), map[int32]int64{}
	for i := range 1 + r.IntN(6) {
		on := 1 + r.IntN(n+1) // perhaps on a broker that is not registered
		t := onFirst(r, on, fmt.Sprint("t", i), 1+r.IntN(20), 1+r.IntN(min(on, 4)))
		if r.IntN(6) == 0 {
			t.Replicas = 1 + r.IntN(4)
		}
		t.Shrinks, t.Frozen = t.Replicas == 0 && r.IntN(4) == 0, r.IntN(10) == 0
		scale := []int64{1, 1 << 20, 4 * gib}[r.IntN(3)]
		for j := range t.Partitions {
			p := &t.Partitions[j]
			p.Size, p.Placed, p.Moving, p.Offline = r.Int64N(scale), r.IntN(10) == 0, r.IntN(20) == 0, r.IntN(30) == 0
			for _, id := range p.Replicas {
				used[id] += p.Size
			}
		}
		c.Topics = append(c.Topics, t)
	}
	for i := range c.Brokers {
		b := &c.Brokers[i]
		b.Rack = fmt.Sprint(r.IntN(racks))
		if r.IntN(4) == 0 {
			b.State = State(r.IntN(5))
		}
		if r.IntN(2) == 0 {
			b.Used = used[b.ID]
			b.Capacity = b.Used + 1 + r.Int64N(20*gib)
		}
	}
	return c
}

func checkMove(t *testing.T, c Cluster, m Move) {
	topic := c.Topics[slices.IndexFunc(c.Topics, func(t Topic) bool { return t.Name == m.Topic })]
	p := topic.Partitions[m.Partition]
	if topic.Frozen || p.Moving || p.Offline || p.Placed && m.Reason > ReplicationFactor ||
		len(slices.Compact(slices.Sorted(slices.Values(m.To)))) != len(m.To) || len(m.To) == 0 ||
		len(m.To) != len(m.From) && topic.Replicas == 0 && !topic.Shrinks {
		t.Fatalf("%+v of %+v", m, p)
	}
	for _, id := range m.Adding() {
		if int(id) > len(c.Brokers) || c.Brokers[id-1].State != Open {
			t.Fatalf("%+v adds a broker that is not open", m)
		}
	}
}

func freesSpace(c Cluster, moves []Move) bool {
	return slices.ContainsFunc(moves, func(m Move) bool {
		return m.Size > 0 && slices.ContainsFunc(c.Brokers, func(b Broker) bool {
			return b.Capacity > 0 && slices.Contains(m.From, b.ID) && !slices.Contains(m.To, b.ID)
		})
	})
}

// A plan ends, respects the restrictions, never gives up a higher goal for a lower one, and leaves
// nothing for the next plan.
func TestProperties(t *testing.T) {
	for seed := range testseed.Range(t, testenv.Rounds(150, 1500)) {
		c := anyCluster(rand.New(rand.NewPCG(seed, 0)))
		var previous []float64
		for goals := Drain; goals <= All; goals++ {
			plan := Plan(c, goals)
			if !reflect.DeepEqual(plan, Plan(c, goals)) {
				t.Fatalf("seed %d: two plans differ", seed)
			}
			for _, m := range plan.Moves {
				checkMove(t, c, m)
			}
			after := apply(c, plan.Moves)
			// A plan does not count on the space that its own moves free.
			for round, moves := 0, plan.Moves; round < 20 && freesSpace(c, moves); round++ {
				moves = Plan(after, goals).Moves
				next := apply(after, moves)
				if slices.Compare(scores(next), scores(after)) > 0 {
					t.Fatalf("seed %d, goals %d: the scores rose from %v to %v", seed, goals, scores(after), scores(next))
				}
				after = next
			}
			if again := Plan(after, goals).Moves; len(again) > 0 {
				t.Fatalf("seed %d, goals %d: the result needs more moves: %+v", seed, goals, again)
			}
			if before := scores(c); slices.Compare(scores(apply(c, plan.Moves)), before) > 0 {
				t.Fatalf("seed %d, goals %d: the scores rose from %v to %v", seed, goals, before, scores(after))
			}
			// Each set of goals starts from the result of the smaller one.
			if previous != nil && slices.Compare(scores(after), previous) > 0 {
				t.Fatalf("seed %d, goals %d: the scores rose from %v to %v", seed, goals, previous, scores(after))
			}
			c, previous = after, scores(after)
		}
	}
}

func spread(counts map[int32]int, among []Broker) int {
	low, high := math.MaxInt, 0
	for _, b := range among {
		low, high = min(low, counts[b.ID]), max(high, counts[b.ID])
	}
	return high - low
}

func checkEven(t *testing.T, what string, c Cluster, racks int) {
	t.Helper()
	byRack := map[string][]Broker{}
	for _, b := range c.Brokers {
		byRack[b.Rack] = append(byRack[b.Rack], b)
	}
	total := map[int32]int{}
	for _, topic := range c.Topics {
		replicas, leaders := map[int32]int{}, map[int32]int{}
		for _, p := range topic.Partitions {
			leaders[p.Replicas[0]]++
			in := map[string]bool{}
			for _, id := range p.Replicas {
				replicas[id]++
				total[id]++
				in[c.Brokers[id-1].Rack] = true
			}
			if len(in) != min(racks, len(p.Replicas)) {
				t.Fatalf("%s: %v is in %d racks", what, p.Replicas, len(in))
			}
		}
		for _, rack := range byRack {
			if spread(replicas, rack) > 1 {
				t.Fatalf("%s: replicas of %s: %v", what, topic.Name, replicas)
			}
		}
		if len(c.Brokers)%racks == 0 && spread(leaders, c.Brokers) > 1 {
			t.Fatalf("%s: leaders of %s: %v, replicas: %v", what, topic.Name, leaders, replicas)
		}
	}
	for _, rack := range byRack {
		if spread(total, rack) > 1 {
			t.Fatalf("%s: all replicas: %v", what, total)
		}
	}
}

func someTopics(r *rand.Rand, n int) (topics []Topic) {
	for i := range 1 + r.IntN(12) {
		topics = append(topics, onFirst(r, n, fmt.Sprint("t", i), 1+r.IntN(1+r.IntN(50)), 1+r.IntN(min(n, 3))))
	}
	return topics
}

func TestResultIsEven(t *testing.T) {
	for seed := range testseed.Range(t, 500) {
		r := rand.New(rand.NewPCG(seed, 1))
		n, racks := 3+r.IntN(10), 1+r.IntN(3)
		c := Cluster{Brokers: brokers(n, racks), Topics: someTopics(r, 1+r.IntN(n))}
		checkEven(t, fmt.Sprint("seed ", seed), balanced(c), racks)
	}
}

func topicOf(name string, size int64, replicas ...[]int32) Topic {
	t := Topic{Name: name}
	for _, r := range replicas {
		t.Partitions = append(t.Partitions, Partition{Replicas: r, Size: size})
	}
	return t
}

func TestStuckPartitions(t *testing.T) {
	c := Cluster{Brokers: brokers(3, 1), Topics: []Topic{
		topicOf("everywhere", 0, []int32{1, 2, 3}), topicOf("large", 50*gib, []int32{3}),
		topicOf("offline", 0, []int32{3, 1}), topicOf("internal", 0, []int32{3, 2, 1}),
	}}
	c.Brokers[0].Capacity, c.Brokers[1].Capacity, c.Brokers[2].State = 10*gib, 10*gib, Leaving
	c.Topics[2].Partitions[0].Offline, c.Topics[3].Shrinks = true, true
	want := Result{
		[]Move{{"internal", 0, []int32{3, 2, 1}, []int32{2, 1}, 0, BrokerLeaves, nil}},
		[]Stuck{{"everywhere", 0, 3, NoBroker}, {"large", 0, 3, NoSpace}, {"offline", 0, 3, NoLeader}},
		nil,
		false,
	}
	if got := Plan(c, Drain); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// The lower goals would like the replica on the empty broker.
func TestAbandonedReplicaDoesNotReturn(t *testing.T) {
	topic := topicOf("t", 1, []int32{1}, []int32{2}, []int32{2})
	topic.Partitions[0].Abandoned = []int32{1}
	moves := Plan(Cluster{Brokers: brokers(2, 1), Topics: []Topic{topic}}, Drain).Moves
	if len(moves) != 1 || moves[0].To[0] != 2 || moves[0].Reason != TargetFailed {
		t.Errorf("moves: %+v", moves)
	}
}

func TestBytes(t *testing.T) {
	for _, x := range []struct {
		large, small int64
		moves        int
	}{{10 * gib, gib, 2}, {10 * gib, 9 * gib, 0}, {gib / 2, 0, 0}} {
		c := Cluster{Brokers: brokers(2, 1), Topics: []Topic{
			topicOf("a", x.large, []int32{1}), topicOf("b", x.large, []int32{1}),
			topicOf("c", x.small, []int32{2}), topicOf("d", x.small, []int32{2}),
		}}
		if got := Plan(c, All).Moves; len(got) != x.moves || len(Plan(c, Repair).Moves) > 0 {
			t.Errorf("%+v: %+v", x, got)
		}
	}
}

func TestDisks(t *testing.T) {
	c := Cluster{Brokers: brokers(2, 1), Topics: []Topic{topicOf("t", 10*gib, []int32{1}, []int32{1}, []int32{2}, []int32{2})}}
	c.Brokers[0].Capacity, c.Brokers[0].Used = 100*gib, 85*gib
	c.Brokers[1].Capacity, c.Brokers[1].Used = 100*gib, 20*gib
	if got := Plan(c, All).Moves; len(got) != 1 || got[0].Reason != DiskSpace {
		t.Errorf("one full disk: %+v", got)
	}
	c.Topics = []Topic{topicOf("t", 1<<20, []int32{1}, []int32{1})}
	c.Brokers[1].Used = 85 * gib
	if got := Plan(c, All).Moves; len(got) != 1 || got[0].Reason != TopicReplicas {
		t.Errorf("two brokers on one full disk: %+v", got)
	}
}

// After a cluster has grown, the partitions of any broker go to many others when it dies.
func TestReplicaSetsVary(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.Get(t), 3))
	c := balanced(Cluster{Brokers: brokers(12, 1), Topics: []Topic{onFirst(r, 3, "t", 660, 3)}})
	successions := map[[2]int32]int{}
	for _, p := range c.Topics[0].Partitions {
		successions[[2]int32(p.Replicas[:2])]++
	}
	for pair, n := range successions {
		if n > 11 { // twice the average, of 55 leaderships
			t.Errorf("broker %d would get %d leaderships of broker %d", pair[1], n, pair[0])
		}
	}
}

// Replicas that the search has moved away and back would otherwise change the leader in each plan.
func TestUndoneMovesKeepTheOrder(t *testing.T) {
	c := Cluster{Brokers: brokers(5, 1), Topics: []Topic{
		topicOf("a", 90<<24, []int32{1, 4, 5}), topicOf("b", 190<<24, []int32{4, 1, 2}),
		topicOf("c", 68<<24, []int32{3, 1, 2}, []int32{5, 2, 1}),
	}}
	c.Topics[2].Partitions[1].Size = 219 << 24
	for _, m := range Plan(c, All).Moves {
		if len(m.Adding()) == 0 && m.Reason != Leaders {
			t.Errorf("%+v", m)
		}
	}
}

// The replicas of a small cluster are in a regular order, which must not survive its growth.
func TestLeadershipsSpreadAfterGrowth(t *testing.T) {
	for _, steps := range [][]int{{3, 0, 6}, {3, 6, 0}, {3, 0, 4, 5, 6}} { // brokers; 0 sets three replicas
		for _, racks := range []int{1, 3} {
			c := Cluster{Topics: []Topic{onFirst(rand.New(rand.NewPCG(testseed.Get(t), 5)), 1, "t", 600, 1)}}
			for _, n := range steps {
				if n == 0 {
					c.Topics[0].Replicas = 3
					c = apply(c, Plan(c, Drain).Moves)
				} else {
					c.Brokers = brokers(n, racks)
					c = balanced(c)
				}
			}
			successions := map[[2]int32]int{}
			for _, p := range c.Topics[0].Partitions {
				successions[[2]int32(p.Replicas[:2])]++
			}
			if most := slices.Max(slices.Collect(maps.Values(successions))); most > 35 { // 25 at best with racks
				t.Errorf("%v in %d racks: one broker would get %d of the 100 leaderships of another", steps, racks, most)
			}
		}
	}
}

// BenchmarkPlan plans 100,000 partitions with three replicas on 30 brokers.
func BenchmarkPlan(b *testing.B) {
	for _, topics := range []int{1, 1000, 100_000} {
		for _, x := range []struct {
			on, racks int
			size      int64
		}{{3, 1, 1}, {3, 3, 1}, {29, 4, 1}, {30, 3, 4 * gib}, {15, 4, 4 * gib}} {
			r := rand.New(rand.NewPCG(1, 4))
			c := Cluster{Brokers: brokers(30, x.racks)}
			for i := range topics {
				t := onFirst(r, x.on, fmt.Sprint("t", i), 100_000/topics, 3)
				for j := range t.Partitions {
					t.Partitions[j].Size = r.Int64N(x.size) * int64(t.Partitions[j].Replicas[0]%3)
				}
				c.Topics = append(c.Topics, t)
			}
			b.Run(fmt.Sprintf("topics=%d/on=%d/racks=%d/size=%d", topics, x.on, x.racks, x.size), func(b *testing.B) {
				for b.Loop() {
					Plan(c, All)
				}
			})
		}
	}
}
