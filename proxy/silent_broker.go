package proxy

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A client gets its responses in order, so a broker that neither responds nor closes the connection would hold
// back all other brokers of that client connection. That concerns clients that see one broker, and requests
// that any broker can serve. A late response alone proves nothing, because requests such as JoinGroup wait. So
// the router gives a broker up only if a probe on another connection gets no response either.

// watch is the state of a brokerConn's checks for a silent broker. brokerConn.mu guards it.
type watch struct {
	isRunning bool
	oldest    *brokerCall // at the last check
	due       time.Time   // when its response is late
}

// holdsOthersBack reports whether the client cannot tell that it waits for this broker.
func (b *brokerConn) holdsOthersBack() bool { return b.brokerID < 0 || b.client.seesOneBroker.Load() }

// startWatch runs after a call was registered. The caller holds b.mu.
func (b *brokerConn) startWatch() {
	if !b.watch.isRunning && b.holdsOthersBack() {
		b.watch.isRunning = true
		time.AfterFunc(b.cluster.retryPause()/2, b.checkSilence)
	}
}

// checkSilence repeats itself while requests are in flight. It closes the connection of a silent broker,
// which fails them.
func (b *brokerConn) checkSilence() {
	if late := b.lateCall(); late != nil {
		<-b.cluster.probe(b.upstream.addr)
		if errors.Is(b.cluster.probes.failure(b.upstream.addr), errSilent) && b.oldestCall() == late {
			b.cluster.warnLimited("silent "+b.upstream.addr, "upstream broker does not respond; failing its requests",
				"upstream", b.upstream.addr, "client", b.client.client.Remote)
			b.upstream.Close()
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.watch.isRunning = false; len(b.unanswered) > 0 {
		b.startWatch()
	} else {
		b.watch.oldest = nil
	}
}

// lateCall returns the oldest call if its response is late.
func (b *brokerConn) lateCall() *brokerCall {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.unanswered) == 0 {
		return nil
	}
	call, now := b.unanswered[0], time.Now()
	if call != b.watch.oldest {
		b.watch.oldest, b.watch.due = call, now.Add(call.wait)
		return nil
	}
	if now.Before(b.watch.due) {
		return nil
	}
	return call
}

// waitOf returns how long a request may wait for records.
func waitOf(req kmsg.Request) time.Duration {
	switch q := req.(type) {
	case *kmsg.FetchRequest:
		return time.Duration(q.MaxWaitMillis) * time.Millisecond
	case *kmsg.ShareFetchRequest:
		return time.Duration(q.MaxWaitMillis) * time.Millisecond
	}
	return 0
}

// checkNotSilent returns an error for a broker that was given up, so that no request waits for a connection to
// it. It probes the broker again in the background.
func (c *cluster) checkNotSilent(id int32) error {
	addr := c.brokerAddr(id)
	err := c.probes.failure(addr)
	if !errors.Is(err, errSilent) {
		return nil
	}
	c.probe(addr)
	return fmt.Errorf("%w: %w", errDial, err)
}
