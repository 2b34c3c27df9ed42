package state

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"

	"weir/protocol"
)

// Writer is a leader that writes to the topic, and its identity as a producer.
type Writer struct {
	ProducerID int64  `json:"producerId"`
	Epoch      int16  `json:"producerEpoch"`
	Name       string `json:"leader"` // no other writer has the same
}

// checkpoint is what a leader keeps in the topic beside schemas and settings. It is the value of
// the record NOOP, of which Confluent's registry reads only the key.
type checkpoint struct {
	// HighestIDs has the highest id of each context. Without it, a new schema could get the id of a
	// schema that was deleted permanently, after compaction has removed the record of that schema.
	HighestIDs map[string]int32 `json:"highestIds,omitempty"`
	Skip       skip             `json:"skip,omitzero"`
	Writer
}

// skip is the range of ids that the registry has left out after the last recovery or reset of its cluster. Clients and
// records may have ids that only the lost part of the topic knew, also in contexts that are lost altogether.
type skip struct {
	Recovery protocol.LastRecovery `json:"recovery"`
	Through  int32                 `json:"through"` // new ids in all contexts are higher
}

// maxSkipped keeps one imported id from using up the ids of all contexts for good.
const maxSkipped = 1 << 30

// SkipIDs gives higher ids than this one to the new schemas of all contexts.
func (s *State) SkipIDs(through int32) {
	if through <= maxSkipped {
		s.skip.Through = max(s.skip.Through, through)
	}
}

// HighestIDIn returns the highest id for SkipIDs in the value of a record, or 0.
func HighestIDIn(value []byte) (highest int32) {
	var v struct {
		ID int32 `json:"id"`
		checkpoint
	}
	_ = json.Unmarshal(value, &v) // other kinds of records have no ids
	for _, id := range slices.AppendSeq([]int32{v.ID, v.Skip.Through}, maps.Values(v.HighestIDs)) {
		if id <= maxSkipped {
			highest = max(highest, id)
		}
	}
	return highest
}

// skippedIDs is the least number of ids that a recovery skips.
const skippedIDs = 1_000_000

// skipAfter returns the skip for a recovery. The ids continue in the second million after the highest one's, and two
// million further for each recovery that the topic has missed. The place within that million is random, because a backup
// can be restored twice without a trace of the first time.
func (s *State) skipAfter(r protocol.LastRecovery) (skip, error) {
	if r.ID == 0 || r == s.skip.Recovery {
		return s.skip, nil
	}
	highest := s.skip.Through
	for _, ids := range s.contexts {
		highest = max(highest, ids.highestID)
	}
	million := int64(highest/skippedIDs) + 2*max(int64(r.Number)-int64(s.skip.Recovery.Number), 1)
	if (million+1)*skippedIDs > math.MaxInt32 {
		return s.skip, fmt.Errorf("too few ids are left above %d", highest)
	}
	return skip{r, int32(million*skippedIDs) + int32(r.ID%(skippedIDs*9/10))}, nil
}

// FirstCheckpoint is NewCheckpoint for a new leader, which also accounts for the cluster's last recovery. After an error,
// the record is valid, but skips no ids.
func (s *State) FirstCheckpoint(w Writer, r protocol.LastRecovery) (Record, error) {
	skip, err := s.skipAfter(r)
	return s.newCheckpoint(w, skip), err
}

// NewCheckpoint returns the record that a leader repeats after records that delete schemas permanently.
func (s *State) NewCheckpoint(w Writer) Record { return s.newCheckpoint(w, s.skip) }

func (s *State) newCheckpoint(w Writer, skip skip) Record {
	c := checkpoint{HighestIDs: map[string]int32{}, Skip: skip, Writer: w}
	for name, ids := range s.contexts {
		c.HighestIDs[name] = ids.highestID
	}
	return newRecord(key{Kind: kindNoop}, c)
}

// LastWriter returns the leader that has written the last checkpoint, or nil if that is unknown.
func (s *State) LastWriter() *Writer { return s.writer }

func (s *State) applyCheckpoint(r Record) error {
	s.writer = nil
	if len(r.Value) == 0 {
		return nil // from Confluent's registry
	}
	var c checkpoint
	if err := json.Unmarshal(r.Value, &c); err != nil {
		return fmt.Errorf("the value is not a checkpoint: %w", err)
	}
	// A copy of the topic has the records of another producer, such as MirrorMaker.
	if c.ProducerID == r.ProducerID && c.Epoch == r.ProducerEpoch {
		s.writer = &c.Writer
	}
	if c.Skip.Through > s.skip.Through {
		s.skip = c.Skip
	}
	for name, id := range c.HighestIDs {
		ids := s.contexts.findOrAdd(name)
		ids.highestID = max(ids.highestID, id)
	}
	return nil
}
