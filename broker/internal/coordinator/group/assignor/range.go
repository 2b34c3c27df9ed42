package assignor

import (
	"cmp"
	"slices"
)

// Range assigns to each member consecutive partitions of each topic that it subscribes to. Static
// members come first, sorted by instance id, so a new member id changes nothing. The others follow
// by member id. Members with the same subscription get the same partition numbers of all topics
// with equally many partitions (co-partitioning).
func Range(s Spec) []Assignment {
	out := make([]Assignment, len(s.Members))
	if len(s.Members) == 0 {
		return out
	}
	order := make([]int, len(s.Members))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return compareRange(&s.Members[a], &s.Members[b]) })
	if s.isHomogeneous() {
		// Groups may have more members than a topic has partitions. A loop over topics visits only
		// the members that get a partition.
		d := rangeDealer{out: out}
		for _, id := range s.Members[0].Topics {
			d.dealTopic(id, s.Partitions(id), order)
		}
	} else {
		dealSubscribed(s, order, out)
	}
	for i, a := range out {
		if a.Equal(s.Members[i].Target) {
			out[i] = s.Members[i].Target
		}
	}
	return out
}

func compareRange(a, b *Member) int {
	switch {
	case a.InstanceID != nil && b.InstanceID != nil:
		return cmp.Compare(*a.InstanceID, *b.InstanceID)
	case a.InstanceID != nil:
		return -1
	case b.InstanceID != nil:
		return 1
	}
	return cmp.Compare(a.ID, b.ID)
}

func dealSubscribed(s Spec, order []int, out []Assignment) {
	subscribers := map[TopicID][]int{}
	for _, i := range order {
		for _, t := range s.Members[i].Topics {
			subscribers[t] = append(subscribers[t], i)
		}
	}
	d := rangeDealer{out: out}
	for _, t := range s.subscribedTopics() {
		d.dealTopic(t, s.Partitions(t), subscribers[t])
	}
}

// rangeDealer assigns topics in ascending order.
type rangeDealer struct {
	out []Assignment
	all []int32 // 0, 1, 2 and so on; assignments are slices of it
}

// dealTopic assigns the partitions of a topic to its subscribers. The first partitions%subscribers
// of them get one more.
func (d *rangeDealer) dealTopic(t TopicID, partitions int, subscribers []int) {
	for len(d.all) < partitions {
		d.all = append(d.all, int32(len(d.all)))
	}
	start := 0
	for k, m := range subscribers {
		end := start + partitions/len(subscribers)
		if k < partitions%len(subscribers) {
			end++
		}
		if start >= end {
			return
		}
		d.out[m] = append(d.out[m], TopicPartitions{t, d.all[start:end:end]})
		start = end
	}
}
