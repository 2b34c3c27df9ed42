package config

import "strings"

// ForTests returns the defaults of a test broker whose test.timing has this value, or "" if it is not set.
// The broker does not wait for the disk. Unless the timing is kafka, a new group does not wait three seconds
// for more members.
func ForTests(timing string) map[string]string {
	defaults := map[string]string{
		"cluster.balance":                  "off",
		"cluster.balance.max.disk.percent": "100",
		"log.scrub.interval.ms":            "0",
		"fsync.enable":                     "false",
	}
	if strings.TrimSpace(timing) == "kafka" {
		defaults["internal.kafka.timing"] = "true"
	} else {
		defaults["group.initial.rebalance.delay.ms"] = "0"
	}
	return defaults
}

// HasQuickTiming reports whether the broker shortens the waits that it controls, for tests.
func (s *Static) HasQuickTiming() bool { return s.String("test.timing") == "quick" }

// GroupTimerMs returns a broker config for groups in milliseconds. Quick timing removes the delays of
// assignments that the user has not set, as far as their lower bounds allow.
func (l *Layers) GroupTimerMs(name string) int64 {
	if l.Static.HasQuickTiming() && !l.IsSet(name) {
		if kind, ok := strings.CutSuffix(name, ".assignment.interval.ms"); ok {
			return l.Int64(kind + ".min.assignment.interval.ms")
		} else if name == "group.streams.initial.rebalance.delay.ms" {
			return 0
		}
	}
	return l.Int64(name)
}
