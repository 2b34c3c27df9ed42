package assignor

import (
	"bytes"
	"slices"
)

// Simple is the assignor of share groups. Several members can have the same partition. Each
// partition gets the same number of members, the smallest that gives each member work, and each
// member the same number of partitions as far as possible. Members keep what they have. The
// function assignable returns the partitions of a topic that can be assigned, ascending.
func Simple(s Spec, assignable func(topic TopicID) []int32) []Assignment {
	out := make([]Assignment, len(s.Members))
	if len(s.Members) == 0 {
		return out
	}
	topics := s.subscribedTopics()
	if s.isHomogeneous() {
		all := make([]int, len(s.Members))
		for i := range all {
			all[i] = i
		}
		s.sharePartitions(topics, assignable, all, out)
	} else { // each topic on its own, among the members that subscribe to it
		for _, t := range topics {
			var some []int
			for i, m := range s.Members {
				if _, ok := slices.BinarySearchFunc(m.Topics, t, compareTopicIDs); ok {
					some = append(some, i)
				}
			}
			s.sharePartitions([]TopicID{t}, assignable, some, out)
		}
	}
	for i := range out {
		if out[i].Equal(s.Members[i].Target) {
			out[i] = s.Members[i].Target
		}
	}
	return out
}

// shared is a partition with the number of members that have it.
type shared struct {
	topic     TopicID
	partition int32
	members   int
}

func compareShared(a, b shared) int {
	if c := bytes.Compare(a.topic[:], b.topic[:]); c != 0 {
		return c
	}
	return int(a.partition) - int(b.partition)
}

// sharePartitions assigns the partitions of some topics to some members, and adds them to out.
func (s Spec) sharePartitions(
	topics []TopicID, assignable func(topic TopicID) []int32, members []int, out []Assignment,
) {
	var parts []shared
	for _, id := range topics {
		n := int32(s.Partitions(id))
		for _, p := range assignable(id) {
			if p < n {
				parts = append(parts, shared{topic: id, partition: p})
			}
		}
	}
	if len(parts) == 0 {
		return
	}
	sharing := (len(members) + len(parts) - 1) / len(parts)
	total := sharing * len(parts)
	// Member i gets the partitions between i and i+1 of equal parts of the total, rounded up.
	upTo := func(i int) int { return (total*i + len(members) - 1) / len(members) }
	has := make([][]int, len(members)) // indexes in parts
	var unfilled []int
	for i, m := range members {
		want := upTo(i+1) - upTo(i)
		for _, tp := range s.Members[m].Target {
			for _, p := range tp.Partitions {
				at, ok := slices.BinarySearchFunc(parts, shared{topic: tp.Topic, partition: p},
					compareShared)
				if ok && len(has[i]) < want && parts[at].members < sharing {
					has[i] = append(has[i], at)
					parts[at].members++
				}
			}
		}
		if len(has[i]) < want {
			unfilled = append(unfilled, i)
		}
	}
	kept := make([]int, len(members))
	for i := range has {
		kept[i] = len(has[i])
	}
	next := 0 // index in unfilled
	for at := range parts {
		for tried := 0; parts[at].members < sharing && tried < len(unfilled); {
			if next >= len(unfilled) {
				next = 0
			}
			i := unfilled[next]
			if n := len(has[i]); n > kept[i] && has[i][n-1] == at {
				break // each member has had its chance
			}
			if _, ok := slices.BinarySearch(has[i][:kept[i]], at); ok {
				next++
				tried++
				continue
			}
			has[i] = append(has[i], at)
			tried = 0
			parts[at].members++
			if len(has[i]) == upTo(i+1)-upTo(i) {
				unfilled = slices.Delete(unfilled, next, next+1)
			} else {
				next++
			}
		}
	}
	for i, m := range members {
		out[m] = append(out[m], gatherShared(parts, has[i])...)
	}
}

// gatherShared converts indexes in parts to an Assignment.
func gatherShared(parts []shared, indexes []int) (a Assignment) {
	slices.Sort(indexes)
	for _, at := range indexes {
		p := parts[at]
		if n := len(a); n == 0 || a[n-1].Topic != p.topic {
			a = append(a, TopicPartitions{Topic: p.topic})
		}
		last := &a[len(a)-1]
		last.Partitions = append(last.Partitions, p.partition)
	}
	return a
}
