package assignor

import (
	"bytes"
	"cmp"
	"slices"
)

// maxRounds limits the rounds of balancing. Each round about halves the remaining difference. One
// round is enough if all subscribers of a topic have the same subscription.
const maxRounds = 16

// heterogeneous is the state of the computation if members have different subscriptions.
type heterogeneous struct {
	spec        Spec
	topics      []topic
	subscribers [][]int32 // by topic: members in ascending order
	owner       []int32   // by partition number: member, or -1
	size        []int     // by member: number of partitions
	order       []int     // topics in the order of sortTopics
	changed     []bool    // by member: whether it loses its Target
	balancer    balancer
}

func uniformHeterogeneous(s Spec) []Assignment {
	h := &heterogeneous{
		spec:    s,
		size:    make([]int, len(s.Members)),
		changed: make([]bool, len(s.Members)),
	}
	var total int
	h.topics, total = s.numberPartitions(s.subscribedTopics())
	h.owner = make([]int32, total)
	for i := range h.owner {
		h.owner[i] = -1
	}
	h.indexSubscribers()
	for m := range s.Members {
		h.keepTarget(int32(m))
	}
	h.sortTopics()
	h.balancer = balancer{size: h.size}
	h.assignUnowned()
	h.balanceTopics()
	return h.assignments()
}

// findTopic returns the index of a topic, or -1 if it has no subscriber.
func (h *heterogeneous) findTopic(id TopicID) int {
	i, ok := slices.BinarySearchFunc(h.topics, id, func(t topic, id TopicID) int {
		return bytes.Compare(t.id[:], id[:])
	})
	if !ok {
		return -1
	}
	return i
}

func (h *heterogeneous) indexSubscribers() {
	h.subscribers = make([][]int32, len(h.topics))
	for m := range h.spec.Members {
		for _, id := range h.spec.Members[m].Topics {
			t := h.findTopic(id)
			h.subscribers[t] = append(h.subscribers[t], int32(m))
		}
	}
}

// keepTarget lets a member keep the subscribed partitions of its target.
func (h *heterogeneous) keepTarget(m int32) {
	topics := h.spec.Members[m].Topics
	for _, tp := range h.spec.Members[m].Target {
		_, ok := slices.BinarySearchFunc(topics, tp.Topic, compareTopicIDs)
		if !ok {
			h.changed[m] = true
			continue
		}
		t := &h.topics[h.findTopic(tp.Topic)]
		for _, p := range tp.Partitions {
			if p < 0 || int(p) >= t.partitions || h.owner[t.base+int(p)] != -1 {
				h.changed[m] = true
				continue
			}
			h.owner[t.base+int(p)] = m
			h.size[m]++
		}
	}
}

// sortTopics puts topics with more partitions for each subscriber first, and then those with fewer
// subscribers, because they leave less choice.
func (h *heterogeneous) sortTopics() {
	h.order = make([]int, len(h.topics))
	for i := range h.order {
		h.order[i] = i
	}
	slices.SortStableFunc(h.order, func(a, b int) int {
		sa, sb := len(h.subscribers[a]), len(h.subscribers[b])
		return cmp.Or(
			// This compares partitions/subscribers in descending order.
			cmp.Compare(h.topics[b].partitions*sa, h.topics[a].partitions*sb),
			cmp.Compare(sa, sb),
		)
	})
}

// assignUnowned assigns each partition without an owner to the subscriber with the fewest
// partitions.
func (h *heterogeneous) assignUnowned() {
	for _, t := range h.order {
		ready := false
		for n := h.topics[t].base; n < h.topics[t].base+h.topics[t].partitions; n++ {
			if h.owner[n] != -1 {
				continue
			}
			if !ready {
				h.balancer.reset(h.subscribers[t])
				ready = true
			}
			h.setOwner(n, h.balancer.nextReceiver())
		}
	}
}

// setOwner makes m the owner of partition n.
func (h *heterogeneous) setOwner(n int, m int32) {
	if old := h.owner[n]; old != -1 {
		h.size[old]--
		h.changed[old] = true
	}
	h.owner[n] = m
	h.size[m]++
	h.changed[m] = true
}

// balanceTopics moves partitions from the members with the most to those with the fewest, topic by
// topic, until a round changes nothing.
func (h *heterogeneous) balanceTopics() {
	last := -1 // last topic with a change
	for range maxRounds {
		for _, t := range h.order {
			if len(h.subscribers[t]) < 2 {
				continue
			}
			if t == last {
				return
			}
			if h.balanceTopic(t) || last == -1 {
				last = t
			}
		}
		if last == -1 {
			return
		}
	}
}

// balanceTopic balances the subscribers of one topic by moving its partitions. It reports whether a
// partition has moved.
func (h *heterogeneous) balanceTopic(t int) (moved bool) {
	b := &h.balancer
	if b.isLevel(h.subscribers[t]) {
		return false
	}
	b.reset(h.subscribers[t])
	owned := h.byOwner(t)
	for {
		from := b.nextGiver(func(m int32) bool { return len(owned[m]) > 0 })
		if from == -1 {
			return moved
		}
		n := owned[from][len(owned[from])-1]
		owned[from] = owned[from][:len(owned[from])-1]
		to := b.nextReceiver()
		if b.isBalanced() {
			return moved
		}
		h.setOwner(n, to)
		moved = true
	}
}

// byOwner returns the partitions of a topic by member in ascending order.
func (h *heterogeneous) byOwner(t int) map[int32][]int {
	owned := make(map[int32][]int, min(len(h.subscribers[t]), h.topics[t].partitions))
	for n := h.topics[t].base; n < h.topics[t].base+h.topics[t].partitions; n++ {
		owned[h.owner[n]] = append(owned[h.owner[n]], n)
	}
	return owned
}

func (h *heterogeneous) assignments() []Assignment {
	numbers := make([][]int, len(h.spec.Members))
	for n, m := range h.owner {
		if h.changed[m] {
			numbers[m] = append(numbers[m], n)
		}
	}
	out := make([]Assignment, len(h.spec.Members))
	for m := range out {
		if h.changed[m] {
			out[m] = toAssignment(h.topics, numbers[m])
		} else {
			out[m] = h.spec.Members[m].Target
		}
	}
	return out
}
