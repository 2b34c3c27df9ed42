package branch

import (
	"fmt"

	"weir/broker/internal/remote/source"
	"weir/protocol"
)

// Point is the branch point: what a branch knows of its source since the moment when it began. It
// never changes.
type Point struct {
	Source    []string `json:"source,omitempty"`  // the addresses of the source that the user gave
	Pattern   string   `json:"pattern,omitempty"` // the expression for names that the user gave
	ClusterID string   `json:"clusterId"`         // of the source; empty if the source does not say
	TimeMs    int64    `json:"timeMs"`            // when the branch began
	// AtMs is the time of Options.At, or 0. The records of the branch are then older than that.
	AtMs   int64   `json:"atMs,omitempty"`
	Topics []Topic `json:"topics"` // ordered by name
	Groups []Group `json:"groups"` // ordered by id
}

// Topic is a topic of the source.
type Topic struct {
	Name     string            `json:"name"`
	SourceID string            `json:"sourceId,omitempty"` // empty before Kafka 2.8
	Settings map[string]string `json:"settings,omitempty"` // those that are not Kafka's defaults
	// Partitions has all partitions by number.
	Partitions []Partition `json:"partitions"`
}

// Partition is a partition of the source. Its records have the offsets from First to below End.
type Partition struct {
	First int64 `json:"first"`
	End   int64 `json:"end"`
	// Epoch is the source's leader epoch at the branch point. The branch continues with a higher
	// one.
	Epoch int32 `json:"epoch"`
	// Epochs are the leader epochs of the records and the first offset of each, in rising order.
	// They are empty only if there are no records.
	Epochs []EpochStart `json:"epochs,omitempty"`
}

// EpochStart is the first offset of a leader epoch.
type EpochStart struct {
	Epoch int32 `json:"epoch"`
	Start int64 `json:"start"`
}

// Group is a group of the source with its committed offsets. No offset is above the End of its
// partition.
type Group struct {
	ID      string   `json:"id"`
	Offsets []Offset `json:"offsets"`
}

// Offset is an offset that a group has committed.
type Offset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	// LeaderEpoch is that of the last record before the offset, or -1.
	LeaderEpoch int32  `json:"leaderEpoch"`
	Metadata    string `json:"metadata,omitempty"`
}

// check returns an error if the branch point contradicts itself. Errors wrap protocol.ErrMalformed.
func (p *Point) check() error {
	topics := make(map[string]*Topic, len(p.Topics))
	for i := range p.Topics {
		t := &p.Topics[i]
		if topics[t.Name] != nil || t.Name == "" {
			return fmt.Errorf("%w: topic %q is listed twice or has no name", protocol.ErrMalformed, t.Name)
		}
		topics[t.Name] = t
		if _, err := t.id(); err != nil {
			return fmt.Errorf("topic %s: %w", t.Name, err)
		}
		for n := range t.Partitions {
			if err := t.Partitions[n].check(); err != nil {
				return fmt.Errorf("%s-%d: %w", t.Name, n, err)
			}
		}
	}
	for i := range p.Groups {
		for _, o := range p.Groups[i].Offsets {
			t := topics[o.Topic]
			if t == nil || o.Partition < 0 || int(o.Partition) >= len(t.Partitions) ||
				o.Offset < 0 || o.Offset > t.Partitions[o.Partition].End {
				return fmt.Errorf("%w: group %s has the offset %d in %s-%d", protocol.ErrMalformed,
					p.Groups[i].ID, o.Offset, o.Topic, o.Partition)
			}
		}
	}
	return nil
}

// id returns the topic's id at the source, or zero.
func (t *Topic) id() (protocol.UUID, error) {
	if t.SourceID == "" {
		return protocol.UUID{}, nil
	}
	return protocol.ParseUUID(t.SourceID)
}

func (p *Partition) check() error {
	if p.First < 0 || p.End < p.First || p.Epoch < 0 || p.First < p.End && len(p.Epochs) == 0 {
		return fmt.Errorf("%w: offsets %d to %d, leader epoch %d, %d older ones", protocol.ErrMalformed,
			p.First, p.End, p.Epoch, len(p.Epochs))
	}
	last := EpochStart{Epoch: -1, Start: -1}
	for _, e := range p.Epochs {
		if e.Epoch <= last.Epoch || e.Start <= last.Start || e.Epoch > p.Epoch || e.Start >= p.End {
			return fmt.Errorf("%w: leader epoch %d at offset %d", protocol.ErrMalformed, e.Epoch, e.Start)
		}
		last = e
	}
	return nil
}

// branchOffset returns the offset that a group has in the branch. ok is false if the branch does
// not have the partition.
func branchOffset(topics map[string]*Topic, c *source.Committed) (o Offset, ok bool) {
	t := topics[c.Topic]
	if t == nil || c.Partition < 0 || int(c.Partition) >= len(t.Partitions) {
		return Offset{}, false
	}
	o = Offset{
		Topic:       c.Topic,
		Partition:   c.Partition,
		Offset:      c.Offset,
		LeaderEpoch: c.LeaderEpoch,
		Metadata:    c.Metadata,
	}
	if end := t.Partitions[c.Partition].End; o.Offset > end {
		o.Offset = end
		o.LeaderEpoch = -1 // it was that of a record that the branch does not have
	}
	return o, true
}
