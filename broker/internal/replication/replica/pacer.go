package replica

import "sync"

// pacer limits the rate at which this broker copies new replicas for Weir's own moves
// (cluster.balance.rate). These replicas have fetchers of their own, so no in-sync replica waits
// with them. Unlike a throttle, it pauses after every response: an average over seconds would allow
// bursts at full speed, which producers notice. The scrub has a pacer of its own.
type pacer struct {
	mu     sync.Mutex
	rate   int64   // bytes per second
	nextMs float64 // when the bytes so far are paid for
}

// pacerCreditMs is how far a fetcher may fall behind the rate and still make up for it. Without
// credit, the time of each request would be added to the pause.
const pacerCreditMs = 50

// setRate sets the limit. A new one applies at once, also during a long pause at a low rate.
func (p *pacer) setRate(rate int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if rate != p.rate {
		p.rate, p.nextMs = rate, 0
	}
}

// limit returns the lower of a rate and the pacer's.
func (p *pacer) limit(rate float64) float64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return min(rate, float64(p.rate))
}

// count counts n bytes that have arrived.
func (p *pacer) count(nowMs int64, n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.nextMs = max(p.nextMs, float64(nowMs-pacerCreditMs)) + float64(n)*1000/float64(p.rate)
}

// pauseMs returns how long the next request has to wait.
func (p *pacer) pauseMs(nowMs int64) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return int64(p.nextMs) - nowMs
}

// countPaced counts n bytes from when they were requested, because that exceeds the credit on a long link.
func (f *fetcher) countPaced(n int) {
	earliest := f.m.steadyMs() - catchUpRoundTrips*f.sizer.link.RoundTrip.Milliseconds() // the request may have waited
	f.m.fetchers.pacer.count(max(f.requestedMs, earliest), n)
}

// awaitTurn pauses a paced fetcher that is ahead of the rate, and reports whether it did.
func (f *fetcher) awaitTurn() bool {
	ms := f.m.fetchers.pacer.pauseMs(f.m.steadyMs())
	if ms > 0 {
		f.waitForChange(min(ms, throttleMs))
	}
	return ms > 0
}
