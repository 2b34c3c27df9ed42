package control

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/request/api"
	"weir/protocol/record"
)

// Group is the state of a group of any type.
type Group struct {
	Name       string     `json:"group"`
	Type       string     `json:"type"` // classic, consumer, share or streams
	State      string     `json:"state"`
	Members    []Member   `json:"members"`
	Partitions []Position `json:"partitions"`
	// Hint says why a wait until the group has caught up was slow. It is usually empty.
	Hint string `json:"hint,omitempty"`

	missing       []string                 // subscribed topics that do not exist
	willRebalance bool                     // see api.Server.WillRebalance
	offsets       map[topicPartition]int64 // committed
	remembered    []string                 // topics that count although no member has them
}

// Member is a member of a group.
type Member struct {
	ID         string `json:"member_id"`
	InstanceID string `json:"instance_id"`
	ClientID   string `json:"client_id"`

	host        string
	topics      []string // subscribed or assigned
	assigned    []topicPartition
	isConnected bool
}

// Position is the progress of a group in a partition.
type Position struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	MemberID  string `json:"member_id"` // "" if it is not assigned
	Committed *int64 `json:"committed"`
	End       int64  `json:"end"`
	// Lag counts the offsets from Committed, or else from the log start offset, to End. Transaction
	// markers and aborted records have offsets too, so a group can have caught up with a lag.
	Lag      int64 `json:"lag"`
	CaughtUp bool  `json:"caught_up"`

	hasValidOffset bool // a consumer would begin at Committed
	isHeld         bool // by an open transaction
}

type topicPartition struct {
	topic     string
	partition int32
}

// maxShown limits the members and the partitions in a message.
const maxShown = 20

// String describes the group for an error message. Partitions that are behind come first.
func (g *Group) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "the %s group is %s with %d members", g.Type, g.State, len(g.Members))
	for _, m := range g.Members[:min(len(g.Members), maxShown)] {
		fmt.Fprintf(&b, "\n  member %q: client id %q, %d partitions", m.ID, m.ClientID, len(m.assigned))
		if !m.isConnected {
			b.WriteString(", not connected")
		}
	}
	all := append(g.behind(), slices.DeleteFunc(slices.Clone(g.Partitions), func(p Position) bool { return !p.CaughtUp })...)
	for _, p := range all[:min(len(all), maxShown)] {
		committed := "no committed offset"
		if p.Committed != nil {
			committed = fmt.Sprint("committed ", *p.Committed)
		}
		fmt.Fprintf(&b, "\n  %s-%d: %s, end %d, lag %d", p.Topic, p.Partition, committed, p.End, p.Lag)
		if p.MemberID == "" {
			b.WriteString(", not assigned")
		}
		if p.isHeld {
			b.WriteString(", a transaction is open")
		}
	}
	if len(all) > maxShown {
		fmt.Fprintf(&b, "\n  and %d more partitions", len(all)-maxShown)
	}
	if g.isOneShort() {
		b.WriteString("\n  " + oneShortRemark)
	}
	if len(g.remembered) > 0 {
		fmt.Fprintf(&b, "\n  no member has the topics %q, but a consumer of the group has asked for them: to ignore "+
			"them, specify the topics to wait for", g.remembered[:min(len(g.remembered), maxShown)])
	}
	return b.String()
}

// behind returns the partitions in which the group has not caught up.
func (g *Group) behind() []Position {
	return slices.DeleteFunc(slices.Clone(g.Partitions), func(p Position) bool { return p.CaughtUp })
}

// oneShortRemark names both causes, because the offsets cannot tell them apart. The fact commit-off-by-one has the history.
const oneShortRemark = "either the last record is not processed, or the consumer commits its offset instead of offset + 1"

// isOneShort reports whether the group has committed the offset of the newest record wherever it is behind.
func (g *Group) isOneShort() bool {
	behind := g.behind()
	return g.Type != "share" && len(behind) > 0 &&
		!slices.ContainsFunc(behind, func(p Position) bool { return p.Lag != 1 || !p.hasValidOffset || p.isHeld })
}

// atCoordinator calls f with the handlers of a group's coordinator.
func (v view) atCoordinator(
	ctx context.Context, name string, f func(context.Context, *api.Server) error,
) error {
	if name == "" {
		return invalid("group is missing")
	}
	topic, partition := v.server.GroupPartition(name)
	if v.Topic(topic) == nil {
		return notFound("group %q does not exist, and there are no other groups", name)
	}
	return v.atLeader(ctx, topic, partition, f)
}

// listGroups returns the groups that a broker coordinates.
func listGroups(ctx context.Context, s *api.Server) ([]kmsg.ListGroupsResponseGroup, error) {
	resp, err := ask(ctx, s, &kmsg.ListGroupsRequest{}, 5)
	if err != nil {
		return nil, err
	}
	return resp.(*kmsg.ListGroupsResponse).Groups, nil
}

