package machinetest

import (
	"fmt"

	"weir/broker/internal/coordinator"
)

// Timers are the timers that a machine has set, with the times when they fire.
type Timers map[coordinator.TimerKey]int64

// Set carries out what a machine wants of its timers.
func (x Timers) Set(all []coordinator.Timer) {
	for _, t := range all {
		if t.Cancel {
			delete(x, t.Key)
		} else {
			x[t.Key] = t.At
		}
	}
}

// nextDue returns the timer that fires next, if one fires until a time.
func (x Timers) nextDue(until int64) (k coordinator.TimerKey, ok bool) {
	for key, at := range x {
		if at > until {
			continue
		}
		if first := x[k]; !ok || at < first || at == first && fmt.Sprint(key) < fmt.Sprint(k) {
			k = key
			ok = true
		}
	}
	return k, ok
}

// Advance moves the clock to until, and calls fire for each timer that fires on the way.
func (x Timers) Advance(now *int64, until int64, fire func(coordinator.TimerKey)) {
	for {
		k, ok := x.nextDue(until)
		if !ok {
			break
		}
		*now = max(*now, x[k])
		delete(x, k)
		fire(k)
	}
	*now = until
}
