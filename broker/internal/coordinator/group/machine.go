package group

import (
	"bytes"
	"maps"
	"math"
	"slices"

	"weir/broker/internal/coordinator"
	"weir/internal/report/grouphistory"
	"weir/protocol"
)

// Machine coordinates the groups of one partition of __consumer_offsets. Each operation is for one
// group and has the name of its API key. The machine may keep a request. The caller owns the
// response. The slices of Effects are valid until the next operation.
type Machine struct {
	clusterTopics
	cfg    *Config
	limit  coordinator.Limit
	groups map[string]*group
	names  topicNames
	index  topicIndex
	// pending has the offsets of open transactions by producer id. It is hard state.
	pending pendingOffsets

	// deleted and expireFrom are the progress of scans over groups. They are soft state.
	deleted    []deletedTopics
	expireFrom string

	// resolving has the groups with a timerConsumerRegex, and which topics the client that caused
	// it may describe. It is soft state. It is not in the group, because a new group exists only
	// after the replay of the operation that creates it.
	resolving map[string]func(topic string) bool

	// initializeSent has the share groups that wait for the share coordinator: when it was asked to
	// initialize the partitions of a topic. It is soft state.
	initializeSent map[string]map[protocol.UUID]int64

	// pendingDeletes counts the requests to delete state that the share coordinator has not
	// answered yet, by share group. It is soft state.
	pendingDeletes map[string]int

	// delayedStreams has the streams groups with a timerStreamsInitial. It is soft state. It is not
	// in the group, because a new group exists only after the replay of the operation that creates
	// it.
	delayedStreams map[string]struct{}
	// descriptionRequests has the streams groups that were asked for the description of their
	// topology. It is soft state, and not in the group for the same reason.
	descriptionRequests map[string]descriptionRequest

	// rebalances has the rebalances in progress, by group. It is soft state.
	rebalances map[string]*rebalance

	// resets counts the calls of Reset. It is soft state.
	resets int
	// dropped has the groups from which a reset has removed members. It is soft state.
	dropped map[string]bool
	// inherited has the members that Elected has found, until they join or send a heartbeat. It is soft state.
	inherited map[memberOfGroup]bool
	// predating has all members that Elected has found, to whom lateLimit applies. It is soft state.
	predating map[memberOfGroup]bool
	lateLimit LateLimit // may be nil
	// disconnected has since when members have no connection. It is soft state.
	disconnected map[memberOfGroup]int64

	step step
}

var _ coordinator.Machine = (*Machine)(nil)

// New returns a machine without groups.
func New(cfg *Config, md Metadata) *Machine {
	return &Machine{
		clusterTopics:       clusterTopics{metadata: md, newTopics: md.Version()},
		cfg:                 cfg,
		limit:               coordinator.Unlimited,
		groups:              map[string]*group{},
		names:               topicNames{},
		index:               newTopicIndex(),
		pending:             pendingOffsets{},
		resolving:           map[string]func(string) bool{},
		initializeSent:      map[string]map[protocol.UUID]int64{},
		rebalances:          map[string]*rebalance{},
		pendingDeletes:      map[string]int{},
		delayedStreams:      map[string]struct{}{},
		descriptionRequests: map[string]descriptionRequest{},
	}
}

// UseLimit makes the machine limit the commits from before a recovery of the cluster.
func (m *Machine) UseLimit(limit coordinator.Limit) { m.limit = limit }

// limited returns the offset at which a group continues after a commit. While known is false, it is the stored one.
func (m *Machine) limited(topic string, c *committedOffset) (offset int64, known bool) {
	id, exists := m.metadata.TopicID(topic)
	if m.hasLostTopic(topic, c) {
		return 0, true
	} else if !exists || c.topicID != id && c.topicID != (protocol.UUID{}) {
		return c.offset, true
	}
	if end, known := m.limit(c.writtenIn, id, c.partition); known {
		return min(c.offset, end), true
	}
	return c.offset, false
}

// hasLostTopic reports whether a commit is from before a recovery, and its topic has since been adopted or created again
// with another id. Without a position, the group would skip the records of that topic by auto.offset.reset.
func (m *Machine) hasLostTopic(topic string, c *committedOffset) bool {
	id, exists := m.metadata.TopicID(topic)
	if !exists || c.topicID == id || c.topicID == (protocol.UUID{}) {
		return false
	}
	end, _ := m.limit(c.writtenIn, id, c.partition)
	return end != math.MaxInt64
}

