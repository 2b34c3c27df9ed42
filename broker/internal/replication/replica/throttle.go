package replica

import (
	"math"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
)

// throttle limits the rate of replication for the partitions that a topic names, as needed during a
// reassignment. It works like Kafka's ReplicationQuotaManager: replication over the limit is
// measured and followed by a pause.
type throttle struct {
	rate     atomic.Int64 // bytes per second; math.MaxInt64 without a limit
	windowMs int64        // replication.quota.window.size.seconds
	windows  int          // replication.quota.window.num
	mu       sync.Mutex
	samples  []sample // a ring of at most windows, which grows as it is needed
	newest   int      // index of the newest sample
}

// sample counts the bytes of one window.
type sample struct {
	startMs int64
	bytes   int64
}

func (t *throttle) init(windows int, windowMs int64) {
	t.rate.Store(math.MaxInt64)
	t.samples = make([]sample, 1)
	t.windows = max(windows, 1)
	t.windowMs = max(windowMs, 1)
}

// hasLimit reports whether a limit is set.
func (t *throttle) hasLimit() bool { return t.rate.Load() != math.MaxInt64 }

// countBytes counts n replicated bytes.
func (t *throttle) countBytes(nowMs int64, n int) {
	if n == 0 || !t.hasLimit() {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	s := &t.samples[t.newest]
	if nowMs-s.startMs >= t.windowMs {
		if len(t.samples) < t.windows {
			t.samples = append(t.samples, sample{})
			t.newest = len(t.samples) - 1
		} else {
			t.newest = (t.newest + 1) % len(t.samples)
		}
		s = &t.samples[t.newest]
		*s = sample{startMs: nowMs}
	}
	s.bytes += int64(n)
}

// isExceeded reports whether the rate over all windows is above the limit.
func (t *throttle) isExceeded(nowMs int64) bool {
	rate := t.rate.Load()
	if rate == math.MaxInt64 {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	total := int64(0)
	oldest := nowMs
	for _, s := range t.samples {
		if s.bytes > 0 && (nowMs-s.startMs)/t.windowMs < int64(t.windows) {
			total += s.bytes
			oldest = min(oldest, s.startMs)
		}
	}
	return float64(total)*1000/float64(max(nowMs-oldest, t.windowMs)) > float64(rate)
}

// throttled are the partitions of a topic whose replication is throttled on one broker.
type throttled struct {
	all        bool
	partitions map[int32]bool
}

// throttledOn parses leader.replication.throttled.replicas and
// follower.replication.throttled.replicas. The value is *, or a list of partition:broker pairs.
func throttledOn(value string, broker int32) (t throttled) {
	for _, pair := range strings.Split(value, ",") {
		pair = strings.TrimSpace(pair)
		if pair == "*" {
			t.all = true
			continue
		}
		p, b, _ := strings.Cut(pair, ":")
		n, err := strconv.ParseInt(p, 10, 32)
		if err != nil || b != strconv.Itoa(int(broker)) {
			continue
		}
		if t.partitions == nil {
			t.partitions = map[int32]bool{}
		}
		t.partitions[int32(n)] = true
	}
	return t
}

func (t *throttled) contains(partition int32) bool { return t.all || t.partitions[partition] }

// throttles are the limits for records that this broker sends to followers, and for records that it
// fetches.
type throttles struct {
	leader, follower throttle
}

// setRate sets the limit from the value of a setting. An empty value means no limit.
func (t *throttle) setRate(value string) {
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil {
		n = math.MaxInt64
	}
	t.rate.Store(n)
}
