package controller

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/balance"
	"weir/internal/report/reach"
	"weir/internal/report/tagged"
	"weir/protocol"
)

// handleHeartbeat handles BrokerHeartbeat (KIP-631). Only a change of the broker's state causes
// records.
func (c *Controller) handleHeartbeat(
	in Input, q *kmsg.BrokerHeartbeatRequest,
) (kmsg.Response, []Record) {
	r := q.ResponseKind().(*kmsg.BrokerHeartbeatResponse)
	r.IsFenced = true
	b, code := in.Image.checkBrokerEpoch(q.BrokerID, q.BrokerEpoch)
	if code != protocol.None {
		r.ErrorCode = int16(code)
		return r, nil
	}
	report, ok := logReportOf(q)
	sickness, valid := sicknessOf(q)
	usage, err := tagged.JSON[DiskUsage](&q.UnknownTags, protocol.DiskUsageTag)
	reached, reachErr := tagged.JSON[reach.Report](&q.UnknownTags, protocol.ReachTag)
	if !ok || !valid || err != nil || reachErr != nil {
		r.ErrorCode = int16(protocol.InvalidRequest)
		return r, nil
	}
	s := c.sessions[b.ID]
	s.reach = *cmp.Or(reached, new(reach.Report))
	s.setLengths(report.Lengths, in.SteadyMs)
	s.inherited = nil
	s.lostDir = s.lostDir || len(q.OfflineLogDirs) > 0
	s.allDirsOnline = !s.lostDir
	s.hasReported = true
	c.sick.set(b.ID, sickness)
	if usage != nil {
		c.balancer.woken = c.balancer.woken || s.usage == nil && c.balancer.planMs != 0 // it may be waiting
		s.usage = usage
	}
	if len(in.Image.brokers) > 1 &&
		(c.balancer.planMs != 0 || in.Image.BalanceMode(c.cfg.Static, c.cfg.NodeID) != balance.Off) {
		r.UnknownTags.Set(protocol.DiskUsageTag, nil)
	}
	next := c.nextState(in.Image, b, s, q)
	var records []Record
	if next == stateUnfenced && b.Fenced && len(report.Incomplete) > 0 {
		// Unfencing could elect these replicas, so it waits for the next heartbeat.
		if records = c.elections(in.Image).dropIncomplete(b, report.Incomplete); len(records) > 0 {
			next = stateFenced
		}
	}
	if next != b.state() {
		switch next {
		case stateFenced, stateShutDown:
			if !b.Fenced {
				records = c.elections(in.Image).fenceBroker(b, nil)
			}
		case stateUnfenced:
			records = c.elections(in.Image).unfenceBroker(b, nil)
		case stateShuttingDown:
			records = c.elections(in.Image).shutDownBroker(b, nil)
		}
	}
	s.lastMs = in.SteadyMs
	s.metadataOffset = q.CurrentMetadataOffset
	s.ended = false
	fenced := next == stateFenced || next == stateShutDown
	if fenced {
		s.shutdownOffset = -1
	} else {
		s.startsUntilMs = 0
	}
	if len(q.OfflineLogDirs) > 0 {
		records = c.elections(in.Image).offlineDirs(b, records, q.OfflineLogDirs)
	}
	if len(records) == 0 { // otherwise the image is out of date
		records, report.Lengths = c.electEmptied(in, report.Lengths)
	}
	if len(records) == 0 {
		records = c.electLongest(in, report.Lengths)
	}
	if len(records) == 0 {
		records = c.stepBack(in.Image, b)
	}
	if len(records) == 0 {
		records = c.handOverTo(in, b.ID)
	}
	c.askToConfirm(in, r)
	if cordoned, changed := cordonedDirs(in.Image, b, q.CordonedLogDirs); changed {
		records = append(records, &BrokerRegistrationChangeRecord{
			BrokerID:    b.ID,
			BrokerEpoch: b.Epoch,
			Cordoned:    cordoned,
		})
	}
	r.IsCaughtUp = q.CurrentMetadataOffset >= b.Epoch
	r.IsFenced = fenced
	r.ShouldShutdown = next == stateShutDown
	return r, records
}

// cordonedDirs returns the log directories that get no new partitions from now on, and whether they
// are others than before. Nil in a heartbeat means that the broker does not say.
func cordonedDirs(m *Image, b *Broker, reported [][16]byte) (dirs []protocol.UUID, changed bool) {
	if reported == nil || !m.Cordons() {
		return nil, false
	}
	dirs = make([]protocol.UUID, 0, len(reported))
	for _, d := range reported {
		dirs = append(dirs, d)
	}
	dirs = sortedUUIDs(dirs)
	return dirs, !slices.Equal(dirs, b.Cordoned)
}

func (m *brokerTable) checkBrokerEpoch(id int32, epoch int64) (*Broker, protocol.Code) {
	b := m.Broker(id)
	if b == nil || b.Epoch != epoch {
		return nil, protocol.StaleBrokerEpoch
	}
	return b, protocol.None
}

// nextState follows Kafka's BrokerHeartbeatManager.calculateNextBrokerState. A broker has caught up
// when it has published its own registration, whose offset is the broker epoch.
func (c *Controller) nextState(
	m *Image, b *Broker, s *session, q *kmsg.BrokerHeartbeatRequest,
) brokerState {
	switch b.state() {
	case stateFenced:
		switch {
		case q.WantShutdown:
			return stateShutDown
		case !q.WantFence && q.CurrentMetadataOffset >= b.Epoch && !b.ShuttingDown:
			// A broker that was fenced during its shutdown returns only as a new incarnation.
			return stateUnfenced
		}
		return stateFenced
	case stateUnfenced:
		switch {
		case q.WantFence && q.WantShutdown:
			return stateShutDown
		case q.WantFence:
			return stateFenced
		case q.WantShutdown && m.leadsAny(b.ID):
			return stateShuttingDown
		case q.WantShutdown:
			return stateShutDown
		}
		return stateUnfenced
	}
	if m.leadsAny(b.ID) || s.shutdownOffset > c.lowestActiveOffset(m) {
		return stateShuttingDown
	}
	return stateShutDown
}

// offlineDirs moves leaderships away from log directories that a broker has lost (KIP-858). If the
// batch already has records, it leaves the work to the next heartbeat, which reports the same
// directories.
func (e elections) offlineDirs(
	b *Broker, records []Record, offline [][16]byte,
) []Record {
	if len(records) > 0 {
		return records
	}
	var gone, online []protocol.UUID
	for _, d := range b.LogDirs {
		if slices.Contains(offline, [16]byte(d)) {
			gone = append(gone, d)
		} else {
			online = append(online, d)
		}
	}
	if len(gone) == 0 || len(online) == 0 {
		// A broker without any online directory shuts itself down.
		return records
	}
	inGone := func(p *Partition) bool {
		return slices.Contains(p.ISR, b.ID) && slices.Contains(gone, p.directoryOf(b.ID))
	}
	records = e.changePartitions(activity{remove: b.ID, add: noLeader, unclean: noLeader},
		inGone, records)
	return append(records, &BrokerRegistrationChangeRecord{
		BrokerID:    b.ID,
		BrokerEpoch: b.Epoch,
		LogDirs:     online,
	})
}
