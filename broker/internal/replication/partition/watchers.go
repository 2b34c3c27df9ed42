package partition

// watcher is a long poll that waits for data. It stays registered until Unwatch, because a poll may
// need several appends to get enough bytes.
type watcher struct {
	w         Waiter
	offset    int64
	isolation Isolation
}

// watchers are the long polls of a partition, at most one for each Waiter.
type watchers struct {
	polls []watcher
	// places has the index in polls of each Waiter, because an append may end thousands of polls,
	// and each is then removed. It is nil while there are so few polls that a search is faster.
	places map[Waiter]int
}

// fewWatchers is the number of polls below which a search is fast enough.
const fewWatchers = 32

// find returns the index of w in polls, or -1.
func (x *watchers) find(w Waiter) int {
	if x.places != nil {
		if i, ok := x.places[w]; ok {
			return i
		}
		return -1
	}
	for i := range x.polls {
		if x.polls[i].w == w {
			return i
		}
	}
	return -1
}

// add adds a poll, or replaces the poll of the same Waiter.
func (x *watchers) add(w watcher) {
	if i := x.find(w.w); i >= 0 {
		x.polls[i] = w
		return
	}
	x.polls = append(x.polls, w)
	switch n := len(x.polls); {
	case x.places != nil:
		x.places[w.w] = n - 1
	case n >= fewWatchers:
		x.places = make(map[Waiter]int, 2*n)
		for i := range x.polls {
			x.places[x.polls[i].w] = i
		}
	}
}

// Unwatch removes the poll of w, if there is one.
func (x *watchers) Unwatch(w Waiter) {
	i := x.find(w)
	if i < 0 {
		return
	}
	last := len(x.polls) - 1
	if x.places != nil {
		x.places[x.polls[last].w] = i
		delete(x.places, w)
	}
	x.polls[i] = x.polls[last]
	x.polls[last] = watcher{}
	x.polls = x.polls[:last]
	if last < fewWatchers/2 {
		x.places = nil
	}
}

// wakeReaders wakes the readers that may now read beyond their offset.
func (x *watchers) wakeReaders(to readLimits, e *Effects) {
	for i := range x.polls {
		if w := &x.polls[i]; to.forIsolation(w.isolation) > w.offset {
			e.Wake = append(e.Wake, w.w)
		}
	}
}

// wakeFollowers wakes the followers that wait for the log end offset to move.
func (x *watchers) wakeFollowers(end int64, e *Effects) {
	for i := range x.polls {
		if w := &x.polls[i]; w.isolation == ReadToEnd && end > w.offset {
			e.Wake = append(e.Wake, w.w)
		}
	}
}

func (x *watchers) wakeAll(e *Effects) {
	for _, w := range x.polls {
		e.Wake = append(e.Wake, w.w)
	}
}

// Watch wakes w when there are records to read at offset, or when the partition changes in another
// way that a reader must know. It returns true if that is already so. Even then w stays registered.
func (p *Partition) Watch(offset int64, i Isolation, w Waiter) (ready bool) {
	p.watchers.add(watcher{w: w, offset: offset, isolation: i})
	limit, ok := p.Readable(offset, i, -1, false)
	return !ok || limit > offset
}