// LimitRecord returns a record of the log with the offset that OffsetFetch returns for it. Other records, and those that
// a load would skip, stay as they are.
func (m *Machine) LimitRecord(at coordinator.Position, r coordinator.Record) (_ coordinator.Record, isChanged bool) {
	k, err := decodeKey(r.Key)
	isCommit := k.kind == typeOffsetCommit || k.kind == typeLegacyOffsetCommit
	if err != nil || !isCommit || r.Value == nil {
		return r, false
	}
	v, err := decodeOffsetValue(r.Value)
	if err != nil {
		return r, false
	}
	topic, c := string(k.topic), &committedOffset{partition: k.partition}
	c.setValue(at, &v)
	offset, _ := m.limited(topic, c)
	if m.hasLostTopic(topic, c) {
		v.topicID, _ = m.metadata.TopicID(topic)
	} else if offset == c.offset {
		return r, false
	}
	r.Value = appendOffsetValue(nil, offset, -1, c.metadata, v.committedAt, v.expiresAt, v.topicID)
	return r, true
}

// SetConfig applies changed settings. It does not change timers that are already set.
func (m *Machine) SetConfig(now int64, cfg *Config) coordinator.Effects {
	m.cfg = cfg
	return m.startStep(now).effects
}

// MetadataChanged applies new metadata. It has no effects.
func (m *Machine) MetadataChanged(now int64, md Metadata) coordinator.Effects {
	s := m.startStep(now)
	old := m.metadata
	if old != nil && old.Version() == md.Version() {
		return s.effects
	}
	m.metadata = md
	s.consumerMetadataChanged(old)
	return s.effects
}

// groupIDs returns the ids of all groups, sorted.
func (m *Machine) groupIDs() []string {
	ids := make([]string, 0, len(m.groups))
	for id := range m.groups {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

// Elected rebuilds the soft state from hard state and sets the timers.
func (m *Machine) Elected(now int64) coordinator.Effects {
	s := m.startStep(now)
	var gone []DeletedTopic // deleted while there was no coordinator
	for _, id := range m.groupIDs() {
		switch g := m.groups[id]; {
		case g.consumer != nil:
			s.loadConsumer(g)
		case g.share != nil:
			s.loadShare(g.share)
			gone = append(gone, s.shareStep(g.share).missingTopics()...)
		case g.streams != nil:
			s.loadStreams(g.streams)
		default:
			s.loadClassic(g)
		}
		if g := m.groups[id]; !protocolOf(g).empty() {
			g.reconnectBy = now + ReconnectMs
		}
	}
	m.inherited, m.disconnected = map[memberOfGroup]bool{}, nil
	for _, t := range s.effects.Timers { // each member has a session timer
		m.inherited[memberOfGroup{t.Key.Name, t.Key.Part}] = true
	}
	m.predating = maps.Clone(m.inherited)
	if len(gone) > 0 {
		slices.SortFunc(gone, func(a, b DeletedTopic) int {
			return bytes.Compare(a.ID[:], b.ID[:])
		})
		m.deleted = append(m.deleted, deletedTopics{topics: slices.Compact(gone), onlyShare: true})
		s.sweepDeleted()
	}
	s.setTimer(timer(timerExpire, "", ""), now+m.cfg.OffsetsRetentionCheckMs)
	return s.effects
}

// Resigned answers the JoinGroup and SyncGroup requests that wait.
func (m *Machine) Resigned(now int64) []coordinator.Reply {
	s := m.startStep(now)
	for _, id := range m.groupIDs() {
		if g := m.groups[id]; g.classic != nil {
			s.unloadClassic(g)
		}
		m.endRebalance(id, grouphistory.Interrupted)
	}
	return s.effects.Replies
}

// Expired handles a timer.
func (m *Machine) Expired(now int64, k coordinator.TimerKey) coordinator.Effects {
	s := m.startStep(now)
	g := m.groups[k.Name]
	switch {
	case k.Kind == timerExpire:
		s.expireOffsets()
	case k.Kind == timerDeleted:
		s.sweepDeleted()
	case k.Kind == timerConsumerRegex:
		s.regexExpired(g, k.Name)
	case k.Kind >= timerStreamsSession:
		s.streamsExpired(g, k)
	case g == nil:
	case k.Kind == timerShareSession:
		if g.share != nil {
			s.shareExpired(g.share, k)
		}
	case k.Kind >= timerConsumerSession:
		if g.consumer != nil {
			s.consumerExpired(g, k)
		}
	case g.classic != nil:
		s.classicExpired(g, k)
	}
	return s.effects
}

// isRecent reports whether less than a time in milliseconds has passed since another time. A time
// in the future does not count: it comes from a coordinator whose clock was ahead.
func isRecent(now, since, ms int64) bool { return now >= since && now < since+ms }
