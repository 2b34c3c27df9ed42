package assignor

import (
	"cmp"
	"container/heap"
	"slices"
	"strings"
)

// Task is a task of a streams group (KIP-1071): the partitions with one number of all topics that a
// subtopology reads.
type Task struct {
	Subtopology string
	Partition   int32
}

// CompareTasks orders tasks by subtopology and partition.
func CompareTasks(a, b Task) int {
	if c := strings.Compare(a.Subtopology, b.Subtopology); c != 0 {
		return c
	}
	return cmp.Compare(a.Partition, b.Partition)
}

// byPartition orders tasks by partition and subtopology, so that the tasks of one subtopology are
// spread over the members.
func byPartition(a, b Task) int {
	if c := cmp.Compare(a.Partition, b.Partition); c != 0 {
		return c
	}
	return strings.Compare(a.Subtopology, b.Subtopology)
}

// Tasks is what one member of a streams group has: tasks that it processes, and copies of the state
// of other tasks. Both are sorted.
type Tasks struct{ Active, Standby []Task }

// StreamsMember is a member of a streams group.
type StreamsMember struct {
	Process string // members of one process share its disk
	Tasks          // what the member has now
	// Offsets is how much of its state the member has on disk, for tasks that it does not run.
	Offsets map[Task]int64
}

// Subtopology is a part of a topology that is processed on its own.
type Subtopology struct {
	ID       string
	Tasks    int32
	Stateful bool // whether its tasks can have standby tasks
}

// StreamsSpec is the input of a task assignor.
type StreamsSpec struct {
	Members       []StreamsMember
	Subtopologies []Subtopology
	Standbys      int // number of standby tasks of each stateful task
}

// Sticky assigns the tasks of a streams group by the rules of Kafka's assignor of that name. Each
// member gets about the same number of tasks. A task stays with its member, or goes to a member
// that has its state, as long as that member is not full. No process gets the same task twice. The
// result has the tasks of each member.
func Sticky(spec StreamsSpec) []Tasks {
	s := newSticky(spec)
	if len(spec.Members) > 0 {
		s.assignActive()
		if spec.Standbys > 0 {
			s.assignStandby()
		}
	}
	for i := range s.out {
		slices.SortFunc(s.out[i].Active, CompareTasks)
		slices.SortFunc(s.out[i].Standby, CompareTasks)
	}
	return s.out
}

// quota is how many tasks each member may have, so that all get about the same number. Members that
// have reached it no longer count.
type quota struct{ tasks, members, each int }

func newQuota(tasks, members int) quota {
	q := quota{tasks: tasks, members: members}
	q.divideTasks()
	return q
}

func (q *quota) divideTasks() {
	q.each = 0
	if q.members > 0 {
		q.each = (q.tasks + q.members - 1) / q.members
	}
}

// countTask is called when a member has got its n-th task.
func (q *quota) countTask(n int) {
	if n == q.each {
		q.members--
		q.tasks -= n
		q.divideTasks()
	}
}

// sticky is an assignment in progress. Members are indexes of the spec.
type sticky struct {
	spec          StreamsSpec
	out           []Tasks
	count         []int      // number of tasks of each member
	process       []*process // of each member
	processes     []*process
	active, total quota
	wasActive     map[Task]int
	wasStandby    map[Task][]int // members with state of the task, the best first
}

func newSticky(spec StreamsSpec) *sticky {
	n := len(spec.Members)
	s := &sticky{
		spec:      spec,
		out:       make([]Tasks, n),
		count:     make([]int, n),
		process:   make([]*process, n),
		wasActive: map[Task]int{},
	}
	byID := map[string]*process{}
	for i := range spec.Members {
		member := &spec.Members[i]
		p := byID[member.Process]
		if p == nil {
			p = &process{number: len(s.processes), count: s.count, tasksByID: map[Task]struct{}{}}
			byID[member.Process] = p
			s.processes = append(s.processes, p)
		}
		p.members = append(p.members, i)
		s.process[i] = p
		for _, task := range member.Active {
			s.wasActive[task] = i
		}
	}
	s.rankStandbys()
	active, total := 0, 0
	for _, x := range spec.Subtopologies {
		active += int(x.Tasks)
		total += int(x.Tasks)
		if x.Stateful {
			total += int(x.Tasks) * spec.Standbys
		}
	}
	s.active, s.total = newQuota(active, n), newQuota(total, n)
	return s
}

// rankStandbys finds the members that have state of a task: first those that run a standby task,
// then those with files of earlier tasks, each by how much they have.
func (s *sticky) rankStandbys() {
	type candidate struct {
		member  int
		standby bool
		offset  int64
	}
	all := map[Task][]candidate{}
	for i := range s.spec.Members {
		streamsMember := &s.spec.Members[i]
		for _, task := range streamsMember.Standby {
			all[task] = append(all[task], candidate{i, true, streamsMember.Offsets[task]})
		}
		for task, offset := range streamsMember.Offsets {
			if _, found := slices.BinarySearchFunc(streamsMember.Standby, task, CompareTasks); !found {
				all[task] = append(all[task], candidate{i, false, offset})
			}
		}
	}
	s.wasStandby = make(map[Task][]int, len(all))
	for task, list := range all {
		slices.SortStableFunc(list, func(a, b candidate) int {
			if a.standby != b.standby {
				if a.standby {
					return -1
				}
				return 1
			}
			return cmp.Compare(b.offset, a.offset)
		})
		for _, c := range list {
			s.wasStandby[task] = append(s.wasStandby[task], c.member)
		}
	}
}

