package coordinator

// timers is a heap of the timers of one shard, ordered by time. A session timer is set to a later
// time with each heartbeat, and hardly ever fires. A timer that moves to a later time therefore
// keeps its place in the heap. It moves when its old time comes. So setting it again takes one map
// look-up and no allocation.
type timers struct {
	byKey map[TimerKey]*timer
	heap  []*timer // ordered by due
}

type timer struct {
	key   TimerKey
	at    int64 // when the timer fires
	due   int64 // its place in the heap, never later than at
	index int
}

// set sets or cancels a timer.
func (x *timers) set(t *Timer) {
	old := x.byKey[t.Key]
	switch {
	case old == nil && t.Cancel:
	case old == nil:
		if x.byKey == nil {
			x.byKey = make(map[TimerKey]*timer)
		}
		n := &timer{key: t.Key, at: t.At, due: t.At, index: len(x.heap)}
		x.byKey[t.Key] = n
		x.heap = append(x.heap, n)
		x.siftUp(n.index)
	case t.Cancel:
		x.remove(old)
	default:
		old.at = t.At
		if t.At < old.due {
			old.due = t.At
			x.siftUp(old.index)
		}
	}
}

// next returns the earliest time at which a timer may be due. It returns false if there is no
// timer.
func (x *timers) next() (at int64, ok bool) {
	if len(x.heap) == 0 {
		return 0, false
	}
	return x.heap[0].due, true
}

// pop removes a timer that is due and returns its key.
func (x *timers) pop(now int64) (TimerKey, bool) {
	for len(x.heap) > 0 && x.heap[0].due <= now {
		t := x.heap[0]
		if t.at <= now {
			x.remove(t)
			return t.key, true
		}
		t.due = t.at
		x.siftDown(0)
	}
	return TimerKey{}, false
}

func (x *timers) clear() { x.byKey, x.heap = nil, nil }

func (x *timers) remove(t *timer) {
	delete(x.byKey, t.key)
	i := t.index
	last := len(x.heap) - 1
	moved := x.heap[last]
	x.heap[last] = nil
	x.heap = x.heap[:last]
	if i == last {
		return
	}
	x.heap[i], moved.index = moved, i
	x.siftUp(i)
	x.siftDown(moved.index)
}

func (x *timers) siftUp(i int) {
	t := x.heap[i]
	for i > 0 {
		parent := (i - 1) / 2
		p := x.heap[parent]
		if p.due <= t.due {
			break
		}
		x.heap[i], p.index = p, i
		i = parent
	}
	x.heap[i], t.index = t, i
}

func (x *timers) siftDown(i int) {
	t := x.heap[i]
	for {
		child := 2*i + 1
		if child >= len(x.heap) {
			break
		}
		if right := child + 1; right < len(x.heap) && x.heap[right].due < x.heap[child].due {
			child = right
		}
		c := x.heap[child]
		if t.due <= c.due {
			break
		}
		x.heap[i], c.index = c, i
		i = child
	}
	x.heap[i], t.index = t, i
}
