package controller

import (
	"math"

	"weir/internal/report/reach"
)

// session has the data that the leader got from a broker's heartbeats. A new leader starts with new
// sessions.
type session struct {
	lastMs         int64 // when the last heartbeat arrived
	metadataOffset int64 // the offset of the metadata that it has published, -1 if not known
	// The batch that moved its leaderships away, -1 while it is not shutting down.
	shutdownOffset int64
	ended          bool                      // its process has ended
	hasReported    bool                      // a heartbeat has arrived
	lengths        map[PartitionID]LogLength // in the last heartbeat
	missing        map[PartitionID]int32     // the leader epoch of each MissingLog in the last heartbeat
	usage          *DiskUsage                // the last one that it has reported, or nil
	reach          reach.Report              // in the last heartbeat
	// A directory that has space again is online only after the next registration, so lostDir lasts until
	// then. allDirsOnline is its opposite as of the last heartbeat, and false without one.
	lostDir, allDirsOnline bool
	// When the other brokers are asked to probe this one: see awaitsProbes.
	probedSinceMs, probedUntilMs int64

	newLengthMs   int64 // when lengths last got a new entry
	startsUntilMs int64 // until when it counts as starting; 0 once it is unfenced
	// The partitions that it was elected to lead since its last heartbeat, and who served them before.
	inherited map[PartitionID]int32
}

func (s *session) setLengths(reported []LogLength, nowMs int64) {
	old := s.lengths
	s.lengths, s.missing = nil, nil
	if len(reported) > 0 {
		s.lengths, s.missing = make(map[PartitionID]LogLength, len(reported)), map[PartitionID]int32{}
	}
	for _, l := range reported {
		if l.isMissing() {
			s.missing[l.PartitionID] = l.LeaderEpoch
			continue
		}
		s.lengths[l.PartitionID] = l
		if _, ok := old[l.PartitionID]; !ok {
			s.newLengthMs = nowMs
		}
	}
}

// brokerState is Kafka's BrokerControlState.
type brokerState int

const (
	stateFenced brokerState = iota
	stateUnfenced
	stateShuttingDown
	stateShutDown
)

func (b *Broker) state() brokerState {
	switch {
	case b.Fenced:
		return stateFenced
	case b.ShuttingDown:
		return stateShuttingDown
	}
	return stateUnfenced
}

// trackSessions creates the sessions of newly registered brokers and removes those of unregistered
// ones.
func (c *Controller) trackSessions(m *Image, nowMs int64) {
	for _, b := range m.brokers {
		if c.sessions[b.ID] == nil {
			c.sessions[b.ID] = &session{lastMs: nowMs, metadataOffset: -1, shutdownOffset: -1}
		}
	}
	c.scheduleUpkeep(m, nowMs)
	c.watchBrokers(m, nowMs)
	if len(c.sessions) > len(m.brokers) {
		for id := range c.sessions {
			if m.Broker(id) == nil {
				delete(c.sessions, id)
				delete(c.sick, id)
			}
		}
	}
}

// BrokerGone records that the process of a registered broker has ended, so that a new incarnation
// can register at once. If fence is true, it returns the records that fence the broker. It does
// nothing if the broker has another epoch by now.
func (c *Controller) BrokerGone(in Input, broker int32, epoch int64, fence bool) []Record {
	c.trackSessions(in.Image, in.SteadyMs)
	b := in.Image.Broker(broker)
	if b == nil || b.Epoch != epoch {
		return nil
	}
	c.sessions[broker].ended = true
	if !fence || b.Fenced {
		return nil
	}
	c.because("broker %d is unreachable", b.ID)
	return c.elections(in.Image).fenceBroker(b, nil)
}

// isAlive reports whether a broker is unfenced and its session has not expired.
func (c *Controller) isAlive(b *Broker, nowMs int64) bool {
	s := c.sessions[b.ID]
	return !b.Fenced && s != nil && !s.ended && nowMs-s.lastMs <= c.cfg.SessionTimeoutMs
}

// Tick fences the broker whose session expired first. It fences at most one broker in each call, so
// that user requests can be handled in between. If there is none, it does the periodic work on
// leaders. Only the leader calls it, at the time of NextDeadlineMs.
func (c *Controller) Tick(in Input) []Record {
	c.trackSessions(in.Image, in.SteadyMs)
	c.renewAfterSleep(in.SteadyMs)
	var stale *Broker
	for _, b := range in.Image.brokers {
		if !b.Fenced && !c.isAlive(b, in.SteadyMs) &&
			(stale == nil || c.sessions[b.ID].lastMs < c.sessions[stale.ID].lastMs) {
			stale = b
		}
	}
	if stale == nil {
		return c.runUpkeep(in)
	}
	c.because("broker %d sent no heartbeat for %d ms", stale.ID, c.cfg.SessionTimeoutMs)
	return c.elections(in.Image).fenceBroker(stale, nil)
}

// renewAfterSleep renews sessions that expired long ago. Tick runs when a session expires, so this
// process was asleep, for example with its laptop. It could receive no heartbeats, and a single
// broker would fence itself.
func (c *Controller) renewAfterSleep(nowMs int64) {
	for _, s := range c.sessions {
		if nowMs-s.lastMs > c.cfg.SessionTimeoutMs*3/2 {
			s.lastMs = nowMs
		}
	}
}

// NextDeadlineMs returns the SteadyMs at which Tick next has work to do if no further heartbeat
// arrives. It returns math.MaxInt64 if there is none.
func (c *Controller) NextDeadlineMs(m *Image) int64 {
	if c.topicToGrow(m) != "" {
		return 0
	}
	next := min(c.upkeep.nextRoundMs(), c.balancer.dueMs())
	for _, b := range m.brokers {
		if s := c.sessions[b.ID]; s != nil && !b.Fenced {
			next = min(next, s.lastMs+c.cfg.SessionTimeoutMs+1)
		} else if !b.Fenced {
			return 0 // Tick begins its session, which must expire even if no broker ever sends a heartbeat
		}
	}
	return next
}

// Applied tells the controller that its records are committed, and at which offset.
func (c *Controller) Applied(records []Record, offset int64) {
	for _, rec := range records {
		c.balancer.applied(rec)
		if rec, ok := rec.(*ConfigRecord); ok && rec.Name == "unclean.leader.election.enable" {
			c.electUncleanSoon()
		}
		rec, ok := rec.(*BrokerRegistrationChangeRecord)
		if !ok || rec.ShuttingDown == 0 {
			continue
		}
		if s := c.sessions[rec.BrokerID]; s != nil && s.shutdownOffset < 0 {
			s.shutdownOffset = offset
		}
	}
}

// lowestActiveOffset returns the lowest metadata offset that an active broker has published.
func (c *Controller) lowestActiveOffset(m *Image) int64 {
	lowest := int64(math.MaxInt64)
	for _, b := range m.brokers {
		if s := c.sessions[b.ID]; s != nil && b.state() == stateUnfenced {
			lowest = min(lowest, s.metadataOffset)
		}
	}
	return lowest
}
