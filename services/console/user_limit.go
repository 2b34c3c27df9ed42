package console

import "sync"

// userLimit limits the concurrent responses of one kind, for each user and in total.
type userLimit struct {
	each, total int

	lock  sync.Mutex
	taken map[string]int
	sum   int
}

// busyUsers is how many users can be at their limits at the same time.
const busyUsers = 4

func newUserLimit(each int) *userLimit {
	return &userLimit{each: each, total: busyUsers * each, taken: map[string]int{}}
}

// take reports whether a user may have one more. If so, release must follow.
func (l *userLimit) take(user string) bool {
	l.lock.Lock()
	defer l.lock.Unlock()
	if l.taken[user] >= l.each || l.sum >= l.total {
		return false
	}
	l.taken[user]++
	l.sum++
	return true
}

// running returns the number of responses of all users.
func (l *userLimit) running() int {
	l.lock.Lock()
	defer l.lock.Unlock()
	return l.sum
}

func (l *userLimit) release(user string) {
	l.lock.Lock()
	defer l.lock.Unlock()
	l.sum--
	if l.taken[user]--; l.taken[user] == 0 {
		delete(l.taken, user)
	}
}
