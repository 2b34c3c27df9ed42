package fetch

import "time"

// A session expires after maxIdleSweeps whole intervals without a request: a consumer that was killed
// never closes it. A client that returns later gets FETCH_SESSION_ID_NOT_FOUND, and creates another.
const (
	sweepInterval = time.Minute
	maxIdleSweeps = 5
)

// scheduleSweep keeps a timer running while there are sessions. The caller holds c.mu.
func (c *Cache) scheduleSweep() {
	if c.sweeper == nil && len(c.sessions) > 0 {
		c.sweeper = time.AfterFunc(sweepInterval, c.sweep)
	}
}

func (c *Cache) sweep() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.sessions {
		if s.changes.hasWaiter() {
			s.idleSweeps = 0
		} else if s.idleSweeps++; s.idleSweeps > maxIdleSweeps {
			c.removeLocked(s)
		}
	}
	c.sweeper = nil
	c.scheduleSweep()
}

func (x *changes) hasWaiter() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.waiter != nil
}