// tasks returns all tasks, or those with state.
func (s *sticky) tasks(stateful bool) []Task {
	var list []Task
	for _, x := range s.spec.Subtopologies {
		if x.Stateful || !stateful {
			for p := range x.Tasks {
				list = append(list, Task{x.ID, p})
			}
		}
	}
	return list
}

// addTask adds a task to a member.
func (s *sticky) addTask(member int, t Task, active bool) {
	out := &s.out[member]
	if active {
		out.Active = append(out.Active, t)
	} else {
		out.Standby = append(out.Standby, t)
	}
	p := s.process[member]
	p.tasksByID[t] = struct{}{}
	p.tasks++
	s.count[member]++
	if active {
		s.active.countTask(s.count[member])
	}
	s.total.countTask(s.count[member])
}

func (s *sticky) assignActive() {
	tasks := s.tasks(false)
	slices.SortFunc(tasks, byPartition)
	tasks = slices.DeleteFunc(tasks, func(t Task) bool {
		m, ok := s.wasActive[t]
		if ok = ok && s.count[m] < s.active.each; ok {
			s.addTask(m, t, true)
		}
		return ok
	})
	tasks = slices.DeleteFunc(tasks, func(t Task) bool {
		m := s.leastLoaded(s.wasStandby[t], nil)
		ok := m >= 0 && s.count[m] < s.active.each
		if ok {
			s.addTask(m, t, true)
		}
		return ok
	})
	slices.SortFunc(tasks, CompareTasks)
	queue := s.processesByLoad()
	for _, t := range tasks {
		s.addTask(queue[0].leastLoadedMember(), t, true)
		heap.Fix(&queue, 0)
	}
}

func (s *sticky) assignStandby() {
	type missing struct {
		task Task
		n    int
	}
	var rest []missing
	tasks := s.tasks(true)
	slices.SortFunc(tasks, func(a, b Task) int { return byPartition(b, a) })
	for _, t := range tasks {
		n := s.spec.Standbys
		for ; n > 0; n-- {
			m := s.standbyFor(t)
			if m < 0 {
				break
			}
			s.addTask(m, t, false)
		}
		if n > 0 {
			rest = append(rest, missing{t, n})
		}
	}
	slices.SortFunc(rest, func(a, b missing) int { return CompareTasks(b.task, a.task) })
	queue := s.processesByLoad()
	for _, x := range rest {
		for ; x.n > 0 && s.standbyAnywhere(&queue, x.task); x.n-- {
		}
	}
}

// standbyFor returns a member that has state of the task and room for it, or -1.
func (s *sticky) standbyFor(t Task) int {
	if m, ok := s.wasActive[t]; ok && !s.process[m].hasTask(t) && s.count[m] < s.total.each {
		return m
	}
	if m := s.leastLoaded(s.wasStandby[t], &t); m >= 0 && s.count[m] < s.total.each {
		return m
	}
	return -1
}

// standbyAnywhere gives a standby task to the process with the least load that does not have the
// task yet. It returns false if all have it.
func (s *sticky) standbyAnywhere(queue *processes, t Task) bool {
	var skipped []*process
	found := false
	for queue.Len() > 0 && !found {
		p := heap.Pop(queue).(*process)
		if found = !p.hasTask(t); found {
			s.addTask(p.leastLoadedMember(), t, false)
		}
		skipped = append(skipped, p)
	}
	for _, p := range skipped {
		heap.Push(queue, p)
	}
	return found
}

// leastLoaded returns the member with the least load, or -1. With a task, it ignores members whose
// process has the task.
func (s *sticky) leastLoaded(members []int, without *Task) int {
	best := -1
	load := 0.0
	count := 0
	for _, m := range members {
		if without != nil && s.process[m].hasTask(*without) {
			continue
		}
		if l := s.process[m].load(); best < 0 || l < load && s.count[m] < count {
			best = m
			load = l
			count = s.count[m]
		}
	}
	return best
}

// processesByLoad returns all processes, the one with the least load first.
func (s *sticky) processesByLoad() processes {
	q := processes(slices.Clone(s.processes))
	for _, p := range q {
		heap.Init(p)
	}
	heap.Init(&q)
	return q
}

// process has the members with one process id. It is a heap of them by their number of tasks.
type process struct {
	number    int
	members   []int
	count     []int // number of tasks of all members of the group
	tasks     int
	tasksByID map[Task]struct{}
}

func (p *process) load() float64 { return float64(p.tasks) / float64(len(p.members)) }

func (p *process) hasTask(t Task) bool {
	_, ok := p.tasksByID[t]
	return ok
}

// leastLoadedMember returns the member with the fewest tasks. The caller gives it one more.
func (p *process) leastLoadedMember() int {
	heap.Fix(p, 0) // the first member has got a task since the last call
	return p.members[0]
}

func (p *process) Len() int { return len(p.members) }
func (p *process) Less(i, j int) bool {
	a, b := p.members[i], p.members[j]
	return p.count[a] < p.count[b] || p.count[a] == p.count[b] && a < b
}
func (p *process) Swap(i, j int) { p.members[i], p.members[j] = p.members[j], p.members[i] }
func (p *process) Push(any)      {}
func (p *process) Pop() any      { return nil }

// processes is a heap by load.
type processes []*process

func (q processes) Len() int { return len(q) }
func (q processes) Less(i, j int) bool {
	a, b := q[i].load(), q[j].load()
	return a < b || a == b && q[i].number < q[j].number
}
func (q processes) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *processes) Push(x any)   { *q = append(*q, x.(*process)) }
func (q *processes) Pop() any {
	old := *q
	x := old[len(old)-1]
	*q = old[:len(old)-1]
	return x
}