// readGroup returns a group with its members and offsets, but without Partitions.
func (v view) readGroup(ctx context.Context, name string) (g *Group, err error) {
	err = v.atCoordinator(ctx, name, func(ctx context.Context, s *api.Server) error {
		// OffsetFetch comes first, because it fails if the broker is not the coordinator yet.
		offsets, err := committedOffsets(ctx, s, name)
		if err != nil {
			return err
		}
		kind, err := s.GroupType(ctx, name)
		if err != nil || kind == "" {
			return err
		}
		if g, err = v.describeMembers(ctx, s, name, kind); err != nil {
			return err
		}
		if g.offsets = offsets; g.Type == "share" {
			g.offsets, err = shareOffsets(ctx, s, name)
		}
		return err
	})
	if err == nil && g == nil {
		return nil, notFound("group %q does not exist", name)
	}
	return g, err
}

func committedOffsets(ctx context.Context, s *api.Server, name string) (map[topicPartition]int64, error) {
	resp, err := ask(ctx, s, &kmsg.OffsetFetchRequest{Group: name}, 7)
	if err != nil {
		return nil, err
	}
	offsets := map[topicPartition]int64{}
	for _, t := range resp.(*kmsg.OffsetFetchResponse).Topics {
		for _, p := range t.Partitions {
			offsets[topicPartition{t.Topic, p.Partition}] = p.Offset
		}
	}
	return offsets, nil
}

func shareOffsets(ctx context.Context, s *api.Server, name string) (map[topicPartition]int64, error) {
	resp, err := ask(ctx, s, &kmsg.DescribeShareGroupOffsetsRequest{
		Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: name}},
	}, 0)
	if err != nil {
		return nil, err
	}
	offsets := map[topicPartition]int64{}
	for _, t := range resp.(*kmsg.DescribeShareGroupOffsetsResponse).Groups[0].Topics {
		for _, p := range t.Partitions {
			offsets[topicPartition{t.Topic, p.Partition}] = p.StartOffset
		}
	}
	return offsets, nil
}

// describeGroup returns a group with the Partitions of the topics in a scope. It reads the logs after
// the offsets, so a group never seems to be further than it is.
func (v view) describeGroup(ctx context.Context, name string, in scope) (*Group, error) {
	willRebalance := v.server.WillRebalance(name) // first, because the members are from before or after that
	g, err := v.readGroup(ctx, name)
	if err != nil {
		return nil, err
	}
	g.willRebalance = willRebalance
	owners := map[topicPartition]string{}
	for _, m := range g.Members {
		for _, tp := range m.assigned {
			owners[tp] = m.ID
		}
	}
	for _, topic := range v.topicsOf(g, in) {
		t := v.Topic(topic)
		if t == nil {
			g.missing = append(g.missing, topic)
			continue
		}
		for partition := range int32(len(t.Partitions)) {
			tp := topicPartition{topic, partition}
			p := Position{Topic: topic, Partition: partition, MemberID: owners[tp]}
			if offset, ok := g.offsets[tp]; ok && offset >= 0 {
				p.Committed = &offset
			}
			if g.Type == "share" {
				v.findShareStart(ctx, name, &p)
			}
			if err := v.measure(ctx, &p); err != nil {
				return nil, err
			}
			g.Partitions = append(g.Partitions, p)
		}
	}
	return g, nil
}

// findShareStart sets Committed to the leader's start offset, which is ahead of the stored one.
func (v view) findShareStart(ctx context.Context, group string, p *Position) {
	// measure reports a missing leader.
	_ = v.atLeader(ctx, p.Topic, p.Partition, func(ctx context.Context, s *api.Server) error {
		t := v.Topic(p.Topic)
		id, epoch := partition.ID{Topic: t.ID, Partition: p.Partition}, t.Partitions[p.Partition].LeaderEpoch
		if start := s.ShareGroups.StartOffset(ctx, group, id, epoch); start >= 0 {
			p.Committed = &start
		}
		return nil
	})
}

// measure compares the committed offset of a position with the log.
func (v view) measure(ctx context.Context, p *Position) error {
	b, err := v.bounds(ctx, p.Topic, p.Partition)
	if err != nil {
		return err
	}
	s := scan{topic: p.Topic, partition: p.Partition, next: b.start, end: b.stable, committed: true}
	if p.hasValidOffset = p.Committed != nil && b.start <= *p.Committed && *p.Committed <= b.end; p.hasValidOffset {
		s.next = *p.Committed
	}
	p.End, p.Lag, p.isHeld = b.end, b.end-s.next, b.stable < b.end
	p.CaughtUp = !p.isHeld
	return v.scan(ctx, &s, batchBytes, func(*record.Record) bool {
		p.CaughtUp = false
		return false
	})
}
