package controller

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"weir/protocol"
)

// Clients that stay connected over a reset ignore metadata with a lower leader epoch, and some never accept
// another id for a topic. So a cluster that has been reset keeps these invariants, also over restarts:
//
//  1. A new partition's leader epoch and partition epoch are above those of every removed partition.
//  2. The first topic of a name after a reset gets the first id that the name has had, and its last leaders.
//     Until the next reset, further topics of that name get new ids, as in Kafka.
//  3. An id that has used tiered storage is never reused, because the bucket may still have its records.
//
// keepContinuity applies them to the records of every decision. A cluster that expects resets stores what it
// removes from the start, but behaves as Kafka until its first reset.
//
// Differs from Kafka: after a reset, new partitions start above all earlier leader epochs instead of at 0, and a
// topic gets the id that its name had before the reset.

// ResetConfig is the private type of the resources that store this state. The resource without a name is the
// cluster, and the others are named by topic. Like VoteConfig, it needs no feature.
const ResetConfig int8 = 104

const (
	resetsKey  = "resets"  // of the cluster: a resetState
	schemasKey = "schemas" // of the cluster: see HighestRemovedSchemaID
	removedKey = "removed" // of a topic name: a removedTopic
	tieredKey  = "tiered"  // of a topic name: the id of the existing topic, once it has used tiered storage
)

// Tests can use a new topic name each time. Beyond maxRemovedTopics, a deletion stores no further names, and a
// reset forgets those that have been unused for longest.
const (
	maxRemovedTopics  = 10_000
	maxRemovedLeaders = 1000 // of one topic
)

// maxFloor leaves room for elections above the floor.
const maxFloor = math.MaxInt32 - 1<<20

type resetState struct {
	count  int64
	offset int64 // at which the last reset was decided
	// The floors for new partitions, which apply if count is positive.
	leaderEpoch, partitionEpoch int32
}

func (m *configTable) resetState() (s resetState) {
	if text := m.Config(ResetConfig, "")[resetsKey]; text != "" {
		_, _ = fmt.Sscan(text, &s.count, &s.offset, &s.leaderEpoch, &s.partitionEpoch) // written by record
	}
	return s
}

func (s resetState) record() Record {
	return &ConfigRecord{ResetConfig, "", resetsKey, new(fmt.Sprint(s.count, s.offset, s.leaderEpoch, s.partitionEpoch))}
}

func (s *resetState) raiseAbove(leaderEpoch, partitionEpoch int32) {
	s.leaderEpoch = max(s.leaderEpoch, min(leaderEpoch, maxFloor)+1)
	s.partitionEpoch = max(s.partitionEpoch, min(partitionEpoch, maxFloor)+1)
}

// EpochFloor returns the lowest leader epoch of a new partition. It is 0 until the first reset.
func (m *configTable) EpochFloor() int32 {
	if s := m.resetState(); s.count > 0 {
		return s.leaderEpoch
	}
	return 0
}

// HighestRemovedSchemaID returns the highest ResetRequest.HighestSchemaID so far.
func (m *configTable) HighestRemovedSchemaID() int32 {
	id, _ := strconv.ParseInt(m.Config(ResetConfig, "")[schemasKey], 10, 32) // 0 if there is none
	return int32(id)
}

// removedTopic is what a new topic takes from the earlier topics of its name.
type removedTopic struct {
	id      protocol.UUID
	resets  int64   // how many preceded the last removal
	leaders []int32 // by partition
}

func (m *configTable) removedTopic(name string) (t removedTopic, ok bool) {
	fields := strings.Fields(m.Config(ResetConfig, name)[removedKey])
	if len(fields) < 2 {
		return t, false
	}
	// All fields were written by record.
	t.id, _ = protocol.ParseUUID(fields[0])
	t.resets, _ = strconv.ParseInt(fields[1], 10, 64)
	for _, field := range fields[2:] {
		leader, _ := strconv.ParseInt(field, 10, 32)
		t.leaders = append(t.leaders, int32(leader))
	}
	return t, true
}

func (t *removedTopic) record(name string) Record {
	fields := []string{t.id.String(), strconv.FormatInt(t.resets, 10)}
	for _, leader := range t.leaders {
		fields = append(fields, decimal(leader))
	}
	return &ConfigRecord{ResetConfig, name, removedKey, new(strings.Join(fields, " "))}
}

// keepLeaders gives new partitions the leaders that they had before the reset, if those can lead.
// A consumer then stays on the connection that knows its position in the old log.
func (t *removedTopic) keepLeaders(img *Image, partitions []*PartitionRecord) {
	for i, p := range partitions {
		if int(p.PartitionID) >= len(t.leaders) {
			break
		}
		leader := t.leaders[p.PartitionID]
		if leader == p.Leader || len(img.activeOf([]int32{leader})) == 0 {
			continue
		}
		replicas := slices.Clone(p.Replicas)
		if at := slices.Index(replicas, leader); at >= 0 {
			replicas[at] = replicas[0]
		}
		replicas[0] = leader
		partitions[i] = img.newPartition(p.TopicID, p.PartitionID, replicas, img.activeOf(replicas))
	}
}

