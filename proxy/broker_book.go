package proxy

import (
	"slices"
	"sync"
)

// brokerBook has what Config.RememberBrokers last got. Its lock is the innermost.
type brokerBook struct {
	mu  sync.Mutex
	all []KnownBroker
}

// offerRemembered opens the ports that brokers had in an earlier run, because Java clients before 4.0 never
// return to the bootstrap address. The caller holds c.mu.
func (c *cluster) offerRemembered() {
	for _, id := range c.proxy.ports.brokersWithPorts(c.name) {
		c.restoreBroker(id, "")
	}
	book := &c.proxy.brokerBook
	book.mu.Lock()
	defer book.mu.Unlock()
	for _, b := range c.selectOwn(book.all) {
		if b.Addr != "" {
			c.fallbacks = append(c.fallbacks, b.Addr)
		}
	}
}

// rememberBrokers stores the addresses of the cluster's brokers.
func (c *cluster) rememberBrokers() {
	remember, book := c.proxy.cfg.RememberBrokers, &c.proxy.brokerBook
	if remember == nil {
		return
	}
	c.mu.Lock()
	own := c.knownBrokers()
	c.mu.Unlock()
	book.mu.Lock()
	defer book.mu.Unlock()
	others := slices.DeleteFunc(slices.Clone(book.all), func(b KnownBroker) bool { return b.Cluster == c.name })
	book.all = append(others, own...)
	if err := remember(book.all); err != nil {
		c.log.Error("cannot persist the addresses of brokers", "error", err.Error())
	}
}
