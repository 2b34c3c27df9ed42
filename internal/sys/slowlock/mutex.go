package slowlock

import "sync"

// Mutex is like sync.Mutex, but its waiters are durably blocked. The zero value is unlocked. It
// belongs to the bubble that uses it first, so it must not be a package-level variable.
type Mutex struct {
	once sync.Once
	held chan struct{} // has an element while the mutex is locked
}

func (m *Mutex) slot() chan struct{} {
	m.once.Do(func() { m.held = make(chan struct{}, 1) })
	return m.held
}

// Lock waits until m is unlocked, and locks it.
func (m *Mutex) Lock() { m.slot() <- struct{}{} }

// TryLock locks m if that needs no wait, and reports whether it did.
func (m *Mutex) TryLock() bool {
	select {
	case m.slot() <- struct{}{}:
		return true
	default:
		return false
	}
}

// Unlock unlocks m. It panics if m is not locked.
func (m *Mutex) Unlock() {
	select {
	case <-m.slot():
	default:
		panic("slowlock: unlock of unlocked mutex")
	}
}

// Once is like sync.Once, but its waiters are durably blocked.
type Once struct {
	mu   Mutex
	once sync.Once
}

// Do calls f if this is the first call of Do. Other calls return after f has returned.
func (o *Once) Do(f func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.once.Do(f)
}