// identity returns the id of a new topic, and the leaders that it should keep.
func (w *topicCreation) identity(name string) removedTopic {
	m := w.input.Image
	if was, ok := m.removedTopic(name); ok && was.resets < m.resetState().count && m.TopicByID(was.id) == nil {
		return was
	}
	for {
		if id := newUUID(w.input.Rand); m.TopicByID(id) == nil {
			return removedTopic{id: id}
		}
	}
}

// expectsResets reports whether a node's settings are those of a test broker.
func (c *Controller) expectsResets() bool {
	s := c.cfg.Static
	return s != nil && (s.Bool("reset.enable") || s.Bool("control.enable") || s.String("fixtures") != "")
}

// keepContinuity completes the records of a decision other than a reset.
func (c *Controller) keepContinuity(m *Image, records []Record) []Record {
	if len(records) == 0 {
		return records
	}
	s := m.resetState()
	if s.count == 0 && !c.expectsResets() {
		return records
	}
	var removed []*Topic
	for _, rec := range records {
		switch rec := rec.(type) {
		case *PartitionRecord:
			if s.count > 0 {
				rec.LeaderEpoch, rec.PartitionEpoch = max(rec.LeaderEpoch, s.leaderEpoch), max(rec.PartitionEpoch, s.partitionEpoch)
			}
		case *RemoveTopicRecord:
			removed = append(removed, m.TopicByID(rec.TopicID))
		case *ConfigRecord:
			if rec.ResourceType != TopicConfig || rec.Name != "remote.storage.enable" {
				continue
			}
			if t := m.Topic(rec.ResourceName); t != nil && m.isTiered(t.ID) {
				records = append(records, &ConfigRecord{ResetConfig, t.Name, tieredKey, new(t.ID.String())})
			}
		}
	}
	if len(removed) == 0 {
		return records
	}
	records = append(records, m.rememberTopics(&s, removed, maxRemovedTopics-len(m.removedNames()))...)
	return append(records, s.record())
}

// continueAfterReset returns the records of a reset that removes these topics.
func (m *Image) continueAfterReset(removed []*Topic) []Record {
	s := m.resetState()
	s.raiseAbove(s.leaderEpoch, s.partitionEpoch)
	records := append(m.forgetOldNames(s.count), m.rememberTopics(&s, removed, len(removed))...)
	s.count, s.offset = s.count+1, m.Offset
	return append(records, s.record())
}

// rememberTopics raises the floors above the topics, and returns their records. It adds at most room new names.
func (m *Image) rememberTopics(s *resetState, removed []*Topic, room int) (records []Record) {
	for _, t := range removed {
		was, isKnown := m.removedTopic(t.Name)
		next := removedTopic{id: cmp.Or(was.id, t.ID), resets: s.count}
		for n, p := range t.Partitions {
			s.raiseAbove(p.LeaderEpoch, p.PartitionEpoch)
			if n < maxRemovedLeaders {
				next.leaders = append(next.leaders, p.Leader)
			}
		}
		if len(was.leaders) > len(next.leaders) { // a client can create the topic before the test adds its partitions
			next.leaders = append(next.leaders, was.leaders[len(next.leaders):]...)
		}
		tiered, wasTiered := m.Config(ResetConfig, t.Name)[tieredKey]
		if wasTiered {
			records = append(records, &ConfigRecord{ResetConfig, t.Name, tieredKey, nil})
		}
		switch _, isInternal := InternalTopics[t.Name]; {
		case isInternal:
		case next.id == t.ID && (m.isTiered(t.ID) || tiered == t.ID.String()):
			records = append(records, &ConfigRecord{ResetConfig, t.Name, removedKey, nil})
		case isKnown:
			records = append(records, next.record(t.Name))
		case room > 0:
			records, room = append(records, next.record(t.Name)), room-1
		}
	}
	return records
}

func (m *configTable) removedNames() (names []string) {
	for r, set := range m.configs.entriesFrom(Resource{Type: ResetConfig}) {
		if r.Type == ResetConfig && set[removedKey] != "" {
			names = append(names, r.Name)
		}
	}
	return names
}

// forgetOldNames halves a full table. It keeps the names that have been used since the last reset.
func (m *Image) forgetOldNames(resets int64) (records []Record) {
	names := m.removedNames()
	if len(names) < maxRemovedTopics {
		return nil
	}
	age := make(map[string]int64, len(names))
	for _, name := range names {
		if was, _ := m.removedTopic(name); m.Topic(name) == nil {
			age[name] = resets - was.resets
		}
	}
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(age[a], age[b]) })
	for _, name := range names[maxRemovedTopics/2:] {
		if age[name] > 0 {
			records = append(records, &ConfigRecord{ResetConfig, name, removedKey, nil})
		}
	}
	return records
}
