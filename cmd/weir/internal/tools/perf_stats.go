package tools

import (
	"context"
	"fmt"
	"io"
	"math"
	"sync"
	"time"
)

// perfStats counts the records of kafka-producer-perf-test.
type perfStats struct {
	sync.Mutex
	out           io.Writer
	interval      int64
	steady        bool // these are the numbers after the warm-up
	silent        bool
	began         time.Time
	count         int64
	bytes         int64
	total, most   int64   // latencies in milliseconds
	latencies     []int64 // how many records had a latency; the last counts all that are longer
	since         time.Time
	seen, size    int64 // since then
	sum, greatest int64
}

// longLatency is the first latency that is not counted precisely.
const longLatency = 1 << 18

func newPerfStats(out io.Writer, interval int64, steady bool) *perfStats {
	now := time.Now()
	return &perfStats{out: out, interval: interval, steady: steady, began: now, since: now}
}

// quiet ends the lines of progress.
func (s *perfStats) quiet() {
	s.Lock()
	defer s.Unlock()
	s.silent = true
}

func (s *perfStats) record(now time.Time, latency int64, size int) {
	s.Lock()
	defer s.Unlock()
	s.count++
	s.bytes += int64(size)
	s.total += latency
	s.most = max(s.most, latency)
	s.seen++
	s.size += int64(size)
	s.sum += latency
	s.greatest = max(s.greatest, latency)
	index := int(min(latency, longLatency))
	for index >= len(s.latencies) {
		s.latencies = append(s.latencies, 0)
	}
	s.latencies[index]++
	if elapsed := now.Sub(s.since).Milliseconds(); elapsed >= s.interval {
		if s.steady && s.count == s.seen {
			fmt.Fprintln(s.out, "In steady state.")
		}
		if !s.silent {
			fmt.Fprintf(s.out, "%d records sent, %.1f records/sec (%.2f MB/sec), %.1f ms avg latency, %.1f ms max "+
				"latency.\n",
				s.seen, perSecond(s.seen, elapsed), perSecond(s.size, elapsed)/(1<<20), float64(s.sum)/float64(s.seen),
				float64(s.greatest))
		}
		s.since = now
		s.seen = 0
		s.size = 0
		s.sum = 0
		s.greatest = 0
	}
}

func perSecond(n, ms int64) float64 { return 1000 * float64(n) / float64(ms) }

func (s *perfStats) printTotal() {
	s.Lock()
	defer s.Unlock()
	elapsed := time.Since(s.began).Milliseconds()
	name := ""
	if s.steady {
		name = " steady state"
	}
	average := math.NaN()
	if s.count > 0 {
		average = float64(s.total) / float64(s.count)
	}
	fmt.Fprintf(s.out, "%d%s records sent, %f records/sec (%.2f MB/sec), %.2f ms avg latency, %.2f ms max latency, "+
		"%d ms 50th, %d ms 95th, %d ms 99th, %d ms 99.9th.\n",
		s.count, name, perSecond(s.count, max(1, elapsed)), perSecond(s.bytes, max(1, elapsed))/(1<<20), average,
		float64(s.most),
		s.percentile(0.5), s.percentile(0.95), s.percentile(0.99), s.percentile(0.999))
}

// percentile returns the percentile of the latencies for a share such as 0.95.
func (s *perfStats) percentile(share float64) int64 {
	left := int64(share * float64(s.count))
	for latency, n := range s.latencies {
		if left < n {
			return int64(latency)
		}
		left -= n
	}
	return 0
}

// throttle limits the rate of a sender. With a negative rate there is no limit, and with 0 nothing
// is sent.
type throttle struct {
	rate  float64 // a second
	began time.Time
	owed  time.Duration
}

// wait pauses if more than the rate was sent by now. Pauses are 2 ms or longer.
func (t *throttle) wait(ctx context.Context, sent int64, now time.Time) {
	elapsed := now.Sub(t.began).Seconds()
	if t.rate < 0 || elapsed <= 0 || float64(sent)/elapsed <= t.rate {
		return
	}
	if t.rate == 0 {
		<-ctx.Done()
		return
	}
	t.owed += time.Duration(float64(time.Second) / t.rate)
	if t.owed < 2*time.Millisecond {
		return
	}
	select {
	case <-time.After(t.owed):
	case <-ctx.Done():
	}
	t.owed = 0
}
