package shadow

import (
	"time"

	"weir/proxy/filter"
)

// outcome is what has become of a record.
type outcome uint8

const (
	copied  outcome = iota
	tooSlow         // the buffer was full, or the record was in it for too long
	missing         // the second cluster does not have the topic or the partition
	refused         // the second cluster does not accept the record
	unended         // the end of the transaction did not pass this proxy
	outcomes
)

var outcomeNames = [outcomes]string{"copied", "too-slow", "missing", "refused", "unended"}

// whyDropped has a sentence for the log about each reason to drop records.
var whyDropped = [outcomes]string{
	tooSlow: "records are not copied, because the second cluster cannot keep up",
	missing: "records are not copied, because the second cluster does not have the partition",
	refused: "records are not copied, because the second cluster rejects them",
	unended: "records are not copied, because their transaction did not end through this proxy",
}

// dropRecords counts records that are not copied, and logs the reason once. The caller holds c.mu.
func (c *copier) dropRecords(why outcome, topic string, n int64, args ...any) {
	c.tally[why] += n
	key := whyDropped[why]
	if why == missing || why == refused {
		key += topic
		args = append([]any{"topic", topic}, args...)
	}
	if why == tooSlow && c.trouble != "" {
		args = append(args, "error", c.trouble)
	}
	c.warnOnce(key, whyDropped[why], args...)
}

// noteFailure notes that a broker of the second cluster does not work.
func (c *copier) noteFailure(addr string, err error) {
	c.trouble = err.Error()
	c.warnOnce("unreachable", "the second cluster does not respond", "broker", addr, "error", c.trouble)
}

// quietTime is how long a reason must not have occurred before it is logged again.
const quietTime = 10 * time.Minute

// maxWarned limits the reasons that are remembered.
const maxWarned = 1000

// warnOnce logs a warning, unless its reason goes on. The caller holds c.mu, so another goroutine
// writes the line: the log may be slow.
func (c *copier) warnOnce(reason, text string, args ...any) {
	now := time.Now()
	last, ok := c.warned[reason]
	if len(c.warned) >= maxWarned {
		clear(c.warned)
	}
	c.warned[reason] = now
	if ok && now.Sub(last) < quietTime || c.isStopped() {
		return
	}
	log := c.log
	c.wg.Go(func() { log.Warn("filter shadow: "+text, args...) })
}

// Metrics implements filter.Metered.
func (f *Filter) Metrics(add func(filter.Metric)) {
	c := f.copier
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, n := range c.tally {
		add(filter.Metric{
			Name: "shadow_records_total", Help: "Records for the second cluster, by outcome.",
			Label: "outcome", LabelValue: outcomeNames[i], Value: float64(n),
		})
	}
	add(filter.Metric{
		Name: "shadow_buffered_bytes", Help: "Memory used by records queued for the second cluster.",
		Value: float64(c.used), IsGauge: true,
	})
}
