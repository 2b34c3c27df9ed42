package api

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator/group"
	"weir/controller"
)

// With test.timing=quick, the broker shortens the waits that it controls: the long polls of consumers,
// and the heartbeat interval that it gives to the members of consumer, share and streams groups.
//
// Invariants:
//
//  1. Only the time of a response changes, or the interval in it. A consumer that asks for a minimum
//     of bytes, and a follower, wait as in Kafka.
//  2. No config changes, so the user's configs are validated as in Kafka, and win.
//  3. Faults count requests. While one applies to a request type, that type has Kafka's timing, also
//     in a long poll that began before the fault, or that gets the fault's last hit after its wait.
//
// Differs from Kafka: With test.timing=quick, the default of test brokers only, an idle consumer's Fetch and
// ShareFetch end early, and consumer, share and streams groups have shorter intervals than their configs show.

const (
	minQuickInterval     = 50 * time.Millisecond // sarama waits for up to three polls in a row
	maxQuickInterval     = 240 * time.Millisecond
	quickIntervalPerPoll = 7 * time.Millisecond
	minQuickHeartbeat    = 100 * time.Millisecond // members without partitions send no polls
	// longestDefaultWait is the highest default among the clients, kafka-go's. A longer wait is the
	// application's choice, and may conflict with its timeouts, which a test should show.
	longestDefaultWait = 10 * time.Second
)

// quickInterval returns the longest wait of an idle consumer. It grows with the number of waiting polls,
// and the heartbeat interval with it, so that 100 consumers need less than a tenth of a CPU.
func (s *Server) quickInterval() time.Duration {
	return min(max(time.Duration(s.quickPolls.Load())*quickIntervalPerPoll, minQuickInterval), maxQuickInterval)
}

// isQuickPoll reports whether a consumer's Fetch or ShareFetch may end before its maxWait.
func (s *Server) isQuickPoll(c *Call, minBytes int32, maxWait time.Duration) bool {
	return s.QuickTiming && minBytes <= 1 && maxWait <= longestDefaultWait && !c.awaitsFault()
}

// extendQuickPoll returns how much longer a quick poll waits before it asks again. The poll ends unless
// the result is positive.
func (s *Server) extendQuickPoll(key kmsg.Key, deadline time.Time) time.Duration {
	if !s.hasFault(key) {
		return 0
	}
	return min(s.quickInterval(), deadline.Sub(s.Now()))
}

// extendWait reports whether a Fetch continues to wait after its timer or an interrupt.
func (o *fetchOp) extendWait(deadline time.Time) bool {
	if !o.isQuick {
		return false
	}
	d := o.s.extendQuickPoll(kmsg.Fetch, deadline)
	if d > 0 {
		o.timer.Reset(d)
	}
	return d > 0
}

// shortenHeartbeat lowers the interval in a heartbeat response, and ignores other responses.
func (s *Server) shortenHeartbeat(groupID string, resp Response) {
	if !s.QuickTiming {
		return
	}
	shorten := func(key kmsg.Key, kind string, interval *int32) {
		name, minimum := kind+".heartbeat.interval.ms", "group."+kind+".min.heartbeat.interval.ms"
		if s.hasFault(key) || s.Config.IsSet("group."+name) || s.Image().Config(controller.GroupConfig, groupID)[name] != "" {
			return
		}
		ms := max(s.quickInterval(), minQuickHeartbeat).Milliseconds()
		if s.Config.IsSet(minimum) {
			ms = max(ms, s.Config.Int64(minimum))
		}
		*interval = min(*interval, int32(ms))
	}
	switch r := resp.(type) {
	case *kmsg.ConsumerGroupHeartbeatResponse:
		shorten(kmsg.ConsumerGroupHeartbeat, "consumer", &r.HeartbeatIntervalMillis)
	case *kmsg.ShareGroupHeartbeatResponse:
		shorten(kmsg.ShareGroupHeartbeat, "share", &r.HeartbeatIntervalMillis)
	case *kmsg.StreamsGroupHeartbeatResponse:
		// Kafka Streams fails if a source topic is missing for two intervals.
		if !slices.ContainsFunc(r.Status, func(x kmsg.StreamsGroupHeartbeatResponseStatus) bool {
			return x.StatusCode == group.StatusMissingSourceTopics
		}) {
			shorten(kmsg.StreamsGroupHeartbeat, "streams", &r.HeartbeatIntervalMillis)
		}
	}
}
