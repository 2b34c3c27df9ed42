package state

import (
	"encoding/json"
	"fmt"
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
	Writer
}

// NewCheckpoint returns the record with which a leader begins to write, and which it repeats after
// records that delete schemas permanently.
func (s *State) NewCheckpoint(w Writer) Record {
	c := checkpoint{HighestIDs: map[string]int32{}, Writer: w}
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
	for name, id := range c.HighestIDs {
		ids := s.contexts.findOrAdd(name)
		ids.highestID = max(ids.highestID, id)
	}
	return nil
}
