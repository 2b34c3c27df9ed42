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
//  4. A Fetch ends early only if its client will fetch again. Others, such as kafka-go's Conn, take one empty
//     response for the end of their wait.
//  5. The heartbeat interval does not follow the load, because Java's client logs each change.
//
// Differs from Kafka: With test.timing=quick, the default of test brokers only, the Fetch and ShareFetch of an idle
// consumer that polls end early, and consumer, share and streams groups have shorter intervals than their configs show.
// With test.timing=kafka, no response of a test broker waits for a topic, a coordinator or producer ids.

const (
	minQuickInterval     = 50 * time.Millisecond // sarama waits for up to three polls in a row
	maxQuickInterval     = 240 * time.Millisecond
	quickIntervalPerPoll = 7 * time.Millisecond
	quickHeartbeat       = 100 * time.Millisecond
	// longestDefaultWait is the highest default among the clients, kafka-go's. A longer wait is the
	// application's choice, and may conflict with its timeouts, which a test should show.
	longestDefaultWait = 10 * time.Second
)

// savesRetry reports whether a response may wait for a topic, a coordinator or producer ids, where Kafka returns a
// retriable error. That hides from a test how its client handles the error.
func (s *Server) savesRetry(who *Session) bool { return !s.KafkaTiming || who.isControl }

// quickInterval returns the longest wait of an idle consumer. It grows with the number of waiting polls,
// so that many idle consumers need little CPU time.
func (s *Server) quickInterval() time.Duration {
	return min(max(time.Duration(s.quickPolls.Load())*quickIntervalPerPoll, minQuickInterval), maxQuickInterval)
}

// isQuickPoll reports whether a consumer's Fetch or ShareFetch may end before its maxWait.
func (s *Server) isQuickPoll(c *Call, minBytes int32, maxWait time.Duration) bool {
	return s.QuickTiming && minBytes <= 1 && maxWait <= longestDefaultWait && !c.awaitsFault()
}

// planQuickPoll decides whether a planned Fetch may end before its maxWait.
func (o *fetchOp) planQuickPoll(c *Call, minBytes int32) {
	if o.isQuick = false; o.follower || !o.s.QuickTiming {
		return
	}
	o.isKnownToPoll = c.Session.isKnownToPoll()
	willFetchAgain := o.isKnownToPoll || o.hooks.readsAsMember(o)
	if o.isQuick = willFetchAgain && o.s.isQuickPoll(c, minBytes, o.maxWait); o.isQuick {
		o.interrupt = o.session.allowInterrupt(false)
	}
}

// extendQuickPoll returns how much longer a quick poll waits before it asks again. The poll ends unless
// the result is positive.
func (s *Server) extendQuickPoll(mustWait bool, deadline time.Time) time.Duration {
	if !mustWait {
		return 0
	}
	return min(s.quickInterval(), deadline.Sub(s.Now()))
}

// extendWait reports whether a Fetch continues to wait after its timer or an interrupt.
func (o *fetchOp) extendWait(deadline time.Time) bool {
	if !o.isQuick {
		return false
	}
	d := o.s.extendQuickPoll(o.s.hasFault(kmsg.Fetch) || !o.isKnownToPoll && o.hooks.mayBeOtherReader(o), deadline)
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
		ms := quickHeartbeat.Milliseconds()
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
