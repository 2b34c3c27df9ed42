package controller

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// PendingEpoch stands in a BrokerRegistrationResponse for the broker epoch, which is the Raft index
// of the batch and not known yet. After the commit, call Complete to replace it.
const PendingEpoch int64 = -1

// Complete sets the values of a response that are only known once its records are committed at an
// offset.
func Complete(resp kmsg.Response, offset int64) {
	if r, ok := resp.(*kmsg.BrokerRegistrationResponse); ok && r.ErrorCode == 0 &&
		r.BrokerEpoch == PendingEpoch {
		r.BrokerEpoch = offset
	}
}

// registerBroker handles BrokerRegistration (KIP-631). A new incarnation starts fenced, with a new
// epoch. If the incarnation is already registered, the request updates its registration.
func (c *Controller) registerBroker(
	in Input, q *kmsg.BrokerRegistrationRequest,
) (kmsg.Response, []Record) {
	r := q.ResponseKind().(*kmsg.BrokerRegistrationResponse)
	r.BrokerEpoch = PendingEpoch
	old := in.Image.Broker(q.BrokerID)
	if code := c.checkRegistration(in, q, old); code != protocol.None {
		r.ErrorCode = int16(code)
		return r, nil
	}
	rec := &RegisterBrokerRecord{
		BrokerID:    q.BrokerID,
		Incarnation: q.IncarnationID,
		BrokerEpoch: PendingEpoch,
		Endpoints:   endpointsOf(q),
		Features:    featuresOf(q),
		Fenced:      true,
	}
	if q.Rack != nil {
		rec.Rack = clone(*q.Rack)
	}
	for _, d := range q.LogDirs {
		rec.LogDirs = append(rec.LogDirs, d)
	}
	var records, found []Record
	switch {
	case old == nil:
	case old.Incarnation == rec.Incarnation:
		rec.BrokerEpoch = old.Epoch
		rec.Fenced = old.Fenced
		rec.ShuttingDown = old.ShuttingDown
		r.BrokerEpoch, rec.Cordoned = old.Epoch, old.Cordoned
		found = c.electReturned(in.Image, old, rec)
	default:
		// The old incarnation's leaderships end here. Kafka leaves them to the restarted broker,
		// which may have lost its log.
		records = c.elections(in.Image).cleanUpBroker(old, q.PreviousBrokerEpoch == old.Epoch, nil)
		delete(c.sessions, q.BrokerID)
	}
	if c.sessions[q.BrokerID] == nil {
		c.sessions[q.BrokerID] = &session{metadataOffset: -1, shutdownOffset: -1, startsUntilMs: in.SteadyMs + startTimeoutMs}
	}
	c.sessions[q.BrokerID].lastMs = in.SteadyMs
	c.sessions[q.BrokerID].ended = false
	c.sessions[q.BrokerID].lostDir = false
	return r, append(append(records, rec), found...)
}

// electReturned elects leaders for partitions that had none while a log directory of the broker was
// offline. rec is the broker's new registration, with that directory.
func (c *Controller) electReturned(m *Image, old *Broker, rec *RegisterBrokerRecord) []Record {
	if old.Fenced ||
		!slices.ContainsFunc(rec.LogDirs, func(d protocol.UUID) bool {
			return !slices.Contains(old.LogDirs, d)
		}) {
		return nil
	}
	next, _, err := Merge(m, []Record{rec}, m.Offset, m.Epoch)
	if err != nil {
		return nil // applying the record fails in the same way
	}
	return c.elections(next).changePartitions(activity{remove: noLeader, add: noLeader, unclean: noLeader},
		isLeaderless, nil)
}

func endpointsOf(q *kmsg.BrokerRegistrationRequest) []Endpoint {
	var e []Endpoint
	for _, l := range q.Listeners {
		e = append(e, Endpoint{
			Name:             clone(l.Name),
			Host:             clone(l.Host),
			Port:             int32(l.Port),
			SecurityProtocol: l.SecurityProtocol,
		})
	}
	return e
}

func featuresOf(q *kmsg.BrokerRegistrationRequest) (features []FeatureRange) {
	for _, f := range q.Features {
		features = append(features, FeatureRange{clone(f.Name), f.MinSupportedVersion, f.MaxSupportedVersion})
	}
	return features
}

func (c *Controller) checkRegistration(
	in Input, q *kmsg.BrokerRegistrationRequest, old *Broker,
) protocol.Code {
	m := in.Image
	if q.ClusterID != m.ClusterID {
		return protocol.InconsistentClusterID
	}
	if old != nil && old.Incarnation != protocol.UUID(q.IncarnationID) &&
		c.isAlive(old, in.SteadyMs) && !c.replacesOld(q, old) {
		return protocol.DuplicateBrokerRegistration
	}
	if q.IsMigratingZkBroker {
		return protocol.BrokerIDNotRegistered
	}
	if IsTooOld(featuresOf(q)) || !m.featuresFit(q) {
		return protocol.UnsupportedVersion
	}
	if len(q.LogDirs) == 0 {
		return protocol.InvalidRegistration
	}
	for i, d := range q.LogDirs {
		if reservedDir(d) || slices.Contains(q.LogDirs[:i], d) {
			return protocol.InvalidRegistration
		}
		for _, broker := range m.brokers {
			if broker.ID != q.BrokerID && slices.Contains(broker.LogDirs, protocol.UUID(d)) {
				return protocol.InvalidRegistration
			}
		}
	}
	return protocol.None
}

// replacesOld reports whether the old incarnation of a broker is known to have ended before its
// session expires. A killed broker can then restart at once, while in Kafka it must wait for the
// session to expire. It is known in two cases: this node held the data directory before, or the new
// incarnation knows the epoch of the old one. BrokerGone handles what other nodes find out.
func (c *Controller) replacesOld(q *kmsg.BrokerRegistrationRequest, old *Broker) bool {
	return q.BrokerID == c.cfg.NodeID || q.PreviousBrokerEpoch == old.Epoch
}

// featuresFit reports whether the broker supports the levels of all finalized features.
func (m *featureTable) featuresFit(q *kmsg.BrokerRegistrationRequest) bool {
	for name, level := range m.features {
		i := slices.IndexFunc(q.Features, func(f kmsg.BrokerRegistrationRequestFeature) bool {
			return f.Name == name
		})
		if i < 0 || level < q.Features[i].MinSupportedVersion ||
			level > q.Features[i].MaxSupportedVersion {
			return false
		}
	}
	return true
}

// unregisterBroker handles UnregisterBroker, which removes a broker from the cluster. Replica lists
// keep its id.
func (c *Controller) unregisterBroker(
	in Input, q *kmsg.UnregisterBrokerRequest,
) (kmsg.Response, []Record) {
	r := q.ResponseKind().(*kmsg.UnregisterBrokerResponse)
	b := in.Image.Broker(q.BrokerID)
	if b == nil {
		r.ErrorCode = int16(protocol.BrokerIDNotRegistered)
		message := "Broker ID " + strconv.Itoa(int(q.BrokerID)) + " is not currently registered"
		r.ErrorMessage = &message
		return r, nil
	}
	a := activity{remove: b.ID, add: noLeader, unclean: b.ID}
	records := c.elections(in.Image).changePartitions(a, func(partition *Partition) bool {
		return slices.Contains(partition.ISR, b.ID) || slices.Contains(partition.ELR, b.ID)
	}, nil)
	return r, slices.Concat(records, []Record{&UnregisterBrokerRecord{b.ID, b.Epoch}}, forgetBroker(in.Image, b.ID))
}
