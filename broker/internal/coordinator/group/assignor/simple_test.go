package assignor

import (
	"math/rand/v2"
	"testing"

	"weir/internal/testkit/testseed"
)

// TestSimple changes groups at random. Each partition must have as many members as the others, each
// member with the same subscription as many partitions, and an unchanged group the same assignment.
func TestSimple(t *testing.T) {
	seed := testseed.Get(t)
	for _, same := range []bool{true, false} {
		w := &world{rng: rand.New(rand.NewPCG(seed, 2)), partitions: map[TopicID]int{}, same: same}
		all := func(topic TopicID) (list []int32) {
			for p := range w.partitions[topic] {
				list = append(list, int32(p))
			}
			return list
		}
		for range 500 {
			w.step()
			if len(w.members) == 0 {
				continue
			}
			out := Simple(w.spec(), all)
			w.checkShared(t, out)
			for i := range out {
				w.members[i].Target = out[i]
			}
			for i, a := range Simple(w.spec(), all) {
				if !a.Equal(out[i]) {
					t.Fatalf("member %s of an unchanged group had %v and got %v", w.members[i].ID, out[i], a)
				}
			}
		}
	}
}

func (w *world) checkShared(t *testing.T, out []Assignment) {
	t.Helper()
	type part struct {
		topic TopicID
		p     int32
	}
	holders := map[part]int{}
	fewest, most := 1<<30, 0
	for i, a := range out {
		seen := map[part]bool{}
		for _, tp := range a {
			for _, p := range tp.Partitions {
				x := part{tp.Topic, p}
				if seen[x] || int(p) >= w.partitions[tp.Topic] {
					t.Fatalf("member %d has %v twice, or it does not exist", i, x)
				}
				seen[x] = true
				holders[x]++
			}
		}
		fewest, most = min(fewest, a.Size()), max(most, a.Size())
	}
	if w.same && most-fewest > 1 {
		t.Fatalf("one member has %d partitions, another %d", fewest, most)
	}
	for _, topic := range w.spec().subscribedTopics() {
		for p := range w.partitions[topic] {
			if holders[part{topic, int32(p)}] == 0 {
				t.Fatalf("nobody has partition %d of %v", p, topic)
			}
		}
	}
}
