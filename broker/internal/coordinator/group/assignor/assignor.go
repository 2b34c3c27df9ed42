package assignor

import (
	"bytes"
	"slices"
)

// TopicID is the id of a topic.
type TopicID = [16]byte

func compareTopicIDs(a, b TopicID) int { return bytes.Compare(a[:], b[:]) }

// TopicPartitions has partitions of one topic in ascending order.
type TopicPartitions struct {
	Topic      TopicID
	Partitions []int32
}

// Assignment has the partitions of one member in ascending order of topics. Each topic has at least
// one partition. It must not be changed, because assignments are shared.
type Assignment []TopicPartitions

// Equal reports whether a and b have the same partitions. If they share a slice, it does not
// compare the elements.
func (a Assignment) Equal(b Assignment) bool {
	if len(a) != len(b) {
		return false
	}
	if len(a) == 0 || &a[0] == &b[0] {
		return true
	}
	return slices.EqualFunc(a, b, func(x, y TopicPartitions) bool {
		return x.Topic == y.Topic && slices.Equal(x.Partitions, y.Partitions)
	})
}

// PartitionsOf returns the partitions of one topic.
func (a Assignment) PartitionsOf(topic TopicID) []int32 {
	i, ok := slices.BinarySearchFunc(a, topic, func(tp TopicPartitions, t TopicID) int {
		return bytes.Compare(tp.Topic[:], t[:])
	})
	if !ok {
		return nil
	}
	return a[i].Partitions
}

// Size returns the number of partitions.
func (a Assignment) Size() int {
	n := 0
	for _, tp := range a {
		n += len(tp.Partitions)
	}
	return n
}

// Member is the input of an assignor for one member.
type Member struct {
	ID         string
	InstanceID *string    // set for static members (KIP-345)
	Topics     []TopicID  // existing topics of the subscription, ascending
	Target     Assignment // current assignment
}

// Spec is the input of an assignor.
type Spec struct {
	Members    []Member                // sorted by ID
	Partitions func(topic TopicID) int // number of partitions of a topic
}

// Func computes an assignment for each member, in the order of Spec.Members. For a member without a
// change it returns the Target itself.
type Func func(Spec) []Assignment

// ByName has the assignors that a configuration can name.
var ByName = map[string]Func{"uniform": Uniform, "range": Range}

// isHomogeneous reports whether all members subscribe to the same topics.
func (s Spec) isHomogeneous() bool {
	first := s.Members[0].Topics
	for _, m := range s.Members[1:] {
		if len(m.Topics) != len(first) {
			return false
		}
		if len(first) > 0 && &m.Topics[0] != &first[0] && !slices.Equal(m.Topics, first) {
			return false
		}
	}
	return true
}

// topic is a subscribed topic. Topics are identified by their index in ascending order.
type topic struct {
	id         TopicID
	partitions int
	base       int // number of its partition 0 among the partitions of all topics
}

// numberPartitions assigns a number to each partition of the topics, so that slices can replace
// maps. It also returns how many there are.
func (s Spec) numberPartitions(ids []TopicID) (topics []topic, total int) {
	topics = make([]topic, len(ids))
	for i, id := range ids {
		n := max(s.Partitions(id), 0)
		topics[i] = topic{id, n, total}
		total += n
	}
	return topics, total
}

// subscribedTopics returns all topics with a subscription in ascending order.
func (s Spec) subscribedTopics() []TopicID {
	seen := map[TopicID]struct{}{}
	var last []TopicID // members with the same subscription share its slice
	for _, m := range s.Members {
		if len(m.Topics) == 0 ||
			len(last) > 0 && &last[0] == &m.Topics[0] && len(last) == len(m.Topics) {
			continue
		}
		last = m.Topics
		for _, t := range m.Topics {
			seen[t] = struct{}{}
		}
	}
	ids := make([]TopicID, 0, len(seen))
	for t := range seen {
		ids = append(ids, t)
	}
	slices.SortFunc(ids, compareTopicIDs)
	return ids
}

// toAssignment converts partition numbers to an Assignment. It sorts them in place.
func toAssignment(topics []topic, numbers []int) Assignment {
	if len(numbers) == 0 {
		return nil
	}
	slices.Sort(numbers)
	var a Assignment
	parts := make([]int32, len(numbers))
	t, start := 0, 0
	for i, n := range numbers {
		for n >= topics[t].base+topics[t].partitions {
			t++
			start = i
		}
		parts[i] = int32(n - topics[t].base)
		if last := len(a) - 1; last >= 0 && a[last].Topic == topics[t].id {
			a[last].Partitions = parts[start : i+1 : i+1]
		} else {
			start = i
			a = append(a, TopicPartitions{topics[t].id, parts[i : i+1 : i+1]})
		}
	}
	return a
}
