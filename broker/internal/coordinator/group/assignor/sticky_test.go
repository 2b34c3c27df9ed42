package assignor

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"weir/internal/testkit/testseed"
)

// TestStickyWalk changes members and topologies at random, and checks each assignment: every task
// runs once, no process has a task twice, and the load is even.
func TestStickyWalk(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.Get(t), 7))
	for range 300 {
		spec := StreamsSpec{Standbys: r.IntN(3)}
		for i := range 1 + r.IntN(3) {
			spec.Subtopologies = append(spec.Subtopologies, Subtopology{ID: fmt.Sprint(i), Tasks: int32(1 + r.IntN(9)), Stateful: r.IntN(2) == 0})
		}
		for range 12 {
			if n := len(spec.Members); n > 1 && r.IntN(3) == 0 {
				spec.Members = slices.Delete(spec.Members, 0, 1)
			} else {
				m := StreamsMember{Process: fmt.Sprint(r.IntN(20)), Offsets: map[Task]int64{}}
				for range r.IntN(3) {
					m.Offsets[Task{fmt.Sprint(r.IntN(3)), int32(r.IntN(9))}] = r.Int64N(100)
				}
				spec.Members = append(spec.Members, m)
			}
			out := Sticky(spec)
			checkTasks(t, spec, out)
			for i := range out {
				spec.Members[i].Tasks = out[i]
			}
			if again := Sticky(spec); alone(spec.Members) && spec.Standbys == 0 && fmt.Sprint(again) != fmt.Sprint(out) {
				t.Fatalf("tasks move without a reason:\n%v\n%v", out, again)
			}
		}
	}
}

// alone reports whether each member has a process of its own.
func alone(members []StreamsMember) bool {
	seen := map[string]bool{}
	for _, m := range members {
		seen[m.Process] = true
	}
	return len(seen) == len(members)
}

func checkTasks(t *testing.T, spec StreamsSpec, out []Tasks) {
	t.Helper()
	processes := map[string]bool{}
	on := map[string]bool{} // process and task
	active, standby := map[Task]int{}, map[Task]int{}
	least, most := 1<<30, 0
	for i, m := range spec.Members {
		processes[m.Process] = true
		for role, list := range [2][]Task{out[i].Active, out[i].Standby} {
			if !slices.IsSortedFunc(list, CompareTasks) {
				t.Fatalf("not sorted: %v", list)
			}
			for _, task := range list {
				key := fmt.Sprint(m.Process, task)
				if on[key] {
					t.Fatalf("process %s has task %v twice", m.Process, task)
				}
				on[key] = true
				[2]map[Task]int{active, standby}[role][task]++
			}
		}
		least, most = min(least, len(out[i].Active)), max(most, len(out[i].Active))
	}
	for _, x := range spec.Subtopologies {
		for p := range x.Tasks {
			task, want := Task{x.ID, p}, 0
			if x.Stateful {
				want = min(spec.Standbys, len(processes)-1)
			}
			if active[task] != 1 || standby[task] != want {
				t.Fatalf("task %v runs %d times and has %d standby tasks, want 1 and %d", task, active[task], standby[task], want)
			}
		}
	}
	if len(processes) == len(spec.Members) && most-least > 1 {
		t.Fatalf("members have %d to %d active tasks", least, most)
	}
}

// TestStickyPrefersState checks that a task goes to the member with a copy of its state when its
// member is lost.
func TestStickyPrefersState(t *testing.T) {
	task := Task{"0", 1}
	spec := StreamsSpec{Subtopologies: []Subtopology{{"0", 2, true}}, Members: []StreamsMember{
		{Process: "a", Tasks: Tasks{Active: []Task{{"0", 0}}}}, {Process: "b"}, {Process: "c", Tasks: Tasks{Standby: []Task{task}}},
	}}
	if out := Sticky(spec); !slices.Contains(out[2].Active, task) || !slices.Contains(out[0].Active, Task{"0", 0}) {
		t.Fatalf("%v", out)
	}
	spec.Members[2].Tasks, spec.Members[1].Offsets = Tasks{}, map[Task]int64{task: 5}
	if out := Sticky(spec); !slices.Contains(out[1].Active, task) {
		t.Fatalf("%v", out)
	}
}
