package stale

import (
	"iter"
	"time"
)

// faulted is the last injected fault that can make a client reconnect.
type faulted struct {
	at                time.Time
	mayPreventLeaving bool
}

// openConns iterates over the open connections of a client id.
func (t *Tracker) openConns(client string) iter.Seq[*Conn] {
	return func(yield func(*Conn) bool) {
		for c := range t.open {
			if c.client == client && c.isOpen() && !yield(c) {
				return
			}
		}
	}
}

// Faulted records that an injected fault has failed a client's request, or has closed its connection.
func (t *Tracker) Faulted(client string, mayPreventLeaving bool, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	putWithin(t.limit(), &t.faults, client, faulted{now, mayPreventLeaving})
}

// IsReconnecting reports whether a member without a connection may still be running, because a fault has hit
// its client id since a time. Clients find their coordinator again only for their next heartbeat. Some
// faults can also have kept a closed consumer from leaving its group, so then the client needs an open connection.
func (t *Tracker) IsReconnecting(group, id string, since time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	client, isKnown := t.clientOf(memberOf(group, id))
	return isKnown && t.isReconnecting(client, since)
}

func (t *Tracker) isReconnecting(client string, since time.Time) bool {
	f, ok := t.faults[client]
	if !ok || f.at.Before(since) {
		return false
	}
	for range t.openConns(client) {
		return true
	}
	return !f.mayPreventLeaving
}

// Stopping records that a broker is about to close its connections. Their consumers may still be running, also
// those that are not members of a group.
func (t *Tracker) Stopping(broker int32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for c := range t.conns {
		if c.broker == broker && c.isOpen() {
			for _, p := range c.positions {
				p.isCut = true
			}
		}
	}
}

// awaitsConsumer reports at a reset whether a position's consumer may not have reconnected since its broker
// stopped. A reset starts that broker, so the consumer has lookupWithin from the first one.
func (p *position) awaitsConsumer(now time.Time) bool {
	if p.isCut && p.firstReset.IsZero() {
		p.firstReset = now
	}
	return p.isCut && now.Sub(p.firstReset) < lookupWithin
}
