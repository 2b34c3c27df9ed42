package server

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// pacer decides when the Produce requests of a connection are answered. A response lets the client
// send the next request. A client that produces as fast as it can then sends the records that have
// gathered since its last request. So early responses make small batches, and each batch costs the
// client, the broker and every consumer. When responses are written at least paceGap apart, the
// same records arrive in fewer batches.
//
// Other clients would lose time. Therefore the pacer begins only after a client has sent many
// requests at paceRate. It ends when a client waits for responses instead of sending further
// requests, and when the client's batches do not grow or bring fewer bytes a second, because the
// client limits their size.
//
// The lock of the connection's queue guards all fields. The zero value is ready to use.
type pacer struct {
	active       bool
	lastResponse time.Time // when the latest response was written
	arrived      int       // requests since then
	idle         int       // responses in a row that brought no further request
	patience     int       // the pacer ends after so many

	// The current window of requests.
	start    time.Time
	requests int
	load     load
	trial    bool // the first window with the pacer, which is short

	usualRate  float64       // bytes a second before the pacer began
	usualBatch int           // bytes of a batch then
	retryAt    time.Time     // when the pacer may begin again
	pause      time.Duration // from the latest end to retry, 0 after a window without a loss
}

const (
	paceGap    = time.Millisecond
	paceRate   = 32 << 20 // bytes a second
	paceWindow = 64       // requests
	paceTrial  = 16       // requests of the first window with the pacer

	// A client that has gained from the pacer may stop for a while, to collect garbage.
	paceIdle  = 4
	paceStall = 32

	shortPause   = 10 * time.Millisecond
	longPause    = time.Second
	longestPause = time.Minute
)

// load is what a Produce request brings. It is zero for other requests.
type load struct{ bytes, batches int }

// loadOf returns the load of a request of n bytes.
func loadOf(r kmsg.Request, n int) (l load) {
	produce, ok := r.(*kmsg.ProduceRequest)
	if !ok {
		return l
	}
	l.bytes = n
	for i := range produce.Topics {
		l.batches += len(produce.Topics[i].Partitions)
	}
	return l
}

// mustWait reports whether a response that is ready has to wait, for the pacer or for those before
// it. p may be nil if l is zero.
func (p *pacer) mustWait(l load, clock func() time.Time, behind bool) bool {
	if l.bytes == 0 {
		return behind
	}
	now := clock()
	p.noteRequest(now, l)
	if behind || p.delay(now) > 0 {
		return true
	}
	p.noteResponse(now, 0)
	return false
}

// noteRequest notes a request whose response is ready.
func (p *pacer) noteRequest(now time.Time, l load) {
	p.arrived++
	if p.requests == paceWindow || p.trial && p.requests == paceTrial {
		p.judge(now)
		p.requests = 0
		p.load = load{}
	}
	if p.requests == 0 {
		p.start = now
	}
	p.requests++
	p.load.bytes += l.bytes
	p.load.batches += l.batches
}

// judge begins or ends after a window of requests.
func (p *pacer) judge(now time.Time) {
	took := max(now.Sub(p.start), 1)
	rate := float64(p.load.bytes) / took.Seconds()
	batch := p.load.bytes / max(p.load.batches, 1)
	switch {
	case !p.active && rate >= paceRate && took < paceWindow*paceGap && !now.Before(p.retryAt):
		p.active = true
		p.usualRate = rate
		p.usualBatch = batch
		p.lastResponse = now
		p.idle = 0
		p.patience = paceIdle
		p.trial = true
	case !p.active:
	case batch < p.usualBatch*3/2, rate < p.usualRate/2, rate < p.usualRate*2/3 && !p.trial:
		p.stop(now, max(longPause, 4*p.pause))
	case p.trial:
		p.trial = false
	default:
		p.pause = 0
		p.patience = paceStall
	}
}

// delay returns how long the next response has to wait.
func (p *pacer) delay(now time.Time) time.Duration {
	if !p.active {
		return 0
	}
	return max(0, p.lastResponse.Add(paceGap).Sub(now))
}

// noteResponse notes that a response is written. behind is the number of responses that wait after
// it.
func (p *pacer) noteResponse(now time.Time, behind int) {
	if !p.active {
		return
	}
	if behind > 0 && p.arrived > 0 {
		p.idle = 0
	} else {
		p.idle++
		if p.idle >= p.patience {
			p.stop(now, max(shortPause, 4*p.pause))
		}
	}
	p.lastResponse = now
	p.arrived = 0
}

// stop lets all responses go out at once for the time of pause.
func (p *pacer) stop(now time.Time, pause time.Duration) {
	p.active, p.trial = false, false
	p.pause = min(pause, longestPause)
	p.retryAt = now.Add(p.pause)
}
