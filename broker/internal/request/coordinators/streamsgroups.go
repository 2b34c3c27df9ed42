package coordinators

import (
	"strconv"
	"strings"

	"weir/broker/internal/coordinator/group"
	"weir/config"
)

// streamsSettings reads the broker's settings for streams groups.
func streamsSettings(l *config.Layers) group.StreamsConfig {
	number := func(name string) int32 { return int32(l.Int64("group.streams." + name)) }
	return group.StreamsConfig{
		SessionMs:      number("session.timeout.ms"),
		HeartbeatMs:    number("heartbeat.interval.ms"),
		AssignmentMs:   int32(l.GroupTimerMs("group.streams.assignment.interval.ms")),
		InitialDelayMs: int32(l.GroupTimerMs("group.streams.initial.rebalance.delay.ms")),
		TaskOffsetMs:   number("task.offset.interval.ms"),
		RecoveryLag:    l.Int64("group.streams.acceptable.recovery.lag"),
		Standbys:       number("num.standby.replicas"),
		RackTags:       l.List("group.streams.rack.aware.assignment.tags"),
	}
}

// applyStreamsSettings applies the settings of one streams group, within the broker's bounds.
func applyStreamsSettings(l *config.Layers, own map[string]string, c *group.StreamsConfig) {
	for _, x := range []struct {
		name, low, high string // the names of the setting and of its bounds, if it has any
		to              *int32
	}{
		{"session.timeout.ms", "min.session.timeout.ms", "max.session.timeout.ms", &c.SessionMs},
		{"heartbeat.interval.ms", "min.heartbeat.interval.ms", "max.heartbeat.interval.ms",
			&c.HeartbeatMs},
		{"assignment.interval.ms", "min.assignment.interval.ms", "max.assignment.interval.ms",
			&c.AssignmentMs},
		{"initial.rebalance.delay.ms", "", "", &c.InitialDelayMs},
		{"task.offset.interval.ms", "min.task.offset.interval.ms", "", &c.TaskOffsetMs},
		{"num.standby.replicas", "", "max.standby.replicas", &c.Standbys},
	} {
		n, err := strconv.ParseInt(strings.TrimSpace(own["streams."+x.name]), 10, 32)
		if err != nil {
			continue
		}
		if x.high != "" {
			n = min(n, l.Int64("group.streams."+x.high))
		}
		if x.low != "" {
			n = max(n, l.Int64("group.streams."+x.low))
		}
		*x.to = int32(n)
	}
	lag := strings.TrimSpace(own["streams.acceptable.recovery.lag"])
	if n, err := strconv.ParseInt(lag, 10, 64); err == nil {
		c.RecoveryLag = n
	}
	if tags, ok := own["streams.rack.aware.assignment.tags"]; ok {
		c.RackTags = nil
		for tag := range strings.SplitSeq(tags, ",") {
			if tag = strings.TrimSpace(tag); tag != "" {
				c.RackTags = append(c.RackTags, tag)
			}
		}
	}
}
