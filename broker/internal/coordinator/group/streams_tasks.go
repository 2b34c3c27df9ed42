package group

import (
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator/group/assignor"
)

// The roles of a member for a task.
const (
	roleActive  = iota // processes the task
	roleStandby        // keeps a copy of the task's state
	roleWarmup         // copies the task's state, to process the task afterwards
)

// streamsTasks are the tasks of a member by role, each sorted.
type streamsTasks [3][]assignor.Task

func (t *streamsTasks) empty() bool { return len(t[0])+len(t[1])+len(t[2]) == 0 }

func (t *streamsTasks) equal(other *streamsTasks) bool {
	return slices.Equal(t[0], other[0]) && slices.Equal(t[1], other[1]) &&
		slices.Equal(t[2], other[2])
}

// hasTask reports whether a member has a task in a role.
func (t *streamsTasks) hasTask(role int, task assignor.Task) bool {
	_, ok := slices.BinarySearchFunc(t[role], task, assignor.CompareTasks)
	return ok
}

// hasAny reports whether t has any task of other in the same role.
func (t *streamsTasks) hasAny(other *streamsTasks) bool {
	for role, list := range other {
		if slices.ContainsFunc(list, func(x assignor.Task) bool { return t.hasTask(role, x) }) {
			return true
		}
	}
	return false
}

// hasAll reports whether t has all tasks of other in the same role.
func (t *streamsTasks) hasAll(other *streamsTasks) bool {
	for role, list := range other {
		if slices.ContainsFunc(list, func(x assignor.Task) bool { return !t.hasTask(role, x) }) {
			return false
		}
	}
	return true
}

func (t *streamsTasks) addTask(role int, task assignor.Task) {
	if i, found := slices.BinarySearchFunc(t[role], task, assignor.CompareTasks); !found {
		t[role] = slices.Insert(t[role], i, task)
	}
}

// removeTask removes a task and reports whether it was there.
func (t *streamsTasks) removeTask(role int, task assignor.Task) bool {
	i, found := slices.BinarySearchFunc(t[role], task, assignor.CompareTasks)
	if found {
		t[role] = slices.Delete(t[role], i, i+1)
	}
	return found
}

// bySubtopology yields the tasks of each subtopology, with the index of the first task.
func bySubtopology(list []assignor.Task) iter.Seq2[int, []assignor.Task] {
	return func(yield func(int, []assignor.Task) bool) {
		for i := 0; i < len(list); {
			j := i + 1
			for j < len(list) && list[j].Subtopology == list[i].Subtopology {
				j++
			}
			if !yield(i, list[i:j]) {
				return
			}
			i = j
		}
	}
}

// taskIDs converts tasks for a response. The result is not nil.
func taskIDs(list []assignor.Task) []kmsg.TaskIDs {
	out := []kmsg.TaskIDs{}
	for _, part := range bySubtopology(list) {
		x := kmsg.TaskIDs{SubtopologyID: part[0].Subtopology, Partitions: make([]int32, len(part))}
		for i, t := range part {
			x.Partitions[i] = t.Partition
		}
		out = append(out, x)
	}
	return out
}

// fromTaskIDs converts the tasks of a request.
func fromTaskIDs(list []kmsg.TaskIDs) []assignor.Task {
	var out []assignor.Task
	for _, x := range list {
		for _, p := range x.Partitions {
			out = append(out, assignor.Task{Subtopology: x.SubtopologyID, Partition: p})
		}
	}
	slices.SortFunc(out, assignor.CompareTasks)
	return slices.Compact(out)
}
